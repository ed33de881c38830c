//! Lists each rule with the properties that must be violated when it is disabled.

use antfarm_model::EffectClass;

use super::properties::Property;
use super::rules::Rules;
use super::scope::Scope;

/// A model run with one rule disabled.
pub(super) struct Switch {
    /// The name of the disabled rule.
    pub(super) without: &'static str,
    pub(super) rules: Rules,
    pub(super) effects: EffectClass,
    pub(super) scope: Scope,
    /// The properties that must be violated without the rule. If one property restates the rule itself, it comes first.
    pub(super) breaks: &'static [Property],
}

const GUARDED: EffectClass = EffectClass::Guarded;

/// Every rule that can be disabled. Most of them protect the lease's guarantee of no overlap.
pub(super) const SWITCHES: [Switch; 11] = [
    Switch {
        without: "commit before dispatch",
        rules: Rules { commit_before_dispatch: false, ..Rules::ALL },
        effects: GUARDED,
        scope: Scope::TWO_LEADERS,
        breaks: &[Property::CommitBeforeDispatch, Property::OneLiveAttempt],
    },
    Switch {
        without: "one life in a term",
        rules: Rules { one_process_per_term: false, ..Rules::ALL },
        effects: GUARDED,
        scope: Scope::PIPELINE,
        breaks: &[Property::OneLeader, Property::OneLiveAttempt],
    },
    Switch {
        without: "the lease",
        rules: Rules { lease: false, ..Rules::ALL },
        effects: GUARDED,
        scope: Scope::TWO_LEADERS,
        breaks: &[Property::OneLiveAttempt],
    },
    Switch {
        without: "the journal",
        rules: Rules { journal: false, ..Rules::ALL },
        effects: EffectClass::Irrevocable,
        scope: Scope::TWO_LEADERS,
        breaks: &[Property::SingleStart, Property::Irrevocable],
    },
    Switch {
        without: "fencing",
        rules: Rules { fencing: false, ..Rules::ALL },
        effects: GUARDED,
        scope: Scope::TWO_LEADERS,
        breaks: &[Property::Fencing],
    },
    Switch {
        without: "the incarnation of held attempts",
        rules: Rules { incarnation_check: false, ..Rules::ALL },
        effects: GUARDED,
        scope: Scope::TWO_LEADERS,
        breaks: &[Property::OneLiveAttempt],
    },
    Switch {
        without: "a bound on lease grants",
        rules: Rules { bounded_grants: false, ..Rules::ALL },
        effects: GUARDED,
        scope: Scope::TWO_LEADERS,
        breaks: &[Property::OneLiveAttempt],
    },
    Switch {
        without: "withholding work from a forager that is being lost",
        rules: Rules { withholding: false, ..Rules::ALL },
        effects: GUARDED,
        scope: Scope::TWO_LEADERS,
        breaks: &[Property::OneLiveAttempt],
    },
    Switch {
        without: "an allowance for two clocks",
        rules: Rules { drift_allowance: false, ..Rules::ALL },
        effects: GUARDED,
        scope: Scope::TWO_LEADERS,
        breaks: &[Property::OneLiveAttempt],
    },
    Switch {
        without: "denying leases to a silent forager",
        rules: Rules { silence: false, ..Rules::ALL },
        effects: GUARDED,
        scope: Scope::SILENCE,
        breaks: &[Property::OneLiveAttempt],
    },
    Switch {
        without: "the wait for the grace",
        rules: Rules { grace_wait: false, ..Rules::ALL },
        effects: GUARDED,
        scope: Scope::GRACE,
        breaks: &[Property::OneLiveAttempt],
    },
];
