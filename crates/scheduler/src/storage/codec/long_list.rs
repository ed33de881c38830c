//! A stored list that is decoded in chunks.
//!
//! A length prefix is not trusted, so a `Vec` would grow by doubling, and touch up to four times its final size.

use std::fmt;
use std::marker::PhantomData;

use serde::de::{SeqAccess, Visitor};
use serde::ser::SerializeSeq;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::frozen::Frozen;

const CHUNK: usize = 64;

/// Has the encoding of `Vec<F>`.
pub(in crate::storage) struct LongList<F> {
    /// Chunks of `CHUNK` items.
    full: Vec<Vec<F>>,
    rest: Vec<F>,
}

impl<F> LongList<F> {
    fn len(&self) -> usize {
        self.full.len() * CHUNK + self.rest.len()
    }
}

impl<L, F: Frozen<L>> Frozen<Vec<L>> for LongList<F> {
    fn fits(live: &Vec<L>) -> bool {
        live.iter().all(F::fits)
    }

    fn freeze(live: &Vec<L>) -> Self {
        Self { full: Vec::new(), rest: live.iter().map(F::freeze).collect() }
    }

    fn thaw(self) -> Vec<L> {
        let mut live = Vec::with_capacity(self.len());
        for chunk in self.full.into_iter().chain([self.rest]) {
            live.extend(chunk.into_iter().map(F::thaw));
        }
        live
    }
}

impl<F: Serialize> Serialize for LongList<F> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut list = serializer.serialize_seq(Some(self.len()))?;
        self.full.iter().flatten().chain(&self.rest).try_for_each(|item| list.serialize_element(item))?;
        list.end()
    }
}

impl<'de, F: Deserialize<'de>> Deserialize<'de> for LongList<F> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(Items(PhantomData))
    }
}

struct Items<F>(PhantomData<F>);

impl<'de, F: Deserialize<'de>> Visitor<'de> for Items<F> {
    type Value = LongList<F>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Self::Value, A::Error> {
        let (mut full, mut rest) = (Vec::new(), Vec::new());
        while let Some(item) = items.next_element()? {
            if rest.len() == CHUNK {
                full.push(std::mem::replace(&mut rest, Vec::with_capacity(CHUNK)));
            }
            rest.push(item);
        }
        Ok(LongList { full, rest })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::codec::{Blob, Kind, encode};

    #[test]
    fn a_list_of_any_length_has_the_bytes_of_a_vec() {
        for length in [0, 1, CHUNK, CHUNK + 1, 5 * CHUNK] {
            let items: Vec<u64> = (0..).take(length).collect();
            let bytes = encode(Kind::Graph, 1, &items);
            let list: LongList<u64> = Blob::parse(Kind::Graph, &bytes).expect("a blob").decode().expect("a list");
            assert_eq!(encode(Kind::Graph, 1, &list), bytes);
            let thawed: Vec<u64> = list.thaw();
            assert_eq!((thawed.capacity(), thawed), (length, items));
        }
    }
}
