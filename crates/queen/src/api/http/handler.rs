//! A type-erased request handler, so that axum's services are compiled once instead of once per route.

use std::sync::Arc;

use axum::extract::Request;
use axum::response::Response;
use futures_util::future::BoxFuture;

use crate::api::Api;

/// A handler together with its extractors. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Handler(Arc<dyn Fn(Api, Request) -> ResponseFuture + Send + Sync>);

type ResponseFuture = BoxFuture<'static, Response>;

impl Handler {
    pub(crate) fn new<T>(handler: impl axum::handler::Handler<T, Api, Future = ResponseFuture>) -> Self {
        Self(Arc::new(move |api, request| handler.clone().call(request, api)))
    }

    /// Runs the handler with `api` as its state, which passes it the request's `caller` and `deduplication`.
    pub(crate) fn run(&self, api: Api, request: Request) -> ResponseFuture {
        (self.0)(api, request)
    }
}
