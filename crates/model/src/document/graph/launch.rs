//! Reads the fields of a node that become its [`LaunchOptions`].

use super::{Defaults, secrets};
use crate::document::Tree;
use crate::document::errors::Errors;
use crate::document::fields::Fields;
use crate::document::place::Place;
use crate::document::written::for_each_node;
use crate::{LaunchOptions, SecretNames};

pub(super) const FIELDS: &[&str] = &["secrets"];

/// Reads the fields of a node with `run`. Its own value replaces that of `defaults`.
pub(super) fn read(
    node: Place<'_, '_>,
    fields: &Fields<'_, '_>,
    defaults: &Defaults,
    errors: &mut Errors,
) -> LaunchOptions {
    let own =
        fields.optional("secrets", errors, |place, errors| secrets::read(place, errors).or(Some(SecretNames::NONE)));
    let secrets = own.unwrap_or_else(|| defaults.secrets.clone());
    secrets::refuse_in_args(node, &secrets, errors);
    LaunchOptions { secrets }
}

/// One of the fields, if a graph's `defaults` or nodes have any, at any depth.
pub(in crate::document) fn written_in(graph: &Tree<'_>) -> Option<&'static str> {
    let find = |map: &Tree<'_>| FIELDS.iter().copied().find(|field| map.field(field).is_some());
    let in_defaults = |graph: &Tree<'_>| graph.field("defaults").and_then(find);
    let mut found = in_defaults(graph);
    for_each_node(graph, None, &mut |node| {
        found = found.or_else(|| find(node.tree)).or_else(|| node.tree.field("graph").and_then(in_defaults));
    });
    found
}
