//! Reads the resources that a node requests.

use crate::document::Value;
use crate::document::errors::Errors;
use crate::document::path::Path;
use crate::document::place::Place;
use crate::{InvalidResource, Resource, Resources};

/// Reads the `resources` of a node or of `defaults`.
pub(in crate::document) fn read(place: Place<'_, '_>, errors: &mut Errors) -> Option<Resources> {
    let mut resources = Resources::default();
    for (key, tree) in place.entries("a map of amounts, such as {cpus: 2, memory: 4GiB}", errors)? {
        let place = Place { tree, path: &Path::Key(place.path, &key.text) };
        if place.report_missing_space(key, errors) {
            continue;
        }
        let parsed =
            key.text.parse::<Resource>().map_err(|why| errors.add(place.path, key.position, || why.to_string()));
        let Ok(resource) = parsed else { continue };
        let (Value::Number(text) | Value::String(text)) = &tree.value else {
            place.wrong_type(errors, "an amount, as in resources: {cpus: 2, memory: 4GiB}");
            continue;
        };
        match resource.parse(text).and_then(|amount| resources.insert(resource, amount)) {
            Ok(()) => {}
            Err(why @ InvalidResource::TooManyNames) => return place.reject(errors, || why.to_string()),
            Err(why) => place.report(errors, || why.to_string()),
        }
    }
    Some(resources)
}

/// A node's amounts, with those of the graph's `defaults` for the other resources. Zeros stay, because they override
/// the manifest.
pub(in crate::document) fn with_defaults(own: Option<&Resources>, defaults: Option<&Resources>) -> Option<Resources> {
    Some(defaults.into_iter().chain(own).flat_map(Resources::amounts).collect()).filter(|it: &Resources| !it.is_empty())
}
