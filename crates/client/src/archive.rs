//! Requests for the lists in the archive. The requests that read one graph also find an archived one.

use antfarm_api::Operation;
use antfarm_api::requests::Page;
use antfarm_api::views::{GraphList, TokenChangePage};

use crate::address::with_query;
use crate::client::Client;
use crate::error::ClientError;

impl Client {
    /// Lists archived graphs, most recently archived first. `search` selects those whose id contains it. A page can be
    /// short or empty before the list ends.
    pub async fn list_archived_graphs(&self, page: &Page, search: Option<&str>) -> Result<GraphList, ClientError> {
        self.read(searched(Operation::ListArchivedGraphs, page, search)).await.map_err(ClientError::or_unknown_route)
    }

    /// Lists the archived changes that were made with tokens, newest first. `search` selects those whose token, action
    /// or subject contains it. A page can be short or empty before the list ends.
    pub async fn token_changes(&self, page: &Page, search: Option<&str>) -> Result<TokenChangePage, ClientError> {
        self.read(searched(Operation::ListTokenChanges, page, search)).await.map_err(ClientError::or_unknown_route)
    }
}

pub(crate) fn searched(operation: Operation, page: &Page, search: Option<&str>) -> String {
    let Page { after, limit, state } = page.clone();
    let (limit, search) = (limit.map(|limit| limit.to_string()), search.map(str::to_owned));
    with_query(operation.path(), &[("after", after), ("limit", limit), ("state", state), ("search", search)])
}
