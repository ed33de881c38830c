//! `antfarm token`: creates, lists, shows and revokes API tokens, and generates a bootstrap token.

mod changes;

use antfarm_cli_support::cluster_dir::new_secret;
use antfarm_client::api::{self, TokenState};
use antfarm_client::views::TokenView;
use antfarm_client::{Client, ClientError};
use antfarm_model::{Name, Span, TokenRole, TokenSecret};
use anyhow::Context;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand};
use serde_json::json;

use crate::cli::Global;
use crate::connection;
use crate::console::Console;
use crate::exit::{Exit, Stop};
use crate::output::words::or_dash;
use crate::table::{self, Table};

/// Create, list and revoke API tokens
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/token.txt"))]
pub(crate) struct Token {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Create(Create),
    /// List tokens, including expired and revoked ones
    ///
    /// The token in the queens' configuration is listed as `bootstrap`. Secrets are not stored, so none is shown.
    #[command(after_long_help = include_str!("../help/token-list.txt"))]
    List,
    /// Show the token in use
    ///
    /// Prints the name, role and expiry of the token in ANTFARM_TOKEN or --token. Any role may use this command.
    #[command(after_long_help = include_str!("../help/token-show.txt"))]
    Show,
    Revoke(Revoke),
    Changes(changes::Changes),
    /// Generate a bootstrap token without contacting a cluster
    ///
    /// Prints a new secret and its hash. Use it after losing the last operate token: set auth.bootstrap_token_sha256 to
    /// the hash in every queen's configuration, and restart the queens one at a time.
    #[command(after_long_help = include_str!("../help/token-generate.txt"))]
    Generate,
}

/// Create a token and print its secret
///
/// The secret is printed once, on standard output. The cluster receives only its hash.
///
/// `read` may read everything except tokens, backups, diagnostics and a prune's preview.
/// `submit` may also submit and control graphs and schedules.
/// `operate` may do everything.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/token-create.txt"))]
struct Create {
    /// A name, which is recorded with every change that the token makes
    name: String,
    /// What the token may do
    #[arg(long, value_parser = role_parser())]
    role: TokenRole,
    /// Expire after this time, such as 12h or 30d; by default, never
    #[arg(long, value_name = "TIME")]
    expires: Option<Span>,
}

/// Revoke a token
///
/// Its requests are refused and its event streams end. Graphs that it submitted keep running. The name can be used again.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/token-revoke.txt"))]
struct Revoke {
    /// The token's name, as in `antfarm token list`
    name: String,
}

impl Token {
    pub(crate) fn run(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        match &self.command {
            Command::Create(create) => connection::with(global, async |client| create.run(&client, console).await),
            Command::List => connection::with(global, async |client| list(&client, console).await),
            Command::Show => connection::with(global, async |client| show(&client, console).await),
            Command::Revoke(revoke) => connection::with(global, async |client| revoke.run(&client, console).await),
            Command::Changes(list) => connection::with(global, async |client| list.run(&client, console).await),
            Command::Generate => generate(console),
        }
    }
}

impl Create {
    async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let (name, secret) = (checked(&self.name)?, new_secret());
        let unusable = format!("if `antfarm token list` shows {name}, revoke it, because its secret is lost");
        let token = match client.create_token(name, self.role, secret.hash(), self.expires).await {
            Err(error @ ClientError::OutcomeUnknown(_)) => return Err(Stop::unknown(format!("{error}\n  {unusable}"))),
            created => created?,
        };
        let mut document = json!(token);
        document["secret"] = secret.expose().into();
        console.result(&document, || format!("{}\n", secret.expose())).context(unusable)?;
        let expiry = token.expires_at.map_or_else(|| "never expires".to_owned(), |at| format!("expires at {at}"));
        console
            .hint(&format!("created the {} token {name}, which {expiry}; its secret is not shown again", token.role));
        Ok(Exit::Done)
    }
}

impl Revoke {
    async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let name = checked(&self.name)?;
        // List the tokens before revoking, because a token can revoke itself.
        let tokens = client.tokens().await?;
        client.revoke_token(name).await?;
        console.result(&json!({"revoked": name}), || format!("{name} revoked\n"))?;
        let operates = |token: &&TokenView| (token.role, token.state) == (api::TokenRole::Operate, TokenState::Active);
        if tokens.iter().filter(operates).map(|token| token.name.as_str()).eq([name]) {
            console.notice(
                "warning: that was the last operate token; `antfarm token generate --help` shows how to regain access",
            );
        }
        Ok(Exit::Done)
    }
}

async fn list(client: &Client, console: &Console) -> anyhow::Result<Exit> {
    let tokens = client.tokens().await?;
    let mut table = Table::new(&["token", "role", "state", "expires", "created", "revoked"]);
    for token in &tokens {
        let revoked = or_dash(token.revoked_at.as_ref().map(|at| time_and_author(at, token.revoked_by.as_deref())));
        table.row([token.name.clone(), token.role.into(), token.state.into(), expiry(token), creation(token), revoked]);
    }
    console.result(&json!({"tokens": tokens}), || table.render())?;
    Ok(Exit::Done)
}

async fn show(client: &Client, console: &Console) -> anyhow::Result<Exit> {
    let token = client.own_token().await?;
    let rows = [
        ("token", token.name.clone()),
        ("role", token.role.into()),
        ("expires", expiry(&token)),
        ("created", creation(&token)),
    ];
    console.result(&token, || table::fields(&rows))?;
    Ok(Exit::Done)
}

fn generate(console: &Console) -> anyhow::Result<Exit> {
    let secret = new_secret();
    let (secret, hash) = (secret.expose(), secret.hash().to_string());
    let rows = [("secret", secret.to_owned()), ("sha256", hash.clone())];
    console.result(&json!({"secret": secret, "sha256": hash}), || table::fields(&rows))?;
    console.hint("set auth.bootstrap_token_sha256 to the hash on every queen, and restart them one at a time");
    Ok(Exit::Done)
}

/// Validates a token name. Rejects a secret passed by mistake, so that the secret appears in no request or message.
fn checked(name: &str) -> anyhow::Result<&str> {
    if name.starts_with(TokenSecret::PREFIX) {
        return Err(Stop::usage("expected a token's name, not its secret; `antfarm token show` prints the name"));
    }
    Name::new(name).map_err(|error| Stop::usage(format!("invalid token name: {error}")))?;
    Ok(name)
}

fn role_parser() -> impl TypedValueParser<Value = TokenRole> {
    let names = PossibleValuesParser::new(TokenRole::ALL.map(TokenRole::as_str));
    names.map(|name| TokenRole::from_name(&name).expect("it is the name of a role"))
}

fn expiry(token: &TokenView) -> String {
    token.expires_at.clone().unwrap_or_else(|| "never".to_owned())
}

fn creation(token: &TokenView) -> String {
    token
        .created_at
        .as_ref()
        .map_or_else(|| "by configuration".to_owned(), |at| time_and_author(at, token.created_by.as_deref()))
}

/// Formats a time and the token that made the change, as in `TIME by NAME`.
pub(crate) fn time_and_author(at: &str, by: Option<&str>) -> String {
    by.map_or_else(|| format!("{at} without a token"), |by| format!("{at} by {by}"))
}
