//! Raft's timers: when to send heartbeats, when to campaign, and when to refuse a candidate.
//!
//! openraft fixes its timeouts at startup and also uses them as request deadlines. Its timers are therefore disabled
//! and its timeouts very long, and this module uses [measured timeouts](crate::timing) instead. openraft still compares
//! terms and logs and stores every vote: a mistake here can cost an election, but cannot elect two leaders.

mod timer;
mod voter;

pub(crate) use timer::Timer;
pub(crate) use voter::Voter;
