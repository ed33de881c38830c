//! Converts between JSON text and the library's values.

use std::fmt::{self, Write};

use cel::common::types::{CelBool, CelDouble, CelInt, CelList, CelMap, CelNull, CelString, CelType, CelUInt};
use cel::common::value::Val;
use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};

use crate::EvaluationError;
use crate::error::excerpt;

const MAX_PREVIEW_BYTES: usize = 200;

/// Reads the input called `name`. serde_json limits the nesting to 127 levels.
pub(crate) fn read(name: &str, text: &str) -> Result<Box<dyn Val>, EvaluationError> {
    match serde_json::from_str(text) {
        Ok(Json(value)) => Ok(value),
        Err(error) => Err(EvaluationError::InvalidJson { name: excerpt(name), cause: error.to_string() }),
    }
}

/// The value as JSON with sorted keys. A long one is cut and ends with `…`.
pub(crate) fn preview(value: &dyn Val) -> String {
    let mut preview = Preview(String::new());
    if preview.value(value).is_ok() { preview.0 } else { preview.0 + "…" }
}

struct Json(Box<dyn Val>);

impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(JsonVisitor).map(Self)
    }
}

struct JsonVisitor;

impl<'de> Visitor<'de> for JsonVisitor {
    type Value = Box<dyn Val>;

    fn expecting(&self, formatter: &mut fmt::Formatter) -> fmt::Result {
        formatter.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(Box::new(CelNull))
    }

    fn visit_bool<E>(self, value: bool) -> Result<Self::Value, E> {
        Ok(Box::new(CelBool::from(value)))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Self::Value, E> {
        Ok(Box::new(CelInt::from(value)))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Self::Value, E> {
        Ok(match i64::try_from(value) {
            Ok(value) => Box::new(CelInt::from(value)),
            Err(_) => Box::new(CelUInt::from(value)),
        })
    }

    fn visit_f64<E>(self, value: f64) -> Result<Self::Value, E> {
        Ok(Box::new(CelDouble::from(value)))
    }

    fn visit_str<E>(self, value: &str) -> Result<Self::Value, E> {
        Ok(Box::new(CelString::from(value.to_owned())))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<Self::Value, A::Error> {
        let mut list = Vec::new();
        while let Some(Json(element)) = elements.next_element()? {
            list.push(element);
        }
        Ok(Box::new(CelList::from(list)))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Self::Value, A::Error> {
        let mut map = CelMap::default().into_inner();
        while let Some((key, Json(value))) = entries.next_entry::<String, _>()? {
            map.insert(key.into(), value);
        }
        Ok(Box::new(CelMap::from(map)))
    }
}

/// A writer that fails when it is full.
struct Preview(String);

impl Write for Preview {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let end = text.floor_char_boundary(MAX_PREVIEW_BYTES - self.0.len());
        self.0.push_str(&text[..end]);
        if end == text.len() { Ok(()) } else { Err(fmt::Error) }
    }
}

impl Preview {
    fn value(&mut self, value: &dyn Val) -> fmt::Result {
        if let Some(list) = value.downcast_ref::<CelList>() {
            self.write_str("[")?;
            for (index, element) in list.iter().enumerate() {
                self.write_str(if index == 0 { "" } else { "," })?;
                self.value(&**element)?;
            }
            self.write_str("]")
        } else if let Some(map) = value.downcast_ref::<CelMap>() {
            self.map(map)
        } else if let Some(text) = value.downcast_ref::<CelString>() {
            write!(self, "{}", serde_json::Value::from(&text[..text.ceil_char_boundary(MAX_PREVIEW_BYTES)]))
        } else if let Some(number) = value.downcast_ref::<CelInt>() {
            write!(self, "{}", number.inner())
        } else if let Some(number) = value.downcast_ref::<CelUInt>() {
            write!(self, "{}", number.inner())
        } else if let Some(number) = value.downcast_ref::<CelDouble>() {
            write!(self, "{:?}", number.inner())
        } else if let Some(boolean) = value.downcast_ref::<CelBool>() {
            write!(self, "{}", boolean.inner())
        } else {
            self.write_str(value.downcast_ref::<CelType>().map_or("null", CelType::name))
        }
    }

    fn map(&mut self, map: &CelMap) -> fmt::Result {
        self.write_str("{")?;
        let mut entries: Vec<_> = map.inner().iter().collect();
        // Sort only the entries that can fit.
        if entries.len() > MAX_PREVIEW_BYTES {
            entries.select_nth_unstable_by_key(MAX_PREVIEW_BYTES, |(key, _)| *key);
            entries.truncate(MAX_PREVIEW_BYTES);
        }
        entries.sort_unstable_by_key(|(key, _)| *key);
        for (index, (key, value)) in entries.into_iter().enumerate() {
            self.write_str(if index == 0 { "" } else { "," })?;
            self.value(key.inner())?;
            self.write_str(":")?;
            self.value(&**value)?;
        }
        self.write_str("}")
    }
}
