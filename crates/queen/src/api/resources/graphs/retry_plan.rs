//! Builds the views of a retry's plan and of a graph's revisions.

use antfarm_api::requests::RunOptions;
use antfarm_api::view;
use antfarm_api::views::{RetryPlan, RetryStep, Revision};
use antfarm_files::Bundle;
use antfarm_model::{ContentDigest, MAX_BUNDLE_BYTES};
use antfarm_scheduler::{GraphRecord, Refusal, RetryAction, RetryPreview, RetryReason, StoredBundle};

use crate::api::Api;
use crate::api::http::problem::Problem;
use crate::convert::hex;

/// The most entries in each list of a plan, unless the request asks for all.
const MAX_LISTED: usize = 1_000;

pub(super) fn plan_view(
    run: u32,
    preview: RetryPreview,
    changed_files: Vec<String>,
    options: &RunOptions,
) -> RetryPlan {
    let most = if options.whole_plan { usize::MAX } else { MAX_LISTED };
    let RetryPreview { mut steps, removed, irrevocable, approvals, cleaned_up, .. } = preview;
    let total = |is_counted: fn(RetryAction) -> bool| {
        steps.iter().filter(|step| is_counted(step.action)).map(|step| step.count).sum()
    };
    let runs = total(|action| matches!(action, RetryAction::Run(_)));
    let keeps = total(|action| matches!(action, RetryAction::Keep { .. }));
    let from_older_code = total(|action| action == RetryAction::Keep { is_from_older_code: true });
    let more_steps = steps.len().saturating_sub(most) as u64;
    if more_steps > 0 {
        steps.sort_by_key(|step| !matches!(step.action, RetryAction::Run(_)));
    }
    let steps = steps.into_iter().take(most).map(|step| {
        let (action, reason) = match step.action {
            RetryAction::Run(reason) => ("run", Some(reason_name(reason))),
            RetryAction::Keep { is_from_older_code } => ("keep", is_from_older_code.then_some("older_code")),
            RetryAction::Skip => ("skip", None),
        };
        let (action, reason) = (action.to_owned(), reason.map(str::to_owned));
        view!(RetryStep { node: step.node, action, reason, count: step.count, examples: step.examples })
    });
    let first = |names: Vec<String>| names.into_iter().take(most).collect();
    view!(RetryPlan {
        run,
        runs,
        keeps,
        from_older_code,
        steps: steps.collect(),
        more_steps,
        removed: first(removed),
        changed_files: first(changed_files),
        irrevocable: first(irrevocable),
        approvals: first(approvals),
        cleaned_up: first(cleaned_up),
    })
}

const fn reason_name(reason: RetryReason) -> &'static str {
    match reason {
        RetryReason::Unfinished => "unfinished",
        RetryReason::Requested => "requested",
        RetryReason::New => "new",
        RetryReason::Changed => "changed",
        RetryReason::ItemsChanged => "items_changed",
        RetryReason::FilesChanged => "files_changed",
        RetryReason::Downstream => "downstream",
        RetryReason::Outdated => "outdated",
        RetryReason::InChild => "sub_graph",
        RetryReason::AsksAgain => "asks_again",
    }
}

pub(super) fn revision_views(graph: &GraphRecord) -> Vec<Revision> {
    (2..).map_while(|number| revision_view(graph, number)).collect()
}

/// The revision with this number; `None` for the submitted document.
pub(crate) fn revision_view(graph: &GraphRecord, number: u32) -> Option<Revision> {
    let revision = graph.revisions().get(number.checked_sub(2)? as usize)?;
    Some(view!(Revision {
        number,
        run: revision.run,
        at: revision.at.to_string(),
        by: revision.by.to_string(),
        token: revision.token.as_ref().map(ToString::to_string),
        digest: hex(&revision.digest),
    }))
}

impl Api {
    /// The paths at which two bundles differ.
    pub(super) async fn changed_files(&self, bundles: [Option<ContentDigest>; 2]) -> Result<Vec<String>, Problem> {
        if bundles[0] == bundles[1] {
            return Ok(Vec::new());
        }
        let find = |digest| self.shared.replica.read(|state| state.bundle(&digest).cloned()).ok_or(digest);
        let [old, new] = bundles.map(|digest| digest.map(find).transpose().map_err(Refusal::UnknownBundle));
        let stored = [old?, new?];
        let bytes: u64 = stored.iter().flatten().map(StoredBundle::size).sum();
        let _room = self.reserve_for_body(&[], || Ok(2 * bytes)).await?;
        let compare = move || {
            let [old, new] = stored.map(|bundle| Bundle::read(&bundle?.parts().concat(), MAX_BUNDLE_BYTES).ok());
            Bundle::differences(old.as_ref(), new.as_ref()).into_iter().map(ToString::to_string).collect()
        };
        self.run_with_parse_permit(compare).await
    }
}
