//! The arguments that `node decide` and `cluster decide` share.

use antfarm_client::api::Verdict;
use antfarm_client::api::requests::DecideRequest;
use antfarm_client::views::JsonText;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use serde_json::Value;

use crate::exit::Stop;

#[derive(Debug, clap::Args)]
pub(super) struct Decision {
    /// The decision
    #[arg(value_parser = verdicts())]
    pub(super) verdict: Verdict,
    /// With `succeed`: the result, as JSON
    #[arg(long, value_name = "JSON")]
    result: Option<String>,
    /// With `retry`: assume that the attempt is no longer running, even without proof
    #[arg(long)]
    pub(super) assume_ended: bool,
    /// Who decided
    #[arg(long = "as", value_name = "NAME", env = "USER", default_value = "somebody")]
    by: String,
    /// Reason for the decision
    #[arg(long, value_name = "TEXT", default_value = "")]
    why: String,
}

fn verdicts() -> impl TypedValueParser<Value = Verdict> {
    let words = [
        PossibleValue::new("retry").help("Run the node again"),
        PossibleValue::new("succeed").help("Mark it succeeded: the attempt took effect"),
        PossibleValue::new("fail").help("Mark it failed: the attempt did not take effect, and will not"),
    ];
    PossibleValuesParser::new(words).map(|word| Verdict::from_name(&word))
}

impl Decision {
    /// Checks that the options fit the verdict, and returns the value of `--result`.
    pub(super) fn checked_result(&self) -> anyhow::Result<Option<JsonText>> {
        if self.result.is_some() && self.verdict != Verdict::Succeed {
            return Err(Stop::usage("--result is only allowed with `succeed`"));
        }
        if self.assume_ended && self.verdict != Verdict::Retry {
            return Err(Stop::usage("--assume-ended is only allowed with `retry`"));
        }
        let result = self.result.as_deref().map(serde_json::from_str).transpose();
        result.map_err(|why| Stop::usage(format!("--result is not valid JSON: {why}")))
    }

    /// The request body that decides the attempt with this fence.
    pub(super) fn request(&self, fence: u64, result: Option<JsonText>) -> anyhow::Result<Value> {
        let Self { verdict, assume_ended, .. } = *self;
        let request =
            DecideRequest { verdict, fence, assume_ended, result, by: self.by.clone(), why: self.why.clone() };
        serde_json::to_value(request).map_err(|why| Stop::usage(format!("--result is not valid JSON: {why}")))
    }
}
