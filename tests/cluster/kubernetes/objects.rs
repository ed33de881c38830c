//! Reads Kubernetes objects.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::Value;

/// One list of objects per kind, as the API server returns them.
#[derive(Default)]
pub(super) struct Objects(pub(super) Vec<Value>);

impl Objects {
    pub(super) fn all(&self, kind: &str) -> impl Iterator<Item = &Value> + use<'_> {
        let list = self.0.iter().find(|list| text(&list["kind"]).strip_suffix("List") == Some(kind));
        list.into_iter().flat_map(|list| items(&list["items"]))
    }

    pub(super) fn named(&self, kind: &str, wanted: &str) -> Option<&Value> {
        self.all(kind).find(|object| name(object) == wanted)
    }

    /// The content of a `Secret` or a `ConfigMap`.
    pub(super) fn files(&self, kind: &str, name: &Value) -> Option<BTreeMap<String, String>> {
        let decode = |value: &str| match kind {
            "Secret" => String::from_utf8(BASE64_STANDARD.decode(value).expect("base64")).expect("text"),
            _ => value.to_owned(),
        };
        let data = self.named(kind, text(name))?["data"].as_object()?;
        Some(data.iter().map(|(key, value)| (key.clone(), decode(text(value)))).collect())
    }
}

pub(super) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

#[track_caller]
pub(super) fn text(value: &Value) -> &str {
    value.as_str().expect("a string")
}

pub(super) fn name(object: &Value) -> &str {
    text(&object["metadata"]["name"])
}

pub(super) fn uid(object: &Value) -> &str {
    text(&object["metadata"]["uid"])
}

pub(super) fn is_ready(pod: &Value) -> bool {
    pod["metadata"]["deletionTimestamp"].is_null()
        && items(&pod["status"]["conditions"]).any(|it| it["type"] == "Ready" && it["status"] == "True")
}
