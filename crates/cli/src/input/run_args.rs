//! The options that vary between runs of a graph file: parameter values and a unique id.

use std::collections::BTreeMap;
use std::path::Path;

use antfarm_model::document::{Format, ReadOptions};
use antfarm_model::{Name, WallTime};
use clap::Args;

use crate::exit::Stop;

/// Values for a graph's `params`.
#[derive(Debug, Args)]
pub(crate) struct ParamArgs {
    /// Set one of the graph's `params`; the value takes the type of its default. Repeatable
    #[arg(long = "param", value_name = "NAME=VALUE", value_parser = name_and_value)]
    params: Vec<(String, String)>,
}

/// What distinguishes one run of a graph file from another.
#[derive(Debug, Args)]
pub(crate) struct RunArgs {
    #[command(flatten)]
    params: ParamArgs,
    /// Append the time and a random suffix to the graph's id, so that it runs every time
    #[arg(long)]
    unique: bool,
}

impl ParamArgs {
    /// The values by name.
    pub(crate) fn values(&self) -> anyhow::Result<BTreeMap<String, String>> {
        let mut params = BTreeMap::new();
        for (name, value) in &self.params {
            if params.insert(name.clone(), value.clone()).is_some() {
                return Err(Stop::usage(format!(
                    "--param {name} is given twice; write a list as '{name}=[\"a\", \"b\"]'"
                )));
            }
        }
        Ok(params)
    }

    /// The options for reading `file`, whose extension gives the format.
    pub(crate) fn options(&self, file: &Path) -> anyhow::Result<ReadOptions> {
        let extension = file.extension().and_then(|extension| extension.to_str());
        let mut options = ReadOptions::new(extension.map_or(Format::Detect, Format::of_extension));
        options.params = self.values()?;
        Ok(options)
    }
}

impl RunArgs {
    pub(crate) fn is_set(&self) -> bool {
        self.unique || !self.params.params.is_empty()
    }

    /// The options for reading `file` for one run. The `--unique` suffix is chosen once, here, so that retries submit
    /// the same id.
    pub(crate) fn options(&self, file: &Path) -> anyhow::Result<ReadOptions> {
        let mut options = self.params.options(file)?;
        options.id_suffix = self.unique.then(|| unique_suffix(crate::commands::check::now(), rand::random()));
        Ok(options)
    }
}

/// A graph id suffix such as `20261201-060000-0badcafe`. The UTC time comes first, so that runs sort by their start.
fn unique_suffix(now: WallTime, random: u32) -> Name {
    let digits: String = now.to_string().chars().filter(char::is_ascii_digit).collect();
    let (date, time) = digits.split_at(8);
    Name::new(&format!("{date}-{time:.6}-{random:08x}")).expect("digits and hyphens are a valid name")
}

fn name_and_value(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = text.split_once('=').ok_or("write it as NAME=VALUE, such as date=2026-12-01")?;
    Ok((name.to_owned(), value.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_unique_id_suffix_is_the_utc_time_followed_by_random_digits() {
        assert_eq!(unique_suffix(WallTime(1_796_104_800_250), 0xbad_cafe).as_str(), "20261201-060000-0badcafe");
    }
}
