//! A scripted queen, and helpers that the tests share.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::{Env, Listener, Net, Stream, SystemEnvironment, TcpNetwork};
use antfarm_forager::{
    Forager, ForagerConfig, ForagerHandle, ForagerOptions, Host, KeeperCommand, ProcessMark, QueenAddress, StartError,
    Status, ToolProgram,
};
use antfarm_model::{
    CostClass, EffectClass, Epoch, Fence, GraphNo, Incarnation, MemberId, Name, NodeNo, ProtocolLevel,
};
use antfarm_protocol::headers::LEVEL;
use antfarm_protocol::{
    Assign, AttemptRef, Cancel, CancelReason, Codec, Confirmed, Extension, ForagerMessage, Frame, Heartbeat,
    HeartbeatAck, Hello, JsonText, Outcome, QueenMessage, Recall, TaskResult, Welcome, Work,
};
use antfarm_storage::{Disk, StorageError, SystemDisk};
use futures_util::{FutureExt, SinkExt, StreamExt};
use tempfile::TempDir;
use tokio::runtime::{Builder, Runtime};
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::handshake::server::{Request, Response};
use tokio_tungstenite::tungstenite::http::HeaderValue;
use tokio_tungstenite::{WebSocketStream, accept_hdr_async};

const FRAME_BYTES: usize = 4 << 20;

/// The timeout for any wait in a test.
pub(crate) const TIMEOUT: Duration = Duration::from_mins(1);

/// The temporary directory of a test's foragers.
pub(crate) struct Fixture {
    dir: TempDir,
}

/// A scripted queen that listens for foragers.
pub(crate) struct Queen {
    id: MemberId,
    listener: Box<dyn Listener>,
    /// Extra headers for the response to each WebSocket handshake.
    pub(crate) headers: Vec<(&'static str, &'static str)>,
}

/// A session with a forager.
pub(crate) struct Session {
    id: MemberId,
    socket: WebSocketStream<Stream>,
    received: VecDeque<ForagerMessage>,
    extensions: VecDeque<Extension>,
    level: ProtocolLevel,
}

impl Fixture {
    pub(crate) fn new() -> Self {
        Self { dir: tempfile::tempdir_in(antfarm_testkit::temp_root()).expect("a temporary directory") }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Kills the keeper of the test's forager.
    pub(crate) async fn kill_keeper(&self) {
        let keeper = self.keeper();
        antfarm_testkit::kill(keeper);
        wait_for_exit(keeper.cast_unsigned()).await;
    }

    /// The pid of the keeper of the test's forager.
    pub(crate) fn keeper(&self) -> i32 {
        antfarm_testkit::keeper_of(&self.path("data")).expect("there is a keeper")
    }

    pub(crate) fn has_keeper(&self) -> bool {
        antfarm_testkit::keeper_of(&self.path("data")).is_some()
    }

    /// A configuration with two slots and a short `kill_grace`.
    pub(crate) fn config(&self, queens: &[&Queen]) -> ForagerConfig {
        let queens = queens.iter().map(|queen| queen.address()).collect();
        let mut config = ForagerConfig::new(name("f"), queens, self.path("data"));
        config.slots = 2;
        config.kill_grace = "100ms".parse().expect("a length of time");
        config
    }

    /// Like `config`, with a tool `t`: a shell script that gets the test's directory as `$1`.
    pub(crate) fn config_with(&self, queens: &[&Queen], script: &str) -> ForagerConfig {
        std::fs::write(self.path("t"), script).expect("the temporary directory is writable");
        let command = ["/bin/sh".to_owned(), self.text("t"), self.text("")].to_vec();
        let mut config = self.config(queens);
        config.tools.insert(name("t"), ToolProgram { command });
        config
    }

    fn text(&self, name: &str) -> String {
        self.path(name).display().to_string()
    }

    /// The events in the ledger that `append` wrote.
    pub(crate) fn ledger(&self) -> Vec<String> {
        let text = std::fs::read_to_string(self.path("ledger")).unwrap_or_default();
        text.lines().filter_map(|line| Some(line.split('"').nth(3)?.to_owned())).collect()
    }

    pub(crate) fn append(&self, fence: u64, ms: u64) -> Assign {
        let args = format!("{{\"path\": \"{}\", \"ms\": {ms}}}", self.text("ledger"));
        assign(fence, "append", &args)
    }
}

pub(crate) async fn start(config: ForagerConfig) -> ForagerHandle {
    start_on(Arc::new(SystemDisk), config).await
}

/// The real machine, with the `antfarm` binary as the keeper. The keeper exits with the test process.
pub(crate) fn host() -> Host {
    let exit_with = ProcessMark::of(std::process::id());
    let keeper = KeeperCommand { program: antfarm_testkit::binary().to_owned(), exit_with };
    Host::this(keeper).expect("it has booted")
}

/// Starts a forager whose journal and epoch are on this disk.
pub(crate) async fn start_on(disk: Arc<dyn Disk>, config: ForagerConfig) -> ForagerHandle {
    start_at(host(), disk, config).await
}

pub(crate) async fn start_at(host: Host, disk: Arc<dyn Disk>, config: ForagerConfig) -> ForagerHandle {
    start_with_options(host, disk, (config, ForagerOptions::default())).await
}

pub(crate) async fn start_with_options(
    host: Host,
    disk: Arc<dyn Disk>,
    config: (ForagerConfig, ForagerOptions),
) -> ForagerHandle {
    start_in(Env::new(SystemEnvironment::current()), host, disk, config).await
}

pub(crate) async fn start_in(
    env: Env,
    host: Host,
    disk: Arc<dyn Disk>,
    config: (ForagerConfig, ForagerOptions),
) -> ForagerHandle {
    let started = async {
        loop {
            let (disk, net) = (Arc::clone(&disk), Net::new(TcpNetwork));
            match Forager::start_with_options(env.clone(), disk, net, host.clone(), config.clone()).await {
                // Retry, because a child that another test has just forked shares this process's locks until it calls
                // `exec`.
                Err(StartError::Storage(StorageError::Locked { .. })) => tokio::task::yield_now().await,
                started => return started.expect("it starts"),
            }
        }
    };
    timeout(TIMEOUT, started).await.expect("nobody uses its data folder")
}

/// Creates a separate tokio runtime that simulates a forager process. Shutting it down drops its tasks without a
/// graceful stop.
pub(crate) fn simulated_process() -> Runtime {
    Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("a runtime")
}

/// Ends a simulated process as SIGKILL would.
pub(crate) async fn kill(process: Runtime) {
    let killed = tokio::task::spawn_blocking(|| process.shutdown_timeout(TIMEOUT));
    killed.await.expect("a runtime shuts down");
}

/// Waits until the forager's status satisfies the predicate `is`.
pub(crate) async fn wait_for_status(forager: &ForagerHandle, is: impl FnMut(&Status) -> bool) {
    let mut watch = forager.watch();
    let waited = timeout(TIMEOUT, watch.wait_for(is)).await;
    waited.unwrap_or_else(|_| panic!("timed out waiting for the status: {:?}", forager.status())).expect("it runs");
}

/// Waits until a file has a whole line, and reads it as a process id.
pub(crate) async fn pid_in(path: &Path) -> u32 {
    let read = async {
        loop {
            let text = std::fs::read_to_string(path).unwrap_or_default();
            if let Some(pid) = text.strip_suffix('\n').and_then(|line| line.parse().ok()) {
                return pid;
            }
            tokio::task::yield_now().await;
        }
    };
    timeout(TIMEOUT, read).await.expect("the program has written its process id")
}

/// Waits until a process has exited.
pub(crate) async fn wait_for_exit(pid: u32) {
    let gone = async {
        while is_alive(pid) {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    timeout(TIMEOUT, gone).await.expect("it ends");
}

/// Whether a process is running. A zombie is not.
pub(crate) fn is_alive(pid: u32) -> bool {
    antfarm_testkit::is_alive(pid.cast_signed())
}

pub(crate) fn name(text: &str) -> Name {
    Name::new(text).expect("a name")
}

pub(crate) fn attempt(fence: u64) -> AttemptRef {
    AttemptRef { graph: GraphNo(1), node: NodeNo(2), index: 0, fence: Fence(fence) }
}

/// An assignment in epoch 3. The tools `append` and `t` are guarded, and the others pure.
pub(crate) fn assign(fence: u64, tool: &str, args: &str) -> Assign {
    let effects = if ["append", "t"].contains(&tool) { EffectClass::Guarded } else { EffectClass::Pure };
    let work = Work {
        graph_id: name("g"),
        node_id: name("n"),
        array: false,
        tool: name(tool),
        effects,
        class: CostClass::Io,
        args: JsonText::new(args).expect("JSON"),
        timeout_ms: 60_000,
    };
    Assign {
        epoch: Epoch(3),
        incarnation: Incarnation(3),
        attempt: attempt(fence),
        attempt_number: 1,
        deadline_ms: None,
        work: Arc::new(work),
    }
}

pub(crate) fn cancel(fence: u64) -> Cancel {
    Cancel { epoch: Epoch(3), incarnation: Incarnation(3), attempt: attempt(fence), reason: CancelReason::GraphStopped }
}

pub(crate) fn recall(fences: &[u64]) -> Recall {
    Recall {
        epoch: Epoch(3),
        incarnation: Incarnation(3),
        attempts: fences.iter().map(|fence| attempt(*fence)).collect(),
    }
}

pub(crate) fn confirmed(epoch: u64, fences: &[u64]) -> Confirmed {
    Confirmed { epoch: Epoch(epoch), attempts: fences.iter().map(|fence| attempt(*fence)).collect() }
}

pub(crate) fn succeeded(fence: u64, result: &str) -> ForagerMessage {
    let result = JsonText::new(result).expect("JSON");
    TaskResult { attempt: attempt(fence), outcome: Outcome::Succeeded { result } }.into()
}

pub(crate) fn interrupted(fence: u64) -> ForagerMessage {
    TaskResult { attempt: attempt(fence), outcome: Outcome::Interrupted }.into()
}

impl Queen {
    pub(crate) async fn new(id: u64) -> Self {
        let listener = Net::new(TcpNetwork).listen("127.0.0.1:0").await.expect("loopback has a free port");
        Self { id: MemberId(id), listener, headers: Vec::new() }
    }

    pub(crate) fn address(&self) -> QueenAddress {
        self.listener.local_address().parse().expect("an address")
    }

    /// Waits for the next forager to connect, skipping parallel connection attempts that the forager has abandoned.
    pub(crate) async fn session(&mut self) -> Session {
        loop {
            let Some(mut session) = self.handshake().await else { continue };
            match session.next().now_or_never() {
                Some(None) => continue,
                Some(Some(message)) => session.received.push_front(message),
                None => {}
            }
            return session;
        }
    }

    /// Waits for a session that begins with a hello, and takes that. A forager may have abandoned a connection whose end
    /// has not arrived yet.
    pub(crate) async fn greeted(&mut self) -> Session {
        loop {
            let mut session = self.session().await;
            if matches!(session.next().await, Some(ForagerMessage::Hello(_))) {
                return session;
            }
        }
    }

    /// Accepts a connection and does not answer it.
    pub(crate) async fn accept(&mut self) -> antfarm_env::Stream {
        timeout(TIMEOUT, self.listener.accept()).await.expect("a forager connects").expect("it listens").0
    }

    async fn handshake(&mut self) -> Option<Session> {
        let stream = self.accept().await;
        let subprotocol = |request: &Request, mut response: Response| {
            let offered = request.headers().get("Sec-WebSocket-Protocol").and_then(|value| value.to_str().ok());
            assert_eq!(offered.and_then(Codec::choose), Some(Codec::Binary));
            assert_eq!(request.uri().path(), "/v1/forager");
            let chosen = HeaderValue::from_static(Codec::Binary.subprotocol());
            response.headers_mut().insert("Sec-WebSocket-Protocol", chosen);
            for (header, value) in &self.headers {
                response.headers_mut().insert(*header, HeaderValue::from_static(value));
            }
            Ok(response)
        };
        let socket = timeout(TIMEOUT, accept_hdr_async(stream, subprotocol)).await.expect("the handshake succeeds");
        let level = self.headers.iter().find(|(header, _)| *header == LEVEL).map(|(_, level)| *level);
        let level = ProtocolLevel::LATEST.negotiate(level);
        Some(Session {
            id: self.id,
            level,
            socket: socket.ok()?,
            received: VecDeque::new(),
            extensions: VecDeque::new(),
        })
    }

    /// Whether a live connection is waiting to be accepted.
    pub(crate) async fn has_pending_connection(&mut self) -> bool {
        while let Some(Ok((mut stream, _))) = self.listener.accept().now_or_never() {
            // A connection that the forager has abandoned reaches end of file at once.
            if timeout(Duration::from_millis(500), tokio::io::copy(&mut stream, &mut tokio::io::sink())).await.is_err()
            {
                return true;
            }
        }
        false
    }

    /// Accepts a forager, acts as its leader in `epoch`, and grants it a one-minute lease. Returns the session and the
    /// forager's hello.
    pub(crate) async fn lead(&mut self, epoch: u64) -> (Session, Hello) {
        let mut session = self.greeted().await;
        let hello = session.lead(epoch, Some(60_000)).await;
        (session, hello)
    }
}

impl Session {
    /// The welcome that this queen sends as a follower.
    pub(crate) fn welcome(&self) -> Welcome {
        Welcome {
            member: self.id,
            epoch: None,
            leading: false,
            leader: None,
            members: Vec::new(),
            incarnation: None,
            lease_ms: None,
            heartbeat_ms: 50,
        }
    }

    /// Announces leadership, registers the forager, and returns its hello. An unregistered forager gets the epoch as
    /// its incarnation number.
    pub(crate) async fn lead(&mut self, epoch: u64, lease_ms: Option<u64>) -> Hello {
        let leading = Welcome { epoch: Some(Epoch(epoch)), leading: true, ..self.welcome() };
        self.send([leading.clone()]).await;
        let hello = self.hello().await;
        let incarnation = hello.incarnation.or(Some(Incarnation(epoch)));
        self.send([Welcome { incarnation, lease_ms, ..leading }]).await;
        hello
    }

    pub(crate) async fn send(&mut self, messages: impl IntoIterator<Item = impl Into<QueenMessage>>) {
        let messages: Vec<QueenMessage> = messages.into_iter().map(Into::into).collect();
        for frame in Codec::Binary.encode(&messages, FRAME_BYTES).expect("it is small") {
            let Frame::Binary(bytes) = frame else { panic!("it is binary") };
            self.send_bytes(bytes).await;
        }
    }

    pub(crate) async fn send_bytes(&mut self, bytes: Vec<u8>) {
        // The forager may have closed the session.
        let _ = self.socket.send(Message::Binary(bytes.into())).await;
    }

    /// The next message, including heartbeats. Returns `None` when the session ends.
    pub(crate) async fn next(&mut self) -> Option<ForagerMessage> {
        while self.received.is_empty() {
            self.read_frame().await?;
        }
        self.received.pop_front()
    }

    /// Returns `None` when the session ends.
    async fn read_frame(&mut self) -> Option<()> {
        match timeout(TIMEOUT, self.socket.next()).await.expect("the forager sends a message") {
            Some(Ok(Message::Binary(bytes))) => {
                self.received.extend(Codec::Binary.decode::<ForagerMessage>(&bytes, FRAME_BYTES).expect("a frame"));
            }
            Some(Ok(Message::Text(text))) => {
                self.extensions.push_back(Extension::decode_at(text.as_bytes(), self.level).expect("an extension"));
            }
            Some(Ok(Message::Close(_)) | Err(_)) | None => return None,
            Some(Ok(other)) => panic!("unexpected frame: {other:?}"),
        }
        Some(())
    }

    pub(crate) async fn send_extension(&mut self, extension: Extension) {
        self.socket.send(Message::text(extension.encode())).await.expect("the session stays open");
    }

    /// Waits for an extension that `select` accepts, and drops the earlier ones.
    pub(crate) async fn extension<T>(&mut self, mut select: impl FnMut(Extension) -> Option<T>) -> T {
        let found = async {
            loop {
                match self.extensions.pop_front().map(&mut select) {
                    Some(Some(selected)) => return selected,
                    Some(None) => {}
                    None => self.read_frame().await.expect("the session stays open"),
                }
            }
        };
        timeout(TIMEOUT, found).await.expect("the forager sends the extension")
    }

    /// Whether an extension that has arrived, and that no call has taken or dropped, satisfies `is`.
    pub(crate) fn has_extension(&self, is: impl Fn(&Extension) -> bool) -> bool {
        self.extensions.iter().any(is)
    }

    /// The next message that is not a heartbeat.
    pub(crate) async fn receive(&mut self) -> ForagerMessage {
        loop {
            match self.next().await.expect("the session stays open") {
                ForagerMessage::Heartbeat(_) => {}
                message => return message,
            }
        }
    }

    /// Like `receive`, but answers every heartbeat with a lease in epoch 3.
    pub(crate) async fn receive_granting(&mut self, lease_ms: u64) -> ForagerMessage {
        loop {
            match self.next().await.expect("the session stays open") {
                ForagerMessage::Heartbeat(Heartbeat { sequence, .. }) => {
                    let (epoch, incarnation) = (Some(Epoch(3)), Some(Incarnation(3)));
                    self.send([HeartbeatAck { epoch, incarnation, sequence, lease_ms: Some(lease_ms) }]).await;
                }
                message => return message,
            }
        }
    }

    pub(crate) async fn hello(&mut self) -> Hello {
        match self.receive().await {
            ForagerMessage::Hello(hello) => hello,
            other => panic!("not a hello: {other:?}"),
        }
    }

    /// Asserts that the next two messages are heartbeats, so the forager has nothing else to send.
    pub(crate) async fn expect_silence(&mut self) {
        for _ in 0..2 {
            let message = self.next().await.expect("the session stays open");
            assert!(matches!(message, ForagerMessage::Heartbeat(_)), "{message:?}");
        }
    }

    /// Waits until the session has ended.
    pub(crate) async fn wait_closed(&mut self) {
        while self.next().await.is_some() {}
    }
}
