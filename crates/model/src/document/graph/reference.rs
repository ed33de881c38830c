//! Resolves the node and instance names in `after` and `$ref` to node numbers.

use std::sync::Arc;

use crate::document::errors::Errors;
use crate::document::place::Place;
use crate::document::quote::quote;
use crate::{Dependency, InstanceName, NodeNo, pointer};

use super::declared::{Declarations, Size};

/// Resolves the names that one node uses.
#[derive(Clone, Copy)]
pub(super) struct Resolver<'c, 't, 'p> {
    pub(super) declared: &'c Declarations<'t, 'p>,
    /// The node that contains the names being resolved.
    pub(super) of: NodeNo,
}

impl Resolver<'_, '_, '_> {
    /// Resolves a `$ref` of the form `NODE` or `NODE[INDEX]`, optionally followed by `#` and a JSON pointer.
    pub(super) fn reference(
        self,
        place: Place<'_, '_>,
        text: &str,
        errors: &mut Errors,
    ) -> Option<(Dependency, Option<Arc<str>>)> {
        let (name, pointer) = text.split_once('#').unwrap_or((text, ""));
        let dependency = self.dependency(place, name, errors);
        if let Err(why) = pointer::check(pointer) {
            return place.reject(errors, || format!("{}: {why}", quote(text)));
        }
        Some((dependency?, (!pointer.is_empty()).then(|| pointer.into())))
    }

    /// Resolves a dependency of the form `NODE` or `NODE[INDEX]`.
    pub(super) fn dependency(self, place: Place<'_, '_>, text: &str, errors: &mut Errors) -> Option<Dependency> {
        // Most texts are exactly the name of a declared node, and need no parsing.
        let (node, index) = match self.declared.find(text) {
            Some(node) => (node, None),
            None => self.parse(place, text, errors)?,
        };
        if node == self.of {
            return place
                .reject(errors, || format!("{} is the node itself, which cannot wait for itself", quote(text)));
        }
        match (index, self.declared.nodes[node.0 as usize].size) {
            (Some(_), Size::Plain) => {
                place.reject(errors, || format!("{} is not an instance: the node is not an array", quote(text)))
            }
            (Some(index), Size::Dynamic) => place.reject(errors, || {
                let name = text.split('[').next().unwrap_or_default();
                format!("{} may not exist, because the node has for_each; refer to {name}#/{index}", quote(text))
            }),
            (Some(index), Size::Array(count)) if index >= count => place.reject(errors, || {
                format!("{} is not an instance: the array's last index is {}", quote(text), count - 1)
            }),
            _ => Some(Dependency { node, index }),
        }
    }

    fn parse(self, place: Place<'_, '_>, text: &str, errors: &mut Errors) -> Option<(NodeNo, Option<u32>)> {
        let InstanceName { node: name, index } = match text.parse::<InstanceName>() {
            Ok(name) => name,
            Err(why) => return place.reject(errors, || format!("{} is not a valid node name: {why}", quote(text))),
        };
        let name = name.as_str();
        let Some(node) = self.declared.find(name) else {
            let message = || format!("no node is named {}{}", quote(name), self.declared.suggestion(name));
            return place.reject(errors, message);
        };
        Some((node, index))
    }
}
