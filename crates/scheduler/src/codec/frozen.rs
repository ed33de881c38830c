//! Declares stored types together with their conversions to and from in-memory types.
//!
//! The conversions name every field and variant, so changing an in-memory type is a compile error here instead of a silent
//! change of the stored bytes.

use std::collections::{BTreeMap, BTreeSet};
use std::marker::PhantomData;
use std::sync::Arc;

use antfarm_model::{
    Elapsed, Epoch, Fence, ForagerNo, GraphNo, Incarnation, LogIndex, MemberId, Name, NodeNo, Span, ToolNo, WallTime,
};
use serde::{Serialize, Serializer};

/// The stored form of the in-memory type `Live`.
pub(super) trait Frozen<Live> {
    fn freeze(live: &Live) -> Self;
    fn thaw(self) -> Live;
}

/// Declares a stored struct or enum. The order of fields and variants is the format.
///
/// A tuple variant names its value: `Failed(kind: FailureKindV1)`. An enum whose in-memory type has grown lists the
/// patterns of the newer variants after `except`; the caller must choose a newer format for those.
macro_rules! frozen {
    (struct $frozen:ident for $live:ident { $($field:ident: $type:ty),* $(,)? }) => {
        #[derive(serde::Serialize, serde::Deserialize)]
        pub(in crate::codec) struct $frozen { $($field: $type),* }

        impl Frozen<$live> for $frozen {
            fn freeze($live { $($field),* }: &$live) -> Self {
                Self { $($field: Frozen::freeze($field)),* }
            }

            fn thaw(self) -> $live {
                $live { $($field: self.$field.thaw()),* }
            }
        }
    };
    (
        enum $frozen:ident for $live:ident {
            $($variant:ident $(($value:ident: $inner:ty))? $({ $($field:ident: $type:ty),* $(,)? })?),* $(,)?
        }
        $(except $newer:pat)?
    ) => {
        #[derive(serde::Serialize, serde::Deserialize)]
        pub(in crate::codec) enum $frozen { $($variant $(($inner))? $({ $($field: $type),* })?),* }

        impl Frozen<$live> for $frozen {
            fn freeze(live: &$live) -> Self {
                match live {
                    $($live::$variant $(($value))? $({ $($field),* })? => {
                        Self::$variant $((Frozen::freeze($value)))? $({ $($field: Frozen::freeze($field)),* })?
                    })*
                    $($newer => unreachable!("{live:?} needs a newer format than {}", stringify!($frozen)),)?
                }
            }

            fn thaw(self) -> $live {
                match self {
                    $(Self::$variant $(($value))? $({ $($field),* })? => {
                        $live::$variant $(($value.thaw()))? $({ $($field: $field.thaw()),* })?
                    })*
                }
            }
        }
    };
}

/// Stores newtypes as the value that they wrap.
macro_rules! unwrapped {
    ($frozen:ty: $($live:ident),*) => {
        $(impl Frozen<$live> for $frozen {
            fn freeze(live: &$live) -> Self {
                Frozen::freeze(&live.0)
            }

            fn thaw(self) -> $live {
                $live(self.thaw())
            }
        })*
    };
}

pub(super) use {frozen, unwrapped};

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

unchanged!(bool, u8, u16, u32, u64, Arc<str>, Arc<[u8]>, Name, String);
unwrapped!(u32: ForagerNo, NodeNo, ToolNo);
unwrapped!(u64: Elapsed, Epoch, Fence, GraphNo, Incarnation, LogIndex, MemberId, Span, WallTime);

/// Implements [`Frozen`] for a container whose elements are frozen one by one.
macro_rules! container {
    ([$($generics:tt)*] $live:ty as $frozen:ty, |$from:ident| $freeze:expr, |$to:ident| $thaw:expr) => {
        impl<$($generics)*> Frozen<$live> for $frozen {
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

container!([L, F: Frozen<L>] Option<L> as Option<F>, |live| live.as_ref().map(F::freeze), |stored| stored.map(F::thaw));
container!([L, F: Frozen<L>] Box<L> as Box<F>, |live| Box::new(F::freeze(live)), |stored| Box::new(F::thaw(*stored)));
container!([L, F: Frozen<L>] Arc<L> as Box<F>, |live| Box::new(F::freeze(live)), |stored| Arc::new(F::thaw(*stored)));
container!(
    [L, F: Frozen<L>, const N: usize] [L; N] as [F; N],
    |live| live.each_ref().map(F::freeze),
    |stored| stored.map(F::thaw)
);
container!(
    [A, B, FA: Frozen<A>, FB: Frozen<B>] (A, B) as (FA, FB),
    |live| (FA::freeze(&live.0), FB::freeze(&live.1)),
    |stored| (stored.0.thaw(), stored.1.thaw())
);
container!(
    [L, F: Frozen<L>] Vec<L> as Vec<F>,
    |live| live.iter().map(F::freeze).collect(),
    |stored| stored.into_iter().map(F::thaw).collect()
);
container!(
    [L: Ord, F: Frozen<L>] BTreeSet<L> as Vec<F>,
    |live| live.iter().map(F::freeze).collect(),
    |stored| stored.into_iter().map(F::thaw).collect()
);
container!(
    [K: Ord, V, FK: Frozen<K>, FV: Frozen<V>] BTreeMap<K, V> as Vec<(FK, FV)>,
    |live| live.iter().map(|(key, value)| (FK::freeze(key), FV::freeze(value))).collect(),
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
