//! The timed half of Raft: when to send heartbeats, when to campaign, and when to refuse a candidate.
//!
//! openraft fixes its timeouts at startup and also uses them as deadlines for requests. So its ticks are off, its timeouts
//! are out of reach, and this module takes their place with [measured ones](crate::timing). openraft still compares terms
//! and logs and stores every vote: a mistake here can cost an election, but cannot elect two leaders.

mod timer;
mod voter;

pub(crate) use timer::Timer;
pub(crate) use voter::Voter;
