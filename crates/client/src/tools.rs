//! Lists, declares and deletes tools.

use antfarm_api::Operation;
use antfarm_api::requests::Page;

use crate::address::path;
use crate::client::{Client, paged};
use crate::error::ClientError;
use crate::views::{ToolDefinition, ToolDefinitionPage};

impl Client {
    /// Lists tools by name, with all fields of each manifest.
    pub async fn tool_definitions(&self, page: &Page) -> Result<ToolDefinitionPage, ClientError> {
        self.read(paged(page, Operation::ListTools.path())).await
    }

    /// Returns all fields of a tool's manifest.
    pub async fn tool_definition(&self, name: &str) -> Result<ToolDefinition, ClientError> {
        self.read(path(Operation::ShowTool, &[name])).await
    }

    /// Declares a tool, or replaces all fields of its manifest. Limits that `tool` lacks are removed.
    pub async fn define_tool(&self, tool: &ToolDefinition) -> Result<ToolDefinition, ClientError> {
        self.put(path(Operation::PutTool, &[&tool.manifest.name]), tool).await
    }

    /// Deletes a tool's manifest.
    pub async fn delete_tool(&self, name: &str) -> Result<(), ClientError> {
        self.delete(path(Operation::DeleteTool, &[name])).await
    }
}
