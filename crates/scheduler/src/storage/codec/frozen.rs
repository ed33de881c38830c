//! Declares stored types together with their conversions to and from in-memory types.
//!
//! The conversions name every field and variant, so changing an in-memory type is a compile error here instead of a silent
//! change of the stored bytes. They also decide the format version of a value, and with it the feature level that it needs.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::marker::PhantomData;
use std::sync::Arc;

use antfarm_model::{
    Elapsed, Epoch, Fence, FilePath, FilePattern, ForagerNo, GraphNo, Incarnation, LogIndex, MemberId, Name, NodeNo,
    SecretNames, Span, ToolNo, WallTime,
};
use serde::{Serialize, Serializer};

/// The stored form of the in-memory type `Live`.
pub(super) trait Frozen<Live> {
    /// Whether this form can express the value. [`Frozen::freeze`] panics otherwise.
    fn fits(_: &Live) -> bool {
        true
    }

    fn freeze(live: &Live) -> Self;
    fn thaw(self) -> Live;
}

/// Declares a stored struct or enum. The order of fields and variants defines the format.
///
/// A tuple variant names its value: `Failed(kind: FailureKindV1)`. If the in-memory type has grown, list the additions
/// after `except`: patterns for an enum's variants, or names for the fields of a struct or a variant. The stored type
/// cannot express such a variant, and expresses such a field only at its default value. Fields listed after `apart` are skipped, because
/// another record stores them.
macro_rules! frozen {
    (
        struct $frozen:ident for $live:ident { $($field:ident: $type:ty),* $(,)? }
        $(apart $($apart:ident),+;)? $(except $($newer:ident),+)?
    ) => {
        #[derive(serde::Serialize, serde::Deserialize)]
        pub(in crate::storage) struct $frozen { $($field: $type),* }

        impl Frozen<$live> for $frozen {
            fn fits($live { $($field,)* $($($apart: _,)+)? $($($newer),+)? }: &$live) -> bool {
                $($($crate::storage::codec::frozen::is_default($newer) &&)+)? $(<$type as Frozen<_>>::fits($field))&&*
            }

            fn freeze($live { $($field,)* $($($apart: _,)+)? $($($newer),+)? }: &$live) -> Self {
                $($(assert!(
                    $crate::storage::codec::frozen::is_default($newer),
                    concat!(stringify!($newer), " needs a newer format than ", stringify!($frozen))
                );)+)?
                Self { $($field: Frozen::freeze($field)),* }
            }

            fn thaw(self) -> $live {
                $live {
                    $($field: self.$field.thaw(),)*
                    $($($apart: Default::default(),)+)?
                    $($($newer: Default::default()),+)?
                }
            }
        }
    };
    (
        enum $frozen:ident for $live:ident {
            $($variant:ident $(($value:ident: $inner:ty))? $({ $($field:ident: $type:ty),* $(,)? } $(except $added:ident)?)?),*
            $(,)?
        }
        $(except $newer:pat)?
    ) => {
        $crate::storage::codec::frozen::stored_enum! { $frozen { $($variant $(($inner))? $({ $($field: $type),* })?),* } }

        impl Frozen<$live> for $frozen {
            fn fits(live: &$live) -> bool {
                match live {
                    $($live::$variant $(($value))? $({ $($field,)* $($added)? })? => {
                        true $(&& <$inner as Frozen<_>>::fits($value))? $($(&& <$type as Frozen<_>>::fits($field))*)?
                            $($(&& $crate::storage::codec::frozen::is_default($added))?)?
                    })*
                    $($newer => false,)?
                }
            }

            fn freeze(live: &$live) -> Self {
                match live {
                    $($live::$variant $(($value))? $({ $($field,)* $($added)? })? => {
                        $($(assert!($crate::storage::codec::frozen::is_default($added), "{live:?} needs a newer format");)?)?
                        Self::$variant $((Frozen::freeze($value)))? $({ $($field: Frozen::freeze($field)),* })?
                    })*
                    $($newer => unreachable!("{live:?} needs a newer format than {}", stringify!($frozen)),)?
                }
            }

            fn thaw(self) -> $live {
                match self {
                    $(Self::$variant $(($value))? $({ $($field),* })? => {
                        $live::$variant $(($value.thaw()))? $({ $($field: $field.thaw(),)* $($added: Default::default())? })?
                    })*
                }
            }
        }
    };
}

/// Declares a stored enum without conversions.
macro_rules! stored_enum {
    ($name:ident { $($variant:ident $(($($values:tt)*))? $({ $($fields:tt)* })?),* $(,)? }) => {
        #[derive(serde::Serialize, serde::Deserialize)]
        pub(in crate::storage) enum $name { $($variant $(($($values)*))? $({ $($fields)* })?),* }

        impl $crate::storage::codec::frozen::Variants for $name {
            const COUNT: usize = [$(stringify!($variant)),*].len();
        }
    };
}

/// The number of variants of a stored enum. `codec/released.rs` asserts that it never changes.
pub(super) trait Variants {
    const COUNT: usize;
}

pub(super) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Stores newtypes as the value that they wrap.
macro_rules! unwrapped {
    ($frozen:ty: $($live:ident),*) => {
        $(impl Frozen<$live> for $frozen {
            fn fits(live: &$live) -> bool {
                <Self as Frozen<_>>::fits(&live.0)
            }

            fn freeze(live: &$live) -> Self {
                Frozen::freeze(&live.0)
            }

            fn thaw(self) -> $live {
                $live(self.thaw())
            }
        })*
    };
}

pub(super) use {frozen, stored_enum, unwrapped};

macro_rules! unchanged {
    ($($type:ty),*) => {
        $(impl Frozen<$type> for $type {
            fn freeze(live: &Self) -> Self {
                live.clone()
            }

            fn thaw(self) -> Self {
                self
            }
        })*
    };
}

unchanged!(bool, u8, u16, u32, u64, Arc<str>, Name, String, FilePath, FilePattern, SecretNames);
unchanged!(Result<bool, Arc<str>>);
unwrapped!(u32: ForagerNo, NodeNo, ToolNo);
unwrapped!(u64: Elapsed, Epoch, Fence, GraphNo, Incarnation, LogIndex, MemberId, Span, WallTime);

/// Implements [`Frozen`] for a container whose elements are frozen one by one.
macro_rules! container {
    ([$($generics:tt)*] $live:ty as $frozen:ty, |$from:ident| ($fits:expr, $freeze:expr), |$to:ident| $thaw:expr) => {
        impl<$($generics)*> Frozen<$live> for $frozen {
            fn fits($from: &$live) -> bool {
                $fits
            }

            fn freeze($from: &$live) -> Self {
                $freeze
            }

            fn thaw(self) -> $live {
                let $to = self;
                $thaw
            }
        }
    };
}

container!(
    [L, F: Frozen<L>] Option<L> as Option<F>,
    |live| (live.as_ref().is_none_or(F::fits), live.as_ref().map(F::freeze)),
    |stored| stored.map(F::thaw)
);
container!(
    [L, F: Frozen<L>] Box<L> as Box<F>,
    |live| (F::fits(live), Box::new(F::freeze(live))),
    |stored| Box::new(F::thaw(*stored))
);
container!(
    [L, F: Frozen<L>] Arc<L> as Box<F>,
    |live| (F::fits(live), Box::new(F::freeze(live))),
    |stored| Arc::new(F::thaw(*stored))
);
container!(
    [L, F: Frozen<L>, const N: usize] [L; N] as [F; N],
    |live| (live.iter().all(F::fits), live.each_ref().map(F::freeze)),
    |stored| stored.map(F::thaw)
);
container!(
    [A, B, FA: Frozen<A>, FB: Frozen<B>] (A, B) as (FA, FB),
    |live| (FA::fits(&live.0) && FB::fits(&live.1), (FA::freeze(&live.0), FB::freeze(&live.1))),
    |stored| (stored.0.thaw(), stored.1.thaw())
);
container!(
    [L, F: Frozen<L>] Vec<L> as Vec<F>,
    |live| (live.iter().all(F::fits), live.iter().map(F::freeze).collect()),
    |stored| stored.into_iter().map(F::thaw).collect()
);
container!(
    [L, F: Frozen<L>] VecDeque<L> as Vec<F>,
    |live| (live.iter().all(F::fits), live.iter().map(F::freeze).collect()),
    |stored| stored.into_iter().map(F::thaw).collect()
);
container!(
    [L: Ord, F: Frozen<L>] BTreeSet<L> as Vec<F>,
    |live| (live.iter().all(F::fits), live.iter().map(F::freeze).collect()),
    |stored| stored.into_iter().map(F::thaw).collect()
);
container!(
    [K: Ord, V, FK: Frozen<K>, FV: Frozen<V>] BTreeMap<K, V> as Vec<(FK, FV)>,
    |live| (
        live.iter().all(|(key, value)| FK::fits(key) && FV::fits(value)),
        live.iter().map(|(key, value)| (FK::freeze(key), FV::freeze(value))).collect()
    ),
    |stored| stored.into_iter().map(|(key, value)| (key.thaw(), value.thaw())).collect()
);

/// Serializes like `Vec<F>`, without holding a second copy of a long list.
pub(super) struct FrozenSlice<'a, L, F>(&'a [L], PhantomData<F>);

impl<'a, L, F> FrozenSlice<'a, L, F> {
    pub(super) fn new(live: &'a [L]) -> Self {
        Self(live, PhantomData)
    }
}

impl<L, F: Frozen<L> + Serialize> Serialize for FrozenSlice<'_, L, F> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.iter().map(F::freeze))
    }
}
