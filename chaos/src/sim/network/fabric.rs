//! The state of the simulated network: all links and connections, and the faults that can be applied to them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};
use std::time::Duration;

use antfarm_env::Stream;
use bytes::Bytes;
use tokio::io::ReadBuf;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::Host;
use super::link::{Filter, Impairment, Link, Shape};
use super::pipe::{Next, Pipe};
use super::stream::End;
use crate::random::Random;
use crate::sim::clock::millis;

/// The interval between connection attempts while the peer is unreachable.
pub(super) const SYN_INTERVAL: Duration = Duration::from_millis(200);

/// The percentage of connections with blocked data that are reset when their link heals, as if they had timed out.
const RESET_PERCENT: u64 = 30;

/// The number of recent connections whose first bytes are kept for the replay fault.
const RECENT_CONNECTIONS: usize = 16;
const KEPT_BYTES: usize = 4 << 10;

/// All links and connections. Clones share the network.
#[derive(Clone)]
pub(in crate::sim) struct Fabric(Arc<Mutex<State>>);

struct State {
    began: Instant,
    random: Random,
    links: BTreeMap<(Host, Host), Link>,
    /// Machines without power.
    powered_off: BTreeSet<Host>,
    /// How long a name lookup takes on the hosts with a slow name server.
    lookup_delays: BTreeMap<Host, Duration>,
    listeners: BTreeMap<String, mpsc::Sender<(Stream, String)>>,
    pipes: BTreeMap<u64, Pipe>,
    next: u64,
    /// The pipe id, destination address and first bytes of each recent connection.
    recent: VecDeque<(u64, String, Vec<u8>)>,
    counts: Counts,
}

/// Traffic totals.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::sim) struct Counts {
    pub(in crate::sim) connections: u64,
    pub(in crate::sim) bytes: u64,
    /// A hash of the time, pipe and size of every read, for checking determinism.
    pub(in crate::sim) digest: u64,
}

impl Fabric {
    pub(in crate::sim) fn new(random: Random) -> Self {
        Self(Arc::new(Mutex::new(State {
            began: Instant::now(),
            random,
            links: BTreeMap::new(),
            powered_off: BTreeSet::new(),
            lookup_delays: BTreeMap::new(),
            listeners: BTreeMap::new(),
            pipes: BTreeMap::new(),
            next: 0,
            recent: VecDeque::new(),
            counts: Counts::default(),
        })))
    }

    pub(in crate::sim) fn counts(&self) -> Counts {
        self.state().counts
    }

    // Fault injection.

    /// Blocks traffic from `from` to `to` until `heal` has been called as often as `cut`.
    pub(in crate::sim) fn cut(&self, from: Host, to: Host) {
        self.state().cut(from, to);
    }

    /// Undoes one call of `cut` for the same direction.
    pub(in crate::sim) fn heal(&self, from: Host, to: Host) {
        self.state().heal(from, to);
    }

    pub(in crate::sim) fn add_filter(&self, from: Host, to: Host, filter: Filter) {
        self.state().link(from, to).filters.push(filter);
    }

    pub(in crate::sim) fn delay_lookups(&self, host: Host, delay: Duration) {
        self.state().lookup_delays.insert(host, delay);
    }

    pub(super) fn lookup_delay(&self, host: Host) -> Option<Duration> {
        self.state().lookup_delays.get(&host).copied().filter(|delay| !delay.is_zero())
    }

    /// Removes the filters of all links, none of which may be cut.
    pub(in crate::sim) fn remove_filters(&self) {
        let mut state = self.state();
        let filtered = state.links.iter_mut().filter_map(|(ends, link)| link.filters.drain(..).next().map(|_| *ends));
        for (from, to) in filtered.collect::<Vec<_>>() {
            state.heal(from, to);
        }
    }

    /// The number of chunks and connection attempts from `from` to `to` that were blocked by a cut.
    pub(in crate::sim) fn blocked(&self, from: Host, to: Host) -> u64 {
        self.state().link(from, to).blocked
    }

    /// Sets the added delay and loss for traffic from `from` to `to`.
    pub(in crate::sim) fn set_impairment(&self, from: Host, to: Host, impairment: Impairment) {
        self.state().link(from, to).impairment = impairment;
    }

    /// Without a limit on its bandwidth, a link sends what it has queued at once.
    pub(in crate::sim) fn set_shape(&self, from: Host, to: Host, shape: Shape) {
        let mut state = self.state();
        if state.link(from, to).reshape(shape) {
            let latest = Instant::now() + state.transit(from, to, 0);
            state.pipes.values_mut().filter(|it| it.from == from && it.to == to).for_each(|it| it.deliver_by(latest));
        }
    }

    /// The number of bytes sent from `from` to `to` while the link was not cut.
    pub(in crate::sim) fn sent(&self, from: Host, to: Host) -> u64 {
        self.state().link(from, to).sent_bytes
    }

    /// The number of chunks sent from `from` to `to` while the link had added delay or loss.
    pub(in crate::sim) fn disturbed(&self, from: Host, to: Host) -> u64 {
        self.state().link(from, to).disturbed
    }

    /// Resets every connection between two hosts, and returns how many there were.
    pub(in crate::sim) fn break_all(&self, one: Host, other: Host) -> usize {
        let mut state = self.state();
        let between = |pipe: &Pipe| (pipe.from, pipe.to) == (one, other) || (pipe.from, pipe.to) == (other, one);
        let ids: Vec<u64> = state.pipes.iter().filter(|(_, pipe)| between(pipe)).map(|(id, _)| *id).collect();
        for id in &ids {
            state.reset(*id);
        }
        ids.len() / 2
    }

    /// Makes the host's existing connections stop delivering without an error, as when a firewall drops their state.
    /// New connections work.
    pub(in crate::sim) fn drop_silently(&self, host: Host) {
        for pipe in self.state().pipes.values_mut().filter(|pipe| pipe.from == host || pipe.to == host) {
            pipe.send(Bytes::new(), None);
        }
    }

    /// Marks a host as powered off. Its peers are not notified that their connections are gone.
    pub(in crate::sim) fn power_off(&self, host: Host) {
        let mut state = self.state();
        state.powered_off.insert(host);
        for pipe in state.pipes.values_mut().filter(|pipe| pipe.from == host || pipe.to == host) {
            pipe.silent = true;
        }
    }

    /// Marks a host as powered on. The host has lost its connection state, so a connection is reset if the peer is
    /// still retransmitting unacknowledged data.
    pub(in crate::sim) fn power_on(&self, host: Host) {
        let mut state = self.state();
        state.powered_off.remove(&host);
        let sent_to = |pipe: &Pipe| pipe.to == host && pipe.silent && pipe.has_unacknowledged_data();
        let ids: Vec<u64> = state.pipes.iter().filter(|(_, pipe)| sent_to(pipe)).map(|(id, _)| *id).collect();
        for id in ids {
            state.reset(id);
        }
    }

    /// The destination and first bytes of a random recent connection.
    pub(in crate::sim) fn recent_connection(&self) -> Option<(String, Vec<u8>)> {
        let mut state = self.state();
        let number = state.recent.len();
        let place = state.random.pick(number)?;
        state.recent.get(place).map(|(_, address, bytes)| (address.clone(), bytes.clone()))
    }

    // Socket operations.

    /// Whether a connection can be opened. The handshake needs both directions.
    pub(super) fn reaches(&self, from: Host, to: Host, address: &str) -> bool {
        let mut state = self.state();
        let open = |state: &mut State, from, to| {
            let link = state.link(from, to);
            link.blocked += u64::from(link.drops(address, 0));
            !link.drops(address, 0)
        };
        open(&mut state, from, to) && open(&mut state, to, from) && !state.powered_off.contains(&to)
    }

    pub(super) fn round_trip(&self, from: Host, to: Host) -> Duration {
        let mut state = self.state();
        state.transit(from, to, 0) + state.transit(to, from, 0)
    }

    pub(super) fn listen(&self, address: &str, sender: mpsc::Sender<(Stream, String)>) {
        self.state().listeners.insert(address.to_owned(), sender);
    }

    pub(super) fn connect(&self, from: Host, to: Host, address: &str) -> io::Result<End> {
        let refused = || io::Error::from(io::ErrorKind::ConnectionRefused);
        let mut state = self.state();
        let listener = state.listeners.get(address).cloned().ok_or_else(refused)?;
        let (there, back) = (state.next, state.next + 1);
        state.next += 2;
        state.pipes.insert(there, Pipe::new(from, to, address, back));
        state.pipes.insert(back, Pipe::new(to, from, address, there));
        state.counts.connections += 1;
        state.remember(there, address);
        drop(state);
        let near = End::new(self.clone(), back, there);
        let far = End::new(self.clone(), there, back);
        listener.try_send((Box::new(far), from.address(0))).map_err(|_| refused())?;
        Ok(near)
    }

    pub(super) fn read(&self, id: u64, waker: &Waker, buffer: &mut ReadBuf<'_>) -> io::Result<Next> {
        let mut state = self.state();
        let Some(pipe) = state.pipes.get_mut(&id) else { return Ok(Next::End) };
        let next = pipe.read(Instant::now(), |bytes| {
            let some = bytes.len().min(buffer.remaining());
            buffer.put_slice(&bytes[..some]);
            some
        })?;
        match next {
            Next::Bytes(taken) => state.note(id, taken),
            Next::End => {}
            Next::At(_) | Next::Nothing => pipe.reader = Some(waker.clone()),
        }
        Ok(next)
    }

    pub(super) fn write(&self, id: u64, waker: &Waker, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let mut state = self.state();
        let Some(pipe) = state.pipes.get_mut(&id) else {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        };
        let (from, to) = (pipe.from, pipe.to);
        if pipe.reset {
            return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
        }
        if pipe.reader_gone || pipe.silent {
            let silent = pipe.silent;
            let nothing_comes_back = state.powered_off.contains(&to) || state.link(to, from).cuts > 0;
            if nothing_comes_back || state.link(from, to).cuts > 0 {
                if let Some(pipe) = state.pipes.get_mut(&id) {
                    pipe.has_discarded_data = true;
                }
                return Poll::Ready(Ok(bytes.len())); // the peer is gone, and no reset can reach the writer
            }
            if silent {
                state.reset(id);
            }
            return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
        }
        let room = pipe.room(bytes.len());
        if room == 0 && !bytes.is_empty() {
            pipe.wait_for_room(waker);
            return Poll::Pending;
        }
        let room = room.min(state.link(from, to).max_chunk_bytes());
        state.send(id, Bytes::copy_from_slice(&bytes[..room]));
        Poll::Ready(Ok(room))
    }

    /// Closes the writing end, and sends end-of-stream to the reader.
    pub(super) fn end(&self, id: u64) {
        let mut state = self.state();
        let Some(pipe) = state.pipes.get_mut(&id) else { return };
        if !std::mem::replace(&mut pipe.writer_gone, true) && !pipe.silent && !pipe.reader_gone {
            state.send(id, Bytes::new());
        }
        state.forget(id);
    }

    /// Closes the reading end, and discards undelivered data.
    pub(super) fn leave(&self, id: u64) {
        let mut state = self.state();
        let Some(pipe) = state.pipes.get_mut(&id) else { return };
        pipe.reader_gone = true;
        pipe.has_discarded_data |= pipe.silent && !pipe.chunks.is_empty();
        pipe.chunks.clear();
        pipe.wake_writer();
        state.forget(id);
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn link(&mut self, from: Host, to: Host) -> &mut Link {
        self.links.entry((from, to)).or_default()
    }

    fn transit(&mut self, from: Host, to: Host, bytes: usize) -> Duration {
        let Self { links, random, .. } = self;
        links.entry((from, to)).or_default().transit(bytes as u64, random)
    }

    fn send(&mut self, id: u64, bytes: Bytes) {
        let Some(pipe) = self.pipes.get(&id) else { return };
        let (from, to, last_at) = (pipe.from, pipe.to, pipe.last_at);
        let waits = pipe.chunks.back().is_some_and(|chunk| chunk.at.is_none());
        let link = self.links.entry((from, to)).or_default();
        let at = if waits || link.drops(&pipe.server, bytes.len()) {
            link.blocked += 1;
            None
        } else {
            Some((Instant::now() + self.transit(from, to, bytes.len())).max(last_at.unwrap_or_else(Instant::now)))
        };
        if let Some((.., first_bytes)) = self.recent.iter_mut().find(|(pipe, ..)| *pipe == id)
            && first_bytes.len() < KEPT_BYTES
        {
            first_bytes.extend_from_slice(&bytes);
        }
        if let Some(pipe) = self.pipes.get_mut(&id) {
            pipe.send(bytes, at);
        }
    }

    fn cut(&mut self, from: Host, to: Host) {
        let now = Instant::now();
        let mut blocked = 0;
        for pipe in self.pipes.values_mut().filter(|pipe| pipe.from == from && pipe.to == to) {
            for chunk in pipe.chunks.iter_mut().filter(|chunk| chunk.at.is_some_and(|at| at > now)) {
                chunk.at = None;
                blocked += 1;
            }
        }
        let link = self.link(from, to);
        link.cuts += 1;
        link.blocked += blocked;
    }

    fn heal(&mut self, from: Host, to: Host) {
        let link = self.link(from, to);
        link.cuts = link.cuts.saturating_sub(1);
        if link.cuts > 0 {
            return;
        }
        let on_it = self.pipes.iter().filter(|(_, pipe)| pipe.from == from && pipe.to == to);
        let hung = on_it.filter(|(_, pipe)| pipe.chunks.iter().any(|chunk| chunk.at.is_none()));
        for id in hung.map(|(id, _)| *id).collect::<Vec<_>>() {
            if self.random.percent(RESET_PERCENT) {
                self.reset(id);
                continue;
            }
            let mut at = Instant::now() + self.transit(from, to, 0);
            let Some(pipe) = self.pipes.get_mut(&id) else { continue };
            at = at.max(pipe.last_at.unwrap_or(at));
            pipe.last_at = Some(at);
            pipe.chunks.iter_mut().for_each(|chunk| chunk.at = chunk.at.or(Some(at)));
            pipe.wake_reader();
        }
    }

    /// Resets both directions of the connection to which the pipe `id` belongs.
    fn reset(&mut self, id: u64) {
        let twin = self.pipes.get(&id).map(|pipe| pipe.twin);
        for id in [Some(id), twin].into_iter().flatten() {
            if let Some(pipe) = self.pipes.get_mut(&id) {
                pipe.reset = true;
                pipe.wake_reader();
                pipe.wake_writer();
            }
        }
    }

    /// Removes a pipe if both of its ends are closed.
    fn forget(&mut self, id: u64) {
        if self.pipes.get(&id).is_some_and(|pipe| pipe.reader_gone && pipe.writer_gone) {
            self.pipes.remove(&id);
        }
    }

    fn note(&mut self, pipe: u64, bytes: usize) {
        let at = millis(self.began.elapsed());
        self.counts.bytes += bytes as u64;
        for value in [at, pipe, bytes as u64] {
            self.counts.digest = Random::new(self.counts.digest ^ value).next();
        }
    }

    fn remember(&mut self, pipe: u64, address: &str) {
        if self.recent.len() >= RECENT_CONNECTIONS {
            self.recent.pop_front();
        }
        self.recent.push_back((pipe, address.to_owned(), Vec::new()));
    }
}
