//! Stored bytes and texts that are copied in one step.
//!
//! They have the encoding of `Arc<[u8]>` and `Arc<str>`. serde visits the former byte by byte, and decodes both through
//! a temporary buffer.

use std::fmt;
use std::sync::Arc;

use serde::de::{Error, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::frozen::Frozen;

macro_rules! buffer {
    ($name:ident($content:ty), $serialize:ident, $deserialize:ident, $visit:ident) => {
        pub(in crate::storage) struct $name(Arc<$content>);

        impl Frozen<Arc<$content>> for $name {
            fn freeze(live: &Arc<$content>) -> Self {
                Self(Arc::clone(live))
            }

            fn thaw(self) -> Arc<$content> {
                self.0
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.$serialize(&self.0)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                struct Whole;

                impl Visitor<'_> for Whole {
                    type Value = $name;

                    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                        f.write_str(stringify!($content))
                    }

                    fn $visit<E: Error>(self, content: &$content) -> Result<$name, E> {
                        Ok($name(content.into()))
                    }
                }

                deserializer.$deserialize(Whole)
            }
        }
    };
}

buffer!(Bytes([u8]), serialize_bytes, deserialize_bytes, visit_bytes);
buffer!(Text(str), serialize_str, deserialize_str, visit_str);

#[cfg(test)]
mod tests {
    use antfarm_binary::{decode, encode};

    use super::*;

    #[test]
    fn buffers_have_the_encoding_of_plain_slices() {
        for len in [0, 1, 250, 251, 70_000] {
            let plain: (Arc<[u8]>, Arc<str>) = ((0..=255).cycle().take(len).collect(), "é".repeat(len).into());
            assert_eq!(encode(&<(Bytes, Text)>::freeze(&plain)), encode(&plain));
            assert_eq!(decode::<(Bytes, Text)>(&encode(&plain)).map(Frozen::thaw), Some(plain));
        }
    }
}
