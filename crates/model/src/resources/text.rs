//! Reads and writes resources as people write them.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use serde::de::{DeserializeSeed, Error, MapAccess, Visitor};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Resource, Resources};
use crate::{InvalidName, InvalidSize, Name, Size};

/// No program runs in less memory, so a smaller amount is a mistake about the unit.
const MIN_MEMORY: Size = Size(1 << 20);

/// Why a text is not a resource or an amount of one.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidResource {
    /// The name is not valid.
    #[error(transparent)]
    Name(#[from] InvalidName),
    /// The name is another spelling of a built-in resource, and would be neither detected nor enforced.
    #[error("{0} is not a resource; did you mean {1}?")]
    Misspelled(Name, Resource),
    /// The amount of memory is not a size.
    #[error(transparent)]
    Size(#[from] InvalidSize),
    /// The amount of memory is too small for any program.
    #[error("memory must be 0 or at least {MIN_MEMORY}, such as 512MiB; a bare number counts bytes")]
    TooLittleMemory,
    /// The number of CPUs is not a decimal number.
    #[error("cpus must be a number with at most three decimals, such as 2 or 0.5, not {0:?}")]
    Cpus(String),
    /// A count is not a whole number.
    #[error("{0} must be a whole number of 0 or more, not {1:?}")]
    Count(Resource, String),
    /// The amount exceeds [`Resource::max_amount`].
    #[error("{0} must be at most {most}", most = .0.format(.0.max_amount()))]
    TooLarge(Resource),
    /// There are more than [`Resources::MAX_NAMED`] names.
    #[error("at most {} named resources are allowed", Resources::MAX_NAMED)]
    TooManyNames,
    /// A resource has two amounts.
    #[error("{0} is given twice")]
    Repeated(Resource),
    /// A pair has no equals sign.
    #[error("expected NAME=AMOUNT, such as cpus=8 or memory=16GiB")]
    Pair,
}

impl FromStr for Resource {
    type Err = InvalidResource;

    fn from_str(text: &str) -> Result<Self, InvalidResource> {
        let name = Name::new(text)?;
        let built_in = match text.to_ascii_lowercase().as_str() {
            "cpus" | "cpu" | "cores" | "vcpus" | "ncpus" | "num_cpus" => Self::Cpus,
            "memory" | "mem" | "ram" | "mem_mb" | "mem_gb" | "memory_mb" => Self::Memory,
            "gpus" | "gpu" | "ngpus" | "num_gpus" => Self::Gpus,
            other => {
                let letters = |text: &str| (text.len(), text.bytes().collect::<BTreeSet<_>>());
                let meant = [Self::Cpus, Self::Memory, Self::Gpus]
                    .into_iter()
                    .find(|it| letters(it.as_str()) == letters(other));
                let Some(meant) = meant else { return Ok(Self::Named(name)) };
                meant
            }
        };
        if built_in.as_str() == text { Ok(built_in) } else { Err(InvalidResource::Misspelled(name, built_in)) }
    }
}

impl Resource {
    /// Reads an amount of this resource, such as `0.5` or `4GiB`.
    pub fn parse(&self, text: &str) -> Result<u64, InvalidResource> {
        let (text, excerpt) = (text.trim(), || text.chars().take(64).collect());
        let amount = match self {
            Self::Cpus => thousandths(text).ok_or_else(|| InvalidResource::Cpus(excerpt()))?,
            Self::Memory => whole(text).map_or_else(|| text.parse().map(|Size(bytes)| bytes), Ok)?,
            Self::Gpus | Self::Named(_) => {
                whole(text).ok_or_else(|| InvalidResource::Count(self.clone(), excerpt()))?
            }
        };
        if *self == Self::Memory && (1..MIN_MEMORY.0).contains(&amount) {
            return Err(InvalidResource::TooLittleMemory);
        }
        if amount > self.max_amount() { Err(InvalidResource::TooLarge(self.clone())) } else { Ok(amount) }
    }

    /// Writes an amount of this resource exactly.
    pub fn format(&self, amount: u64) -> String {
        match self {
            Self::Cpus => {
                let text = format!("{}.{:03}", amount / 1_000, amount % 1_000);
                text.trim_end_matches('0').trim_end_matches('.').to_owned()
            }
            Self::Memory if amount.is_multiple_of(1_000_000) && !amount.is_multiple_of(1 << 20) => {
                format!("{}MB", amount / 1_000_000)
            }
            Self::Memory => Size(amount).to_string(),
            Self::Gpus | Self::Named(_) => amount.to_string(),
        }
    }
}

/// Reads a decimal number in thousandths. A number that is too large saturates.
fn thousandths(text: &str) -> Option<u64> {
    let (units, decimals) = text.split_once('.').unwrap_or((text, ""));
    let is_number =
        (units, decimals) != ("", "") && units.bytes().chain(decimals.bytes()).all(|it| it.is_ascii_digit());
    let decimals = decimals.trim_end_matches('0');
    (is_number && decimals.len() <= 3).then(|| format!("{units}{decimals:0<3}").parse().unwrap_or(u64::MAX))
}

/// Reads a whole number, which may be written as `2.0`.
fn whole(text: &str) -> Option<u64> {
    thousandths(text).filter(|it| it.is_multiple_of(1_000) || *it == u64::MAX).map(|it| it / 1_000)
}

impl Resources {
    /// Adds an amount from the input, which may name each resource once.
    pub fn insert(&mut self, resource: Resource, amount: u64) -> Result<(), InvalidResource> {
        if self.amounts().any(|(known, _)| known == resource) {
            return Err(InvalidResource::Repeated(resource));
        }
        if matches!(resource, Resource::Named(_)) && self.named.len() >= Self::MAX_NAMED {
            return Err(InvalidResource::TooManyNames);
        }
        self.set(resource, amount);
        Ok(())
    }
}

/// Reads `NAME=AMOUNT` pairs that are separated by commas.
impl FromStr for Resources {
    type Err = InvalidResource;

    fn from_str(text: &str) -> Result<Self, InvalidResource> {
        let mut resources = Self::default();
        for pair in text.split(',') {
            let (name, amount) = pair.split_once('=').ok_or(InvalidResource::Pair)?;
            let resource: Resource = name.trim().parse()?;
            let amount = resource.parse(amount)?;
            resources.insert(resource, amount)?;
        }
        Ok(resources)
    }
}

/// Writes `cpus=0.5, memory=4GiB`.
impl fmt::Display for Resources {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pairs = self.amounts().map(|(resource, amount)| format!("{resource}={}", resource.format(amount)));
        f.pad(&pairs.collect::<Vec<_>>().join(", "))
    }
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl Serialize for Resources {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.amounts().count()))?;
        for (resource, amount) in self.amounts() {
            map.serialize_key(resource.as_str())?;
            match resource {
                Resource::Cpus if amount.is_multiple_of(1_000) => map.serialize_value(&(amount / 1_000)),
                #[expect(clippy::cast_precision_loss, reason = "a valid amount is exact")]
                Resource::Cpus => map.serialize_value(&(amount as f64 / 1_000.0)),
                Resource::Memory => map.serialize_value(&resource.format(amount)),
                Resource::Gpus | Resource::Named(_) => map.serialize_value(&amount),
            }?;
        }
        map.end()
    }
}

impl<'de> Deserialize<'de> for Resources {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Amounts)
    }
}

struct Amounts;

impl<'de> Visitor<'de> for Amounts {
    type Value = Resources;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map of resources, such as cpus and memory, to their amounts")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Resources, A::Error> {
        let mut resources = Resources::default();
        while let Some(name) = map.next_key::<String>()? {
            let resource: Resource = name.parse().map_err(Error::custom)?;
            let amount = map.next_value_seed(AmountOf(&resource))?;
            resources.insert(resource, amount).map_err(Error::custom)?;
        }
        Ok(resources)
    }
}

struct AmountOf<'a>(&'a Resource);

impl<'de> DeserializeSeed<'de> for AmountOf<'_> {
    type Value = u64;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<u64, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl Visitor<'_> for AmountOf<'_> {
    type Value = u64;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "an amount of {}", self.0)
    }

    fn visit_i64<E: Error>(self, amount: i64) -> Result<u64, E> {
        self.visit_str(&amount.to_string())
    }

    fn visit_u64<E: Error>(self, amount: u64) -> Result<u64, E> {
        self.visit_str(&amount.to_string())
    }

    fn visit_f64<E: Error>(self, amount: f64) -> Result<u64, E> {
        self.visit_str(&amount.to_string())
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<u64, E> {
        self.0.parse(text).map_err(E::custom)
    }
}
