//! Assembles OpenAPI operations from derived schemas and parameters.

use serde_json::{Value, json};
use utoipa::openapi::{RefOr, Schema};
use utoipa::{IntoParams, PartialSchema, ToSchema};

use super::JSON;
use crate::requests::{CommonQuery, Page};
use crate::{Access, Operation, RequestKey};

/// The named schemas that operations refer to.
#[derive(Default)]
pub(super) struct Components(Vec<(String, RefOr<Schema>)>);

impl Components {
    /// Registers the schema of `T` and of the types that it contains, and returns a `$ref` to it.
    pub(super) fn add<T: ToSchema>(&mut self) -> Value {
        self.0.push((T::name().into_owned(), T::schema()));
        T::schemas(&mut self.0);
        json!({"$ref": format!("#/components/schemas/{}", T::name())})
    }

    pub(super) fn finish(self) -> Value {
        self.0.into_iter().map(|(name, schema)| (name, json!(schema))).collect()
    }
}

/// Builds the OpenAPI object of one operation.
pub(super) struct Builder<'a> {
    pub(super) components: &'a mut Components,
    parameters: Vec<Value>,
    object: Value,
}

impl<'a> Builder<'a> {
    pub(super) fn new(operation: Operation, components: &'a mut Components) -> Self {
        let parameters = operation.path().split(['{', '}']).skip(1).step_by(2).map(|name| {
            let is_number = matches!(name, "fence" | "number")
                || matches!(operation, Operation::RemoveMember | Operation::MoveMember);
            let schema = if is_number { u64::schema() } else { String::schema() };
            json!({"name": name, "in": "path", "required": true, "schema": schema})
        });
        let mut object = json!({
            "operationId": format!("{operation:?}"),
            "summary": operation.summary(),
            "responses": {"default": {"$ref": "#/components/responses/Problem"}},
        });
        if let Access::Token(role) = operation.access() {
            object["security"] = json!([{"token": [role.as_str()]}]);
            object["responses"]["401"] = json!({"$ref": "#/components/responses/Unauthorized"});
            object["responses"]["403"] = json!({"$ref": "#/components/responses/Forbidden"});
        }
        let key = operation.takes_request_key().then(|| {
            let description = "From feature level 3, requests with the same key take effect at most once.";
            let schema = json!({"type": "string", "minLength": 1, "maxLength": RequestKey::MAX_BYTES});
            json!({"name": "Idempotency-Key", "in": "header", "description": description, "schema": schema})
        });
        Self { components, parameters: parameters.chain(key).collect(), object }
    }

    pub(super) fn query<T: IntoParams>(&mut self) -> &mut Self {
        self.parameters.extend(T::into_params(|| None).into_iter().map(|parameter| json!(parameter)));
        self
    }

    /// Adds the parameters of a submission by hand, because their names depend on the graph.
    pub(super) fn submit_query(&mut self) -> &mut Self {
        let name = json!({"type": "string", "pattern": "^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$"});
        let id = json!({"name": "id", "in": "query", "description": "Replaces the document's id.", "schema": name});
        self.parameters.push(id);
        self.param_query().parameters.push(json!({
            "name": "Antfarm-Wait", "in": "header", "schema": String::schema(), "example": "200ms",
            "description": "Delays the response until the graph finishes, for this long and at most 200ms.",
        }));
        self
    }

    pub(super) fn param_query(&mut self) -> &mut Self {
        self.parameters.push(json!({
            "name": "param.NAME", "in": "query", "schema": String::schema(),
            "description": "Sets the graph's parameter NAME. The value takes the type of its default.",
        }));
        self
    }

    pub(super) fn index_header(&mut self, name: &str, description: &str) -> &mut Self {
        self.parameters
            .push(json!({"name": name, "in": "header", "description": description, "schema": u64::schema()}));
        self
    }

    /// Adds the paging parameters, with a `state` filter of type `T`.
    pub(super) fn page_by_state<T: PartialSchema>(&mut self) -> &mut Self {
        for parameter in &mut self.query::<Page>().parameters {
            if parameter["name"] == "state" {
                parameter["schema"] = json!(T::schema());
            } else if parameter["name"] == "limit" {
                parameter["schema"] = json!({"type": "integer", "minimum": 1, "maximum": Page::MAX_LIMIT, "default": Page::DEFAULT_LIMIT});
            }
        }
        self.query::<CommonQuery>()
    }

    /// Adds the paging parameters without a `state` filter.
    pub(super) fn page(&mut self) -> &mut Self {
        self.page_by_state::<String>().parameters.retain(|parameter| parameter["name"] != "state");
        self
    }

    /// Declares a JSON body, which is optional if `T` has no required field.
    pub(super) fn body<T: ToSchema>(&mut self) -> &mut Self {
        let schema = self.components.add::<T>();
        self.body_as(JSON, &schema).object["requestBody"]["required"] =
            json!(T::schema())["required"].is_array().into();
        self
    }

    pub(super) fn optional_body(&mut self) -> &mut Self {
        self.object["requestBody"]["required"] = false.into();
        self
    }

    pub(super) fn body_as(&mut self, media_type: &str, schema: &Value) -> &mut Self {
        self.object["requestBody"]["required"] = true.into();
        self.object["requestBody"]["content"][media_type] = json!({"schema": schema});
        self
    }

    pub(super) fn json<T: ToSchema>(&mut self) -> &mut Self {
        let schema = self.components.add::<T>();
        self.content(JSON, &schema)
    }

    pub(super) fn content(&mut self, media_type: &str, schema: &Value) -> &mut Self {
        self.object["responses"]["200"] =
            json!({"description": "Success.", "content": {media_type: {"schema": schema}}});
        self
    }

    /// Adds a 201 response with the same body as 200. Status 200 then means that the request was a duplicate.
    pub(super) fn or_created(&mut self) -> &mut Self {
        let responses = &mut self.object["responses"];
        responses["201"] = responses["200"].clone();
        responses["200"]["description"] = "Already done; nothing changed.".into();
        self
    }

    /// Call after [`Self::or_created`] if status 200 can also mean that the resource was replaced.
    pub(super) fn replaces(&mut self) -> &mut Self {
        self.object["responses"]["200"]["description"] = "Replaced, or unchanged.".into();
        self
    }

    pub(super) fn empty(&mut self, status: &str, description: &str) -> &mut Self {
        self.object["responses"][status] = json!({"description": description});
        self
    }

    pub(super) fn finish(mut self) -> Value {
        self.object["parameters"] = self.parameters.into();
        self.object
    }
}
