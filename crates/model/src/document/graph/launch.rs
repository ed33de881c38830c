//! Reads the fields of a node that become its [`LaunchOptions`].

use super::{Defaults, files, options, secrets};
use crate::document::errors::Errors;
use crate::document::fields::Fields;
use crate::document::place::Place;
use crate::{LaunchOptions, RunOptions, SecretNames};

pub(in crate::document) const FIELDS: &[&str] =
    &["secrets", "keep_on_failure", "read_only_inputs", "attachments", "fresh_workers"];

/// Reads the fields of a node with `run`. Its own value replaces that of `defaults`.
pub(super) fn read(
    node: Place<'_, '_>,
    fields: &Fields<'_, '_>,
    defaults: &Defaults,
    run: RunOptions,
    errors: &mut Errors,
) -> LaunchOptions {
    let own =
        fields.optional("secrets", errors, |place, errors| secrets::read(place, errors).or(Some(SecretNames::NONE)));
    let secrets = own.unwrap_or_else(|| defaults.secrets.clone());
    secrets::refuse_in_args(node, &secrets, errors);
    let keep_on_failure = fields.optional("keep_on_failure", errors, files::patterns).unwrap_or_default();
    let read_only_inputs =
        fields.optional("read_only_inputs", errors, options::boolean).unwrap_or(defaults.read_only_inputs);
    let mut of_workers = |field, default| {
        let own = fields.optional(field, errors, |place, errors| {
            if run.persistent {
                options::boolean(place, errors)
            } else {
                place.reject(errors, || "applies only to a node with persistent: true".to_owned())
            }
        });
        own.unwrap_or(default && run.persistent)
    };
    let attachments = of_workers("attachments", defaults.attachments);
    let fresh_workers = of_workers("fresh_workers", defaults.fresh_workers);
    LaunchOptions { secrets, keep_on_failure, read_only_inputs, attachments, fresh_workers }
}
