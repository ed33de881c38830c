//! The `[resources]` section: a forager's capacity.

use std::collections::BTreeSet;

use antfarm_model::Resources;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};
use toml::{Table, Value};

/// The longest GPU id. That of a MIG device has about 50 bytes.
const MAX_GPU_ID_BYTES: usize = 96;

/// What the attempts on a forager may request in total.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[doc(hidden)]
pub struct Capacity {
    pub(crate) amounts: Resources,
    /// One id for each GPU in `amounts`. `None` numbers them from 0.
    pub(crate) listed_gpus: Option<Vec<String>>,
}

impl From<Resources> for Capacity {
    fn from(amounts: Resources) -> Self {
        Self { amounts, listed_gpus: None }
    }
}

impl Capacity {
    /// Replaces the GPUs with those that have these distinct ids.
    #[must_use]
    pub fn with_gpus(self, ids: Vec<String>) -> Self {
        Self { amounts: Resources { gpus: Some(ids.len() as u64), ..self.amounts }, listed_gpus: Some(ids) }
    }

    /// The amount of each resource.
    pub fn amounts(&self) -> &Resources {
        &self.amounts
    }

    /// The ids of the GPUs, as they appear in `CUDA_VISIBLE_DEVICES`.
    pub fn gpu_ids(&self) -> Vec<String> {
        let numbered = || (0..self.amounts.gpus.unwrap_or(0)).map(|id| id.to_string()).collect();
        self.listed_gpus.clone().unwrap_or_else(numbered)
    }
}

impl Serialize for Capacity {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut table = Table::try_from(&self.amounts).map_err(ser::Error::custom)?;
        table.extend(self.listed_gpus.clone().map(|ids| ("gpus".to_owned(), Value::from(ids))));
        table.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Capacity {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut table = Table::deserialize(deserializer)?;
        let listed_gpus = table.get("gpus").and_then(Value::as_array).map(|list| gpu_ids(list)).transpose()?;
        if let Some(ids) = &listed_gpus {
            table["gpus"] = ids.len().to_string().into();
        }
        let amounts = Resources::deserialize(table).map_err(|error| de::Error::custom(error.message()))?;
        Ok(Self { amounts, listed_gpus })
    }
}

fn gpu_ids<E: de::Error>(list: &[Value]) -> Result<Vec<String>, E> {
    let mut seen = BTreeSet::new();
    let read = |value: &Value| {
        let id = value.as_str().map(str::to_owned).or_else(|| Some(value.as_integer()?.to_string()));
        match id.filter(|id| is_gpu_id(id)) {
            Some(id) if seen.insert(id.clone()) => Ok(id),
            Some(id) => Err(E::custom(format!("gpus lists {id} twice"))),
            None => Err(E::custom(format!("gpus lists {value}, but an id is an index, or starts with GPU- or MIG-"))),
        }
    };
    list.iter().map(read).collect()
}

/// Whether the text is a device's index or UUID.
pub(crate) fn is_gpu_id(id: &str) -> bool {
    let is_index = id.parse::<u16>().is_ok_and(|index| index.to_string() == id);
    let is_plain =
        id.len() <= MAX_GPU_ID_BYTES && id.bytes().all(|it| it.is_ascii_alphanumeric() || b"-/".contains(&it));
    is_index || is_plain && (id.starts_with("GPU-") || id.starts_with("MIG-"))
}

#[cfg(test)]
mod tests {
    use crate::{ConfigError, ForagerConfig, ForagerOptions};

    fn parse(keys: &str) -> Result<(ForagerConfig, ForagerOptions), ConfigError> {
        ForagerConfig::parse_with_options(&format!("name = 'f'\ndata_dir = 'd'\nqueens = ['q:1']\n[resources]\n{keys}"))
    }

    #[test]
    fn gpus_are_a_count_or_a_list_and_round_trip() {
        for (gpus, ids) in [("2", "0,1"), ("[3, 'GPU-9f']", "3,GPU-9f"), ("[]", ""), ("0", "")] {
            let (config, options) =
                parse(&format!("cpus = 1.5\nmemory = '1GiB'\nseats = 3\ngpus = {gpus}")).expect(gpus);
            assert_eq!(options.resources.gpu_ids().join(","), ids);
            let printed = config.print_with_options(&options).expect("it is UTF-8");
            assert_eq!(ForagerConfig::parse_with_options(&printed), Ok((config, options)));
        }
    }

    #[test]
    fn an_invalid_capacity_is_refused_with_its_cause() {
        for (keys, cause) in [
            ("gpus = [1, '1']", "lists 1 twice"),
            ("gpus = ['0,1']", "an id is an index"),
            ("gpus = [-1]", "an id is an index"),
            ("gpus = 0.5", "whole number"),
            ("cpu = 2", "did you mean cpus"),
            ("memory = 16", "counts bytes"),
        ] {
            let error = parse(keys).expect_err(keys).to_string();
            assert!(error.contains(cause) && error.contains("resources"), "{keys}: {error}");
        }
    }
}
