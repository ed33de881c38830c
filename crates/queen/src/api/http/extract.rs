//! Extracts the arguments of handlers: the API's state, query strings and JSON bodies.

use std::fmt::Display;

use antfarm_api::requests::{CommonQuery, NoQuery, Page, SearchQuery};
use axum::extract::{FromRequestParts, Query};
use axum::http::Uri;
use axum::http::request::Parts;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::problem::Problem;
use crate::api::Api;

/// Passes a handler the state that it runs with.
impl FromRequestParts<Api> for Api {
    type Rejection = !;

    async fn from_request_parts(_: &mut Parts, api: &Api) -> Result<Self, !> {
        Ok(api.clone())
    }
}

/// Refuses every query parameter except `consistency`.
impl FromRequestParts<Api> for NoQuery {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &Api) -> Result<Self, Problem> {
        query(&without_consistency(&parts.uri)?)
    }
}

/// Extracts a request's query string into `T`, which should have `deny_unknown_fields`.
pub(crate) struct Params<T>(pub(crate) T);

impl<T: DeserializeOwned, S: Sync> FromRequestParts<S> for Params<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        query(&without_consistency(&parts.uri)?).map(Self)
    }
}

/// Validates and removes `consistency`, which every query accepts and `leader.rs` acts on.
fn without_consistency(uri: &Uri) -> Result<Uri, Problem> {
    if !uri.query().is_some_and(|text| text.contains("consistency=")) {
        return Ok(uri.clone());
    }
    query::<CommonQuery>(uri)?;
    without(uri, &["consistency"])
}

/// Parses a query of two parts. `keys` belong to `B`, and all others to `A`.
pub(crate) fn split_query<A: DeserializeOwned, B: DeserializeOwned>(
    uri: &Uri,
    keys: &[&str],
) -> Result<(A, B), Problem> {
    Ok((query(&without(&without_consistency(uri)?, keys)?)?, query(uri)?))
}

/// Parses the query of a list in the archive. The text to search for is empty by default.
pub(crate) fn search_query(uri: &Uri) -> Result<(Page, String), Problem> {
    let page = query(&without(&without_consistency(uri)?, &["search"])?)?;
    Ok((page, query::<SearchQuery>(uri)?.search.unwrap_or_default()))
}

fn without(uri: &Uri, keys: &[&str]) -> Result<Uri, Problem> {
    let pairs = uri.query().unwrap_or_default().split('&');
    let rest: Vec<&str> =
        pairs.filter(|pair| !pair.split_once('=').is_some_and(|(key, _)| keys.contains(&key))).collect();
    format!("/?{}", rest.join("&")).parse().map_err(|error| Problem::bad_request(format!("invalid query: {error}")))
}

fn query<T: DeserializeOwned>(uri: &Uri) -> Result<T, Problem> {
    Query::try_from_uri(uri).map(|Query(query)| query).map_err(|rejection| Problem::bad_request(rejection.body_text()))
}

/// The validated page size, or the default.
pub(crate) fn page_limit(page: &Page) -> Result<usize, Problem> {
    match page.limit.unwrap_or(Page::DEFAULT_LIMIT) {
        limit @ 1..=Page::MAX_LIMIT => Ok(limit),
        limit => Err(Problem::bad_request(format!("limit must be from 1 to {}, not {limit}", Page::MAX_LIMIT))),
    }
}

/// Parses the `state` query parameter, which must name one of `states`.
pub(crate) fn state_filter<T: Copy + Display>(page: &Page, states: &[T]) -> Result<Option<T>, Problem> {
    let Some(wanted) = &page.state else { return Ok(None) };
    let names: Vec<String> = states.iter().map(T::to_string).collect();
    match names.iter().position(|name| name == wanted) {
        Some(position) => Ok(Some(states[position])),
        None => Err(Problem::bad_request(format!("state must be one of {}, not {wanted:?}", names.join(", ")))),
    }
}

/// Parses a JSON object, after any byte order mark. An empty body is treated as `{}`.
pub(crate) fn json<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, Problem> {
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    let body = match body.trim_ascii_start() {
        [] => b"{}",
        [b'{', ..] => body,
        // Reject arrays explicitly, because serde would fill a struct from one by position.
        _ => return Err(Problem::bad_request("the body must be a JSON object")),
    };
    serde_json::from_slice(body).map_err(|error| Problem::bad_request(format!("invalid body: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::http::problem::Kind;

    fn page(query: &str) -> Result<Page, String> {
        let uri = format!("/v1/graphs?{query}").parse().expect("it is an address");
        without_consistency(&uri).and_then(|uri| super::query(&uri)).map_err(|problem| problem.detail)
    }

    #[test]
    fn the_page_limit_defaults_to_100_and_must_be_from_1_to_1000() {
        assert_eq!(page_limit(&page("").expect("fine")), Ok(Page::DEFAULT_LIMIT));
        assert_eq!(page_limit(&page("limit=1000&consistency=stale&after=x").expect("fine")), Ok(1_000));
        for query in ["limit=0", "limit=1001"] {
            assert_eq!(page_limit(&page(query).expect("fine")).map_err(|problem| problem.kind), Err(Kind::BadRequest));
        }
    }

    #[test]
    fn an_unknown_query_parameter_or_consistency_level_is_refused() {
        assert!(page("limits=3").expect_err("unknown").contains("limits"));
        assert!(page("consistency=eventual").is_err());
    }
}
