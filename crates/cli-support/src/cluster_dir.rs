//! The directory that `cluster init` and `dev --secure` write: a CA, the operator's token, and each host's certificates.
//!
//! ```text
//! ca.pem                    the trusted roots: one, or two during a rotation
//! daemon-ca.pem             the signing certificates that daemons trust, if those are not the roots
//! issuer.pem                the signing certificate and its chain
//! issuer-key.pem            its key, unless the CA is an organisation's
//! client.env
//! HOST/ROLE.toml
//! HOST/ROLE/{ca,cert,key}.pem
//! ```

use std::fs::{self, Permissions};
use std::io::{Read as _, Write as _};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use antfarm_env::Identity;
use antfarm_forager::{ForagerOptions, ForagerTls};
use antfarm_model::{TokenHash, TokenSecret};
use antfarm_queen::QueenOptions;
use antfarm_tls::{Authority, Subject, Validity};
use anyhow::Context;

use crate::exit::Stop;

/// The file mode of private keys and tokens.
#[doc(hidden)]
pub const SECRET: u32 = 0o600;

/// The file mode of files without secrets, such as certificates.
pub const PUBLIC: u32 = 0o644;

const DAEMON_CA: &str = "daemon-ca.pem";

/// The size limit of a CA's certificate file and key file.
const MAX_CA_BYTES: u64 = 1 << 20;

const TOKEN_PREFIX: &str = "export ANTFARM_TOKEN=";

/// A cluster directory, by its absolute path.
#[derive(Debug, Clone)]
pub struct ClusterDir(pub PathBuf);

impl ClusterDir {
    /// The file of trusted roots.
    pub fn ca(&self) -> PathBuf {
        self.0.join("ca.pem")
    }

    /// The file of CAs that queens and foragers trust. Under a shared root, these are only the cluster's signing CAs, so
    /// that no other CA can issue a queen's or forager's identity.
    pub fn daemon_ca(&self) -> PathBuf {
        Some(self.0.join(DAEMON_CA)).filter(|file| file.exists()).unwrap_or_else(|| self.ca())
    }

    /// Sets the certificates that clients trust, and those that daemons trust.
    pub fn trust(&self, roots: &str, signers: &str) -> anyhow::Result<()> {
        if signers != roots || self.daemon_ca() != self.ca() {
            write(&self.0.join(DAEMON_CA), signers, PUBLIC)?;
        }
        write(&self.ca(), roots, PUBLIC)
    }

    /// The path of `client.env`, a shell script that exports the cluster's addresses, CA and token.
    pub fn client_env(&self) -> PathBuf {
        self.0.join("client.env")
    }

    /// Sets the CA that issues certificates: `external` if given, and otherwise a newly generated one. Roots that were
    /// already trusted stay trusted.
    pub fn set_issuer(&self, cluster: &str, external: Option<Authority>) -> anyhow::Result<Authority> {
        let (authority, key) = if let Some(external) = external {
            (external, None)
        } else {
            let ca = Authority::generate(cluster, now())?;
            (Authority::load(&ca.cert, &ca.key)?, Some(ca.key))
        };
        let adding = |file: PathBuf, certificate: &str| {
            let trusted = if file.exists() { read(&file)? } else { String::new() };
            anyhow::Ok(if trusted.contains(certificate) { trusted } else { trusted + certificate })
        };
        self.trust(&adding(self.ca(), authority.root())?, &adding(self.daemon_ca(), authority.signer())?)?;
        let key_file = self.0.join("issuer-key.pem");
        match key {
            Some(key) => write(&key_file, &key, SECRET)?,
            None if key_file.exists() => {
                fs::remove_file(&key_file).with_context(|| format!("cannot remove {}", key_file.display()))?;
            }
            None => {}
        }
        write(&self.issuer_chain(), &authority.chain(), PUBLIC)?;
        Ok(authority)
    }

    /// The file with the signing certificate first and its root last.
    pub fn issuer_chain(&self) -> PathBuf {
        self.0.join("issuer.pem")
    }

    /// Loads the signing CA. `key` is the path of its private key; `None` uses `issuer-key.pem`.
    pub fn issuer(&self, key: Option<&Path>) -> anyhow::Result<Authority> {
        let stored = self.0.join("issuer-key.pem");
        if key.is_none() && !stored.exists() {
            return Err(Stop::usage(format!("{} holds no CA key; pass it with --ca-key", self.0.display())));
        }
        load_authority(&self.issuer_chain(), key.unwrap_or(&stored))
    }

    /// Writes a new key and certificate, and the trusted roots, into the directory of a host.
    pub fn issue(
        &self,
        authority: &Authority,
        host: &str,
        (subject, names): (&Subject, &[String]),
        lifetime: Duration,
    ) -> anyhow::Result<Validity> {
        let issued = authority.issue(subject, names, now(), lifetime).map_err(|why| Stop::usage(why.to_string()))?;
        let directory = self.credentials(host, &subject.identity);
        fs::create_dir_all(&directory).with_context(|| format!("cannot create {}", directory.display()))?;
        self.copy_roots(host, &subject.identity)?;
        write(&directory.join("key.pem"), &issued.key, SECRET)?;
        write(&directory.join("cert.pem"), &issued.cert, PUBLIC)?;
        Ok(issued.validity)
    }

    /// Updates a host's copy of [`ClusterDir::daemon_ca`].
    pub fn copy_roots(&self, host: &str, identity: &Identity) -> anyhow::Result<()> {
        write(&self.credentials(host, identity).join("ca.pem"), &read(&self.daemon_ca())?, PUBLIC)
    }

    /// The directory of a daemon's TLS files.
    pub fn credentials(&self, host: &str, identity: &Identity) -> PathBuf {
        self.0.join(host).join(role(identity))
    }

    /// Writes `client.env`, and returns its token. An existing token is kept; otherwise a new one is generated.
    pub fn write_client_env(&self, servers: &[String]) -> anyhow::Result<String> {
        let token = self.token().unwrap_or_else(|| new_secret().expose().to_owned());
        let ca = self.ca();
        let ca = ca.to_str().with_context(|| format!("the path {} is not UTF-8", ca.display()))?;
        let text = format!(
            "export ANTFARM_SERVER={}\nexport ANTFARM_CA={}\n{TOKEN_PREFIX}{token}\n",
            quoted(&servers.join(",")),
            quoted(ca)
        );
        write(&self.client_env(), &text, SECRET)?;
        Ok(token)
    }

    /// The token in `client.env`.
    pub fn token(&self) -> Option<String> {
        let text = fs::read_to_string(self.client_env()).ok()?;
        text.lines().find_map(|line| line.strip_prefix(TOKEN_PREFIX)).map(str::to_owned)
    }
}

/// A new secret from the thread's cryptographically secure generator, which the operating system seeds.
pub fn new_secret() -> TokenSecret {
    TokenSecret::from_random(rand::random())
}

/// Enables TLS and tokens in a queen's options, with `token` as the bootstrap token. The TLS paths are relative to the
/// host's directory.
pub fn secure_queen(options: &mut QueenOptions, token: &str) {
    [options.tls_ca, options.tls_cert, options.tls_key] = tls_paths("queen");
    options.auth_enabled = true;
    options.bootstrap_token_sha256 = Some(TokenHash::of(token.as_bytes()).to_string());
}

/// Forager options with TLS enabled. The TLS paths are relative to the host's directory.
pub fn secure_forager() -> ForagerOptions {
    let (mut options, mut tls) = (ForagerOptions::default(), ForagerTls::default());
    [tls.ca, tls.cert, tls.key] = tls_paths("forager");
    options.tls = Some(tls);
    options
}

fn tls_paths(role: &str) -> [Option<PathBuf>; 3] {
    ["ca.pem", "cert.pem", "key.pem"].map(|file| Some(Path::new(role).join(file)))
}

/// The name of an identity's role: `queen` or `forager`.
pub fn role(identity: &Identity) -> &'static str {
    match identity {
        Identity::Queen(_) => "queen",
        Identity::Forager(_) => "forager",
    }
}

/// Loads a CA from its certificate chain file and its private key file.
pub fn load_authority(chain: &Path, key: &Path) -> anyhow::Result<Authority> {
    let invalid = |why| Stop::usage(format!("{} and {}: {why}", chain.display(), key.display()));
    Authority::load_bytes(&read_ca_file(chain)?, &read_ca_file(key)?).map_err(invalid)
}

/// Reads a file or a pipe.
fn read_ca_file(path: &Path) -> anyhow::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    match fs::File::open(path).and_then(|file| file.take(MAX_CA_BYTES + 1).read_to_end(&mut bytes)) {
        Ok(0) => Err(Stop::usage(format!("{} is empty; if it is a pipe, its command failed", path.display()))),
        Ok(length) if length as u64 <= MAX_CA_BYTES => Ok(bytes),
        Ok(_) => Err(Stop::usage(format!("{} is larger than {} MiB", path.display(), MAX_CA_BYTES >> 20))),
        Err(why) => Err(Stop::usage(format!("cannot read {}: {why}", path.display()))),
    }
}

/// Reads a text file.
pub fn read(path: &Path) -> anyhow::Result<String> {
    fs::read_to_string(path).map_err(|why| Stop::usage(format!("cannot read {}: {why}", path.display())))
}

/// Replaces a file atomically and durably.
pub fn write(path: &Path, text: &str, mode: u32) -> anyhow::Result<()> {
    let write = || {
        let directory = path.parent().unwrap_or(Path::new("."));
        let mut file = tempfile::Builder::new().permissions(Permissions::from_mode(mode)).tempfile_in(directory)?;
        file.write_all(text.as_bytes())?;
        file.as_file().sync_all()?;
        file.persist(path)?;
        fs::File::open(directory)?.sync_all()
    };
    write().with_context(|| format!("cannot write {}", path.display()))
}

/// Quotes text for a POSIX shell, unless that is unnecessary.
pub fn quoted(text: &str) -> String {
    if !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || "%+,-./:=@_".contains(c)) {
        text.to_owned()
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}

/// The current time in Unix seconds.
#[doc(hidden)]
pub fn now() -> i64 {
    std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs().cast_signed()
}
