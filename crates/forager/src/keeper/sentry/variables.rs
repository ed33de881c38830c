//! Environment variables in the form that `execve` takes, so that the base environment is built only once.

use std::collections::BTreeMap;
use std::ffi::{CStr, CString};

use crate::keeper::protocol::Environment;

/// Each name with its `NAME=VALUE` entry.
#[derive(Default)]
pub(super) struct Variables(BTreeMap<CString, CString>);

impl Variables {
    /// The last value of a name applies.
    pub(super) fn new(environment: Environment) -> Self {
        let mut entries = BTreeMap::new();
        for (name, value) in environment {
            let entry = [name.as_bytes(), b"=", value.as_bytes_with_nul()].concat();
            entries.insert(name, CString::from_vec_with_nul(entry).expect("only the last part has a NUL"));
        }
        Self(entries)
    }

    /// The entries of both sets, sorted by name. Those of `own` take precedence.
    pub(super) fn with<'a>(&'a self, own: &'a Self) -> Vec<&'a CStr> {
        let mut entries = Vec::with_capacity(self.0.len() + own.0.len());
        let mut base = self.0.iter().peekable();
        for (name, entry) in &own.0 {
            while let Some((other, inherited)) = base.next_if(|(other, _)| *other <= name) {
                entries.extend((other != name).then_some(inherited.as_c_str()));
            }
            entries.push(entry);
        }
        entries.extend(base.map(|(_, inherited)| inherited.as_c_str()));
        entries
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_name_occurs_once_with_its_last_value() {
        let of = |all: &[(&CStr, &CStr)]| {
            Variables::new(all.iter().map(|&(name, value)| (name.into(), value.into())).collect())
        };
        let base = of(&[(c"Z", c"1"), (c"B", c"1"), (c"A", c"")]);
        let own = of(&[(c"B", c"2"), (c"BB", c"="), (c"B", c"3")]);
        assert_eq!(base.with(&own), [c"A=", c"B=3", c"BB==", c"Z=1"]);
    }
}
