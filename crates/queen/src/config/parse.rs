//! Parses a configuration: reads the TOML, applies overrides, derives listen addresses, then checks types and values.

use std::fmt;

use toml::{Table, Value};

use super::options::TIMEOUTS;
use super::{QueenConfig, QueenOptions, check};

/// The errors in a configuration. As many as possible are reported together.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct InvalidConfig(pub Vec<String>);

impl QueenConfig {
    /// Parses a configuration. `overrides` are dotted keys (`raft.heartbeat`) and values (`50ms`) that take precedence.
    ///
    /// Refuses a file that sets any of the [`QueenOptions`].
    pub fn parse(text: &str, overrides: &[(String, String)]) -> Result<Self, InvalidConfig> {
        let (config, options) = Self::parse_with_options(text, overrides)?;
        let unused: Vec<_> = options.table().keys().map(|key| format!("this program does not support {key}")).collect();
        if unused.is_empty() { Ok(config) } else { Err(InvalidConfig(unused)) }
    }

    /// Like [`QueenConfig::parse`], but also reads the options.
    pub fn parse_with_options(
        text: &str,
        overrides: &[(String, String)],
    ) -> Result<(Self, QueenOptions), InvalidConfig> {
        let one = |error: String| InvalidConfig(vec![error]);
        let mut table = overridden(text, overrides).map_err(one)?;
        check_ids(&table).map_err(one)?;
        if table.get("notify").is_some_and(|it| !it.as_array().is_some_and(|list| list.iter().all(Value::is_table))) {
            return Err(one("notify: write [[notify]], with double brackets, above the keys of each receiver".into()));
        }
        default_listen_addresses(&mut table).map_err(one)?;
        let mistyped = |error: toml::de::Error| one(error.to_string().trim_end().to_owned());
        let options = QueenOptions::take(&mut table).map_err(mistyped)?;
        let config: Self = table.try_into().map_err(mistyped)?;
        let errors = check::errors(&config, &options);
        if errors.is_empty() { Ok((config, options)) } else { Err(InvalidConfig(errors)) }
    }

    /// Whether a configuration names `raft.heartbeat` or an election timeout, even with its default value.
    pub fn sets_timeouts(text: &str, overrides: &[(String, String)]) -> bool {
        let table = overridden(text, overrides).unwrap_or_default();
        table.get("raft").is_some_and(|raft| TIMEOUTS.iter().any(|key| raft.get(key).is_some()))
    }
}

fn overridden(text: &str, overrides: &[(String, String)]) -> Result<Table, String> {
    let mut table: Table = text.parse().map_err(|error: toml::de::Error| error.to_string())?;
    expand_raft_shorthand(&mut table);
    overrides.iter().try_for_each(|(key, value)| set(&mut table, key, value))?;
    Ok(table)
}

/// Expands the shorthand `raft = "ADDR"` into a table with that `address`, so that other `raft` keys can be set.
fn expand_raft_shorthand(table: &mut Table) {
    if let Some(raft @ Value::String(_)) = table.get_mut("raft") {
        let address = std::mem::replace(raft, Value::Table(Table::new()));
        if let Value::Table(unfolded) = raft {
            unfolded.insert("address".into(), address);
        }
    }
}

/// Checks that member ids are integers. Without this check, a quoted id would be reported as missing from
/// `initial_members`, because ids are compared before deserialization.
fn check_ids(table: &Table) -> Result<(), String> {
    let members = table.get("initial_members").and_then(Value::as_array).into_iter().flatten();
    let listed = members.map(|member| ("initial_members: id", member.get("id")));
    for (key, id) in [("id", table.get("id"))].into_iter().chain(listed) {
        if let Some(id) = id.filter(|id| !id.is_integer()) {
            return Err(format!("{key} must be a number without quotes, such as 1, not {id}"));
        }
    }
    Ok(())
}

/// Defaults the listen addresses to this queen's entry in `initial_members`, so that the files of all queens need to
/// differ only in `id`.
fn default_listen_addresses(table: &mut Table) -> Result<(), String> {
    let (Some(id), Some(members)) = (table.get("id"), table.get("initial_members").and_then(Value::as_array)) else {
        return Ok(()); // deserialization reports any missing required key
    };
    if members.is_empty() {
        return Ok(()); // a joining queen must set its own listen addresses
    }
    let Some(own) = members.iter().find(|member| member.get("id") == Some(id)) else {
        return Err(check::not_listed(id));
    };
    let (http, raft) = (own.get("http").cloned(), own.get("raft").cloned());
    if let Some(http) = http {
        table.entry("http").or_insert(http);
    }
    let replication = table.entry("raft").or_insert_with(|| Value::Table(Table::new()));
    if let (Some(raft), Value::Table(replication)) = (raft, replication) {
        replication.entry("address").or_insert(raft);
    }
    Ok(())
}

/// Sets a dotted key. A value that is not valid TOML is treated as a string.
fn set(table: &mut Table, key: &str, value: &str) -> Result<(), String> {
    let parsed = format!("value = {value}").parse::<Table>().ok().and_then(|mut one| one.remove("value"));
    let value = parsed.unwrap_or_else(|| Value::String(value.to_owned()));
    let (tables, last) = key.rsplit_once('.').map_or((None, key), |(tables, last)| (Some(tables), last));
    let mut place = table;
    for name in tables.into_iter().flat_map(|tables| tables.split('.')) {
        let next = place.entry(name).or_insert_with(|| Value::Table(Table::new()));
        place = next.as_table_mut().ok_or_else(|| format!("{key} cannot be set: {name} is not a table"))?;
    }
    place.insert(last.to_owned(), value);
    expand_raft_shorthand(place);
    Ok(())
}

impl fmt::Display for InvalidConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("invalid configuration:")?;
        self.0.iter().try_for_each(|error| write!(f, "\n  {}", error.replace('\n', "\n  ")))
    }
}
