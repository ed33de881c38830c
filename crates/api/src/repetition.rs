//! Classifies operations by whether they take an idempotency key, and whether they are safe to resend without one.

use http::Method;

use crate::Operation;
use crate::requests::DrillRequest;

impl Operation {
    /// Finds the operation for a method and a path, ignoring any query string.
    pub fn of(method: &Method, target: &str) -> Option<Self> {
        let path = target.split_once('?').map_or(target, |(path, _)| path);
        Self::ALL.iter().copied().find(|operation| {
            let (mut pattern, mut segments) = (operation.path().split('/'), path.split('/'));
            let matches =
                |expected: &str| segments.next().is_some_and(|it| expected.starts_with('{') || it == expected);
            operation.method() == method && pattern.all(matches) && segments.next().is_none()
        })
    }

    /// Whether the cluster deduplicates this operation by its [`RequestKey`](crate::RequestKey).
    ///
    /// True for every write, with these exceptions. Injecting and healing drill faults affect only one queen, must work
    /// without a quorum, and are deduplicated by their fault number. Storing and keeping a bundle or a dataset must
    /// postpone its expiry each time, and are deduplicated by its digest. A scrub, a test notification and the check
    /// of a backup change no state. Nothing undoes the acceptance of a cluster, or the release of the files of the graphs
    /// that a request names.
    pub fn takes_request_key(self) -> bool {
        self.method() != Method::GET
            && !matches!(
                self,
                Self::InjectFault
                    | Self::HealFault
                    | Self::Scrub
                    | Self::TestNotifications
                    | Self::AcceptCluster
                    | Self::CheckBackupFiles
                    | Self::ReleaseFiles
                    | Self::PutBundle
                    | Self::KeepBundle
                    | Self::PutDataset
                    | Self::PutDatasetBlock
            )
    }

    /// Whether a duplicate of this request changes no data, even if it arrives after later requests. Below feature
    /// level 3, clients and queens resend only such requests.
    #[expect(clippy::wildcard_enum_match_arm, reason = "a new change is unsafe to repeat until it is listed")]
    pub fn is_safe_to_repeat(self, body: &[u8]) -> bool {
        match self {
            // These operations are deduplicated by a graph id, an attempt's fence, a token's hash or a drill id.
            Self::SubmitGraph | Self::SubmitBatch | Self::DecideNode | Self::CreateToken | Self::EndDrill
            // These operations are irreversible, so a delayed duplicate cannot overwrite a later change.
            | Self::PutMember | Self::RemoveMember | Self::RevokeForager | Self::UpgradeCluster
            // A late duplicate of a transfer can move leadership again. It is resent all the same, because a successful
            // transfer often closes the connection before the response is sent.
            | Self::TransferLeadership => true,
            Self::PutDrill => serde_json::from_slice(body).is_ok_and(|renewal: DrillRequest| renewal.plan.is_none()),
            _ => !self.takes_request_key(),
        }
    }

    /// Whether this request may be sent with a new key once its key has expired. A transfer may not, because the
    /// cluster expires its key so that it cannot undo a later transfer.
    pub fn may_renew_request_key(self, body: &[u8]) -> bool {
        self != Self::TransferLeadership && self.is_safe_to_repeat(body)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_operation_is_found_by_its_method_and_path() {
        for &operation in Operation::ALL {
            let target = operation.path().replace(['{', '}'], "") + "?query=a/b";
            assert_eq!(Operation::of(&operation.method(), &target), Some(operation));
        }
        assert_eq!(Operation::of(&Method::POST, "/v1/graphs/g/cancel/more"), None);
        assert_eq!(Operation::of(&Method::PUT, "/v1/graphs"), None);
    }

    #[test]
    fn bundles_are_resent_without_a_key_but_changes_to_the_store_are_not() {
        for operation in [Operation::PutBundle, Operation::KeepBundle] {
            assert!(!operation.takes_request_key() && operation.is_safe_to_repeat(b""), "{operation:?}");
        }
        for operation in [Operation::AdoptStore, Operation::PruneStore] {
            assert!(operation.takes_request_key() && !operation.is_safe_to_repeat(b""), "{operation:?}");
        }
    }

    #[test]
    fn triggering_a_schedule_retrying_a_graph_and_updating_a_tool_are_not_safe_to_repeat() {
        // This request has no effect while run 2 is in progress, but a duplicate that arrives after run 2 has ended
        // would start run 3.
        assert!(!Operation::RetryGraph.is_safe_to_repeat(br#"{"run": 2}"#));
        for operation in [Operation::TriggerSchedule, Operation::RetryGraph, Operation::PutTool] {
            assert!(!operation.is_safe_to_repeat(b"{}") && !operation.is_safe_to_repeat(b""), "{operation:?}");
        }
    }
}
