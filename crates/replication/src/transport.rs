//! The peer transport: bincode frames over byte streams, with one connection per peer and purpose.
//!
//! ```text
//! connect ── Hello ──▶ accept        magic, protocol version, cluster, member from and to, disk id, purpose
//!         ◀─ Welcome ─               member id, disk id and lineage, or a refusal (see [`hello`])
//!         ── Request(n) ──▶          responses come in request order
//!         ◀─ Response(n) ─
//! ```
//!
//! No openraft type is sent: [`wire`] defines stable message types.

mod append;
mod commit_delay;
mod convert;
mod foreign;
mod frame;
#[cfg(test)]
mod fuzz;
mod gate;
mod health;
mod hello;
mod incoming;
mod inquiry;
mod join;
mod leader_contact;
mod levels;
mod links;
mod network;
mod outbound;
mod peers;
mod ping;
mod probe;
mod server;
mod standby;
mod survey;
mod wire;

pub use foreign::ForeignQueen;
pub(crate) use foreign::check_not_foreign;
pub(crate) use gate::Gate;
pub(crate) use hello::Refusal;
pub(crate) use inquiry::{DescriptionV3, SenderV3, admit, inquire, inquire_as};
pub(crate) use join::{JoinResponse, try_join};
pub(crate) use leader_contact::LeaderContact;
pub(crate) use levels::request_level;
pub(crate) use links::{LinkState, Links};
pub(crate) use network::NetworkFactory;
pub(crate) use peers::{Context, Peers, Refusals};
pub(crate) use ping::ping_members;
pub(crate) use probe::{ProbeResult, is_at, probe};
pub(crate) use server::{Handler, serve};
pub use survey::PeerState;
pub(crate) use survey::survey;
pub(crate) use wire::{ContactV3, DraftQueryV1, FailureReportV1, ProcessStartV1, Purpose, Request, Response, StatusV1};
