//! Encodes a record as a sequence of named fields, each `[name length u8][name][value length u32, little endian][value]`.
//!
//! A field that has its default value is omitted. A value is another record, raw bytes, JSON or bincode, so a reader can skip
//! and name a field that it does not know, at any depth.

use antfarm_protocol::session::Details;

use crate::attempt::Log;

/// A type that a field can have.
pub(super) trait Value: Sized {
    fn write(&self, out: &mut Vec<u8>);

    /// Returns `None` if `bytes` are not a value that this version knows.
    fn read(bytes: &[u8], skipped: &mut Skipped) -> Option<Self>;
}

/// The fields that a reader did not understand.
#[derive(Debug, Default)]
pub(super) struct Skipped {
    /// The path of the first one, such as `worker.nice`.
    pub(super) first: Option<String>,
    /// Whether any of them has a known name, and so was skipped for its value.
    pub(super) has_unknown_value: bool,
}

impl Skipped {
    pub(super) fn add(&mut self, name: &str) {
        self.first.get_or_insert_with(|| name.to_owned());
    }
}

/// Implements [`Value`] for a struct, given all its fields. Their names are part of the protocol.
macro_rules! record {
    ($record:ty: $($field:ident),+) => {
        impl Value for $record {
            fn write(&self, out: &mut Vec<u8>) {
                let (Self { $($field),+ }, default) = (self, Self::default());
                $(fields::write(out, stringify!($field), $field, &default.$field);)+
            }

            fn read(mut bytes: &[u8], skipped: &mut Skipped) -> Option<Self> {
                let mut record = Self::default();
                while !bytes.is_empty() {
                    match fields::next(&mut bytes)? {
                        $(field @ (stringify!($field), _) => fields::read(field, &mut record.$field, skipped),)+
                        (name, _) => skipped.add(name),
                    }
                }
                Some(record)
            }
        }
    };
}

/// Implements [`Value`] with bincode, for types that change only by appending variants.
macro_rules! bincode_values {
    ($($value:ty),+) => {
        $(impl Value for $value {
            fn write(&self, out: &mut Vec<u8>) {
                out.extend_from_slice(&antfarm_binary::encode(self));
            }

            fn read(bytes: &[u8], _: &mut Skipped) -> Option<Self> {
                antfarm_binary::decode(bytes)
            }
        })+
    };
}

pub(super) use {bincode_values, record};

/// Appends a field, unless it has its default value.
pub(super) fn write<T: Value + PartialEq>(out: &mut Vec<u8>, name: &str, value: &T, default: &T) {
    if value == default {
        return;
    }
    out.push(u8::try_from(name.len()).expect("a field's name is short"));
    out.extend_from_slice(name.as_bytes());
    out.extend_from_slice(&[0; 4]);
    let at = out.len();
    value.write(out);
    let length = u32::try_from(out.len() - at).unwrap_or(u32::MAX); // such a frame is refused for its length
    out[at - 4..at].copy_from_slice(&length.to_le_bytes());
}

/// Takes the name and the value of the next field. Returns `None` if the record is malformed.
pub(super) fn next<'a>(bytes: &mut &'a [u8]) -> Option<(&'a str, &'a [u8])> {
    let (length, rest) = bytes.split_first()?;
    let (name, rest) = rest.split_at_checked(usize::from(*length))?;
    let (length, rest) = rest.split_first_chunk()?;
    let (value, rest) = rest.split_at_checked(usize::try_from(u32::from_le_bytes(*length)).ok()?)?;
    *bytes = rest;
    Some((std::str::from_utf8(name).ok()?, value))
}

/// Reads a field's value into `target`.
pub(super) fn read<T: Value>((name, bytes): (&str, &[u8]), target: &mut T, skipped: &mut Skipped) {
    let mut within = Skipped::default();
    if let Some(value) = T::read(bytes, &mut within) {
        *target = value;
    } else {
        skipped.add(name);
        skipped.has_unknown_value = true;
    }
    if let Some(path) = within.first {
        skipped.add(&format!("{name}.{path}"));
        skipped.has_unknown_value |= within.has_unknown_value;
    }
}

/// The default of an optional field must be `None`, which is never written.
impl<T: Value> Value for Option<T> {
    fn write(&self, out: &mut Vec<u8>) {
        self.as_ref().expect("a field with its default value is omitted").write(out);
    }

    fn read(bytes: &[u8], skipped: &mut Skipped) -> Option<Self> {
        T::read(bytes, skipped).map(Some)
    }
}

impl<T: Value> Value for Box<T> {
    fn write(&self, out: &mut Vec<u8>) {
        T::write(self, out);
    }

    fn read(bytes: &[u8], skipped: &mut Skipped) -> Option<Self> {
        T::read(bytes, skipped).map(Box::new)
    }
}

impl Value for Vec<u8> {
    fn write(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self);
    }

    fn read(bytes: &[u8], _: &mut Skipped) -> Option<Self> {
        Some(bytes.to_vec())
    }
}

impl Value for Details {
    fn write(&self, out: &mut Vec<u8>) {
        serde_json::to_writer(out, self).expect("details serialize");
    }

    fn read(bytes: &[u8], _: &mut Skipped) -> Option<Self> {
        // Details never change an outcome, so unreadable ones are no reason to doubt the end.
        Some(serde_json::from_slice(bytes).unwrap_or_default())
    }
}

impl Value for String {
    fn write(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self.as_bytes());
    }

    fn read(bytes: &[u8], _: &mut Skipped) -> Option<Self> {
        std::str::from_utf8(bytes).ok().map(str::to_owned)
    }
}

/// The length of the head and the number of omitted bytes in bincode, and then the kept bytes.
impl Value for Log {
    fn write(&self, out: &mut Vec<u8>) {
        let (kept, head, omitted) = self.to_parts();
        out.extend_from_slice(&antfarm_binary::encode(&(head, omitted)));
        out.extend_from_slice(&kept);
    }

    fn read(bytes: &[u8], _: &mut Skipped) -> Option<Self> {
        let ((head, omitted), length) = antfarm_binary::decode_first(bytes)?;
        Some((bytes[length..].to_vec(), head, omitted).into())
    }
}
