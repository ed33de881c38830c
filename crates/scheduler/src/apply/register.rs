//! `Register`: gives a forager process an incarnation. To take over a live incarnation, the process must have that
//! incarnation's journal.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use antfarm_model::{ForagerNo, Incarnation, SecretNames, ToolNo};

use super::{Answer, Step};
use crate::command::{Event, Refusal, Registration};
use crate::state::{Ending, Forager, ForagerState, Penalties, Reply};

impl Step<'_> {
    pub(super) fn register(&mut self, registration: &Registration) -> Answer {
        if self.state.is_forager_revoked(registration.name.as_str()) {
            return Err(Refusal::ForagerRevoked(registration.name.clone()));
        }
        let incarnation = Incarnation(self.fence().0);
        let known = self.state.index.foragers.get(&registration.name).copied();
        let forager = match known {
            Some(forager) => {
                let record = self.forager(forager)?;
                if record.is_process(registration.process) && !record.lost {
                    return Ok(Reply::Registered { forager, incarnation: record.incarnation }); // a resent registration
                }
                let survived = record.is_process(registration.process);
                self.take_over(forager, incarnation, registration)?;
                if survived {
                    self.refund_losses(forager, &registration.known);
                }
                forager
            }
            None => self.add_forager(incarnation, registration),
        };
        let tools: BTreeSet<ToolNo> = registration.tools.iter().map(|tool| self.tool_no(tool)).collect();
        let registered_at = self.elapsed();
        let before = self.forager(forager).map(Forager::state);
        self.change_forager(forager, |record| {
            record.process = registration.process;
            record.registered_at = registered_at;
            record.incarnation = incarnation;
            record.slots = registration.slots;
            record.class_slots = registration.class_slots;
            record.prefetch = registration.prefetch;
            record.poison_limit = registration.poison_limit;
            record.suspect = false;
            record.lost = false;
            (record.protocol, record.labels, record.prefetch_tools, record.absence) = (None, None, None, None);
            (record.capacity, record.secrets) = (None, SecretNames::NONE);
            record.change_files(|files| files.marker = None);
            for attempt in record.open.iter_mut().flat_map(BTreeMap::values_mut) {
                attempt.incarnation = incarnation;
            }
        });
        self.state.index.offers.touch(forager);
        self.cancel_removal(forager);
        self.clear_quarantines(forager);
        self.set_tools(forager, tools);
        let state = self.forager(forager).map_or(ForagerState::Ready, Forager::state);
        if before == Ok(state) {
            self.emit(Event::Forager { forager, state });
        }
        Ok(Reply::Registered { forager, incarnation })
    }

    fn add_forager(&mut self, incarnation: Incarnation, registration: &Registration) -> ForagerNo {
        let registered_at = self.elapsed();
        let core = &mut self.state.core;
        let no = core.next_forager;
        core.next_forager =
            ForagerNo(no.0.checked_add(1).expect("there are fewer foragers than log entries of a year"));
        let name = registration.name.clone();
        self.state.index.foragers.insert(name.clone(), no);
        Arc::make_mut(&mut self.state.index.forager_names).insert(no, name.clone());
        let record = Forager {
            no,
            name,
            incarnation,
            registered_at,
            process: registration.process,
            slots: 0,
            class_slots: registration.class_slots,
            prefetch: 0,
            tools: Arc::default(),
            poison_limit: registration.poison_limit,
            draining: false,
            suspect: false,
            lost: false,
            forget_at: None,
            standing: Penalties::default(),
            open: <[BTreeMap<_, _>; 3]>::default(),
        };
        core.foragers.insert(no, Arc::new(record.into()));
        no
    }

    /// Lets a new process take over a registered forager name and its open attempts, if the process has the current
    /// incarnation's journal. After a reboot, attempts missing from the journal are closed as interrupted.
    ///
    /// Without the journal, the name is refused until the lease has expired, even if no attempts are open. Otherwise
    /// two processes could take the name from each other forever.
    fn take_over(
        &mut self,
        forager: ForagerNo,
        incarnation: Incarnation,
        registration: &Registration,
    ) -> Result<(), Refusal> {
        let record = self.forager(forager)?;
        let two_in_one_entry = record.incarnation == incarnation;
        if two_in_one_entry || !record.may_be_followed_by(registration.process, registration.former) {
            return Err(Refusal::NameHeld(registration.name.clone()));
        }
        if registration.rebooted {
            let open: Vec<_> = record.attempts().map(|(id, _)| *id).collect();
            let known: BTreeSet<_> = registration.known.iter().collect();
            for id in open.into_iter().filter(|id| !known.contains(id)) {
                self.close_with_unknown_outcome(id, forager, Ending::Interrupted);
            }
        }
        Ok(())
    }
}
