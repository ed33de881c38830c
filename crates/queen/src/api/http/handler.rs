//! A type-erased request handler, so that axum's services are compiled once instead of once per route.

use std::sync::Arc;

use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use futures_util::FutureExt as _;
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

    /// Wraps the handler in a middleware. Unlike an axum layer, this does not clone the inner layers for each request.
    pub(crate) fn within<F>(self, middleware: impl Fn(Api, Request, Self) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output: IntoResponse> + Send + 'static,
    {
        Self(Arc::new(move |api, request| {
            Box::pin(middleware(api, request, self.clone()).map(IntoResponse::into_response))
        }))
    }

    /// Runs the handler with `api` as its state, which passes it the request's `caller` and `deduplication`.
    pub(crate) fn run(&self, api: Api, request: Request) -> ResponseFuture {
        (self.0)(api, request)
    }
}
