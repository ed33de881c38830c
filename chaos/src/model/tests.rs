//! Checks that every property holds with all rules, and that disabling any rule violates the expected property.

use super::*;
use properties::Property;

fn holds(effects: EffectClass, scope: Scope) {
    match check::exhaust(effects, scope) {
        Ok(run) => print!("{run}"),
        Err(error) => panic!("{error}"),
    }
}

/// Asserts that disabling the rule named `without` violates each property that `SWITCHES` lists for it, and that this
/// list starts with `first`.
fn breaks(without: &str, first: Property) {
    let switch = SWITCHES.iter().find(|switch| switch.without == without).expect("there is such a rule");
    assert_eq!(switch.breaks.first(), Some(&first));
    for property in switch.breaks {
        let counterexample =
            check::shortest(switch.effects, switch.scope, switch.rules, *property).expect("it holds at first");
        let counterexample =
            counterexample.unwrap_or_else(|| panic!("without {without} nothing breaks {}", property.name()));
        println!(
            "without {without}: {} is violated in {} steps\n{counterexample}",
            property.name(),
            counterexample.len()
        );
    }
}

#[test]
fn without_commit_before_dispatch_an_uncommitted_assignment_is_sent() {
    breaks("commit before dispatch", Property::CommitBeforeDispatch);
}

#[test]
fn resuming_a_term_after_a_restart_gives_one_epoch_two_leaders() {
    breaks("one life in a term", Property::OneLeader);
}

#[test]
fn without_leases_attempts_overlap() {
    breaks("the lease", Property::OneLiveAttempt);
}

#[test]
fn without_the_journal_an_attempt_starts_twice() {
    breaks("the journal", Property::SingleStart);
}

#[test]
fn without_fencing_a_forager_starts_an_attempt_from_a_deposed_leader() {
    breaks("fencing", Property::Fencing);
}

#[test]
fn attempts_overlap_if_a_new_incarnation_may_start_its_predecessors_assignments() {
    breaks("the incarnation of held attempts", Property::OneLiveAttempt);
}

#[test]
fn attempts_overlap_if_leases_may_outlast_the_last_quorum_acknowledgement() {
    breaks("a bound on lease grants", Property::OneLiveAttempt);
}

#[test]
fn dispatching_to_a_forager_that_is_being_declared_lost_lets_attempts_overlap() {
    breaks("withholding work from a forager that is being lost", Property::OneLiveAttempt);
}

#[test]
fn without_the_clock_drift_allowance_attempts_overlap() {
    breaks("an allowance for two clocks", Property::OneLiveAttempt);
}

mod long_check {
    use super::*;

    #[test]
    #[ignore = "long: searches the model 14 steps deep"]
    fn attempts_overlap_if_the_leader_does_not_wait_for_the_disconnect_grace() {
        breaks("the wait for the grace", Property::OneLiveAttempt);
    }

    #[test]
    #[ignore = "long: searches the model 13 steps deep"]
    fn granting_leases_to_a_forager_marked_silent_lets_attempts_overlap() {
        breaks("denying leases to a silent forager", Property::OneLiveAttempt);
    }

    #[test]
    #[ignore = "long: visits every state of the model"]
    fn all_properties_hold_when_the_leader_marks_foragers_silent() {
        holds(EffectClass::Guarded, Scope::SILENCE);
    }

    #[test]
    #[ignore = "long: visits every state of the model"]
    fn all_properties_hold_with_a_disconnect_grace() {
        holds(EffectClass::Guarded, Scope::GRACE);
    }

    #[test]
    #[ignore = "long: visits every state of the model"]
    fn all_properties_hold_for_guarded_tools_with_two_leaders() {
        holds(EffectClass::Guarded, Scope::TWO_LEADERS);
    }

    #[test]
    #[ignore = "long: visits every state of the model"]
    fn all_properties_hold_for_guarded_tools_with_pipelined_entries() {
        holds(EffectClass::Guarded, Scope::PIPELINE);
    }

    #[test]
    #[ignore = "long: visits every state of the model"]
    fn all_properties_hold_for_irrevocable_tools_with_two_leaders() {
        holds(EffectClass::Irrevocable, Scope::TWO_LEADERS);
    }

    #[test]
    #[ignore = "long: visits every state of the model"]
    fn all_properties_hold_for_irrevocable_tools_with_pipelined_entries() {
        holds(EffectClass::Irrevocable, Scope::PIPELINE);
    }
}
