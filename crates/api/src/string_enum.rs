//! Defines enums that are strings in JSON and tolerate values added by newer queens.

use std::fmt;

use serde::de::{Error, Visitor};

/// Defines a string enum. Add new variants of a released enum in an `added` block, which places them after
/// `Unrecognized` so that no existing discriminant changes.
macro_rules! string_enum {
    (
        $(#[doc = $doc:literal])+ $name:ident { $($variant:ident = $text:expr,)+ }
        $(added { $($added:ident = $added_text:expr,)+ })?
    ) => {
        $(#[doc = $doc])+
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
        #[non_exhaustive]
        pub enum $name {
            $(#[doc = concat!("`", $text, "`")] $variant,)+
            /// A value that this build does not know. Queens never send it.
            #[default]
            Unrecognized,
            $($(#[doc = concat!("`", $added_text, "`")] $added,)+)?
        }

        $crate::string_enum::string_enum!(@impl $($doc)+ $name { $($variant = $text,)+ $($($added = $added_text,)+)? });
    };
    (@impl $($doc:literal)+ $name:ident { $($variant:ident = $text:expr,)+ }) => {
        impl $name {
            /// Every value that this build knows.
            pub const ALL: &[Self] = &[$(Self::$variant),+];

            /// The value with this name in JSON, or `Unrecognized`.
            pub fn from_name(name: &str) -> Self {
                match name {
                    $($text => Self::$variant,)+
                    _ => Self::Unrecognized,
                }
            }

            /// The name in JSON.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)+
                    Self::Unrecognized => "unrecognized",
                }
            }
        }

        impl From<$name> for String {
            fn from(value: $name) -> Self {
                value.as_str().to_owned()
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.pad(self.as_str())
            }
        }

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(self.as_str())
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                deserializer.deserialize_str($crate::string_enum::NameVisitor(Self::from_name))
            }
        }

        #[cfg(test)]
        impl utoipa::PartialSchema for $name {
            fn schema() -> utoipa::openapi::RefOr<utoipa::openapi::Schema> {
                utoipa::openapi::Object::builder()
                    .schema_type(utoipa::openapi::Type::String)
                    .description(Some(concat!($($doc),+).trim()))
                    .enum_values(Some([$($text),+]))
                    .into()
            }
        }

        #[cfg(test)]
        impl utoipa::ToSchema for $name {}
    };
}

pub(crate) use string_enum;

/// A serde visitor that maps a string to an enum variant without allocating.
pub(crate) struct NameVisitor<T>(pub(crate) fn(&str) -> T);

impl<T> Visitor<'_> for NameVisitor<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_str<E: Error>(self, name: &str) -> Result<T, E> {
        Ok(self.0(name))
    }
}
