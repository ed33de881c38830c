//! A mock forager whose messages the test controls.

use std::collections::VecDeque;

use antfarm_env::{Net, Stream};
use antfarm_model::{Epoch, Incarnation, Name, ProtocolLevel};
use antfarm_protocol::{
    Codec, Extension, ForagerMessage, Frame, Heartbeat, HeartbeatAck, Hello, Load, QueenMessage, Refused, Welcome,
};
use futures_util::{SinkExt as _, StreamExt as _};
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::client::IntoClientRequest as _;
use tokio_tungstenite::tungstenite::http::HeaderValue;

use crate::cluster::{Cluster, WAIT_TIMEOUT, http, tick};

const FRAME_BYTES: usize = 4 << 20;

/// A mock forager's session with one queen.
pub(crate) struct Forager {
    socket: WebSocketStream<Stream>,
    received: VecDeque<QueenMessage>,
    heartbeats_sent: u64,
}

/// The hello of a new forager with one slot and the tool `echo`.
pub(crate) fn hello(name: &str) -> Hello {
    Hello {
        cluster: None,
        name: Name::new(name).expect("a name"),
        process: None,
        former: None,
        incarnation: None,
        epoch_seen: Epoch(0),
        rebooted: false,
        slots: 1,
        class_slots: antfarm_protocol::ClassSlots::default(),
        prefetch: 0,
        tools: vec![Name::new("echo").expect("a name")],
        draining: false,
        running: Vec::new(),
        unstarted: Vec::new(),
        ended: Vec::new(),
    }
}

impl Forager {
    /// Opens a session with the leader after its leadership is confirmed, so that a hello need not be resent.
    pub(crate) async fn connect(cluster: &Cluster) -> Self {
        let leading = async {
            loop {
                let leader = cluster.leader().await;
                let (ack, _) = Self::connect_to(cluster, leader).await.heartbeat().await;
                if ack.epoch.is_some() {
                    return leader;
                }
                tick().await;
            }
        };
        Self::connect_to(cluster, timeout(WAIT_TIMEOUT, leading).await.expect("a queen becomes leader")).await
    }

    /// Opens a session with a queen.
    pub(crate) async fn connect_to(cluster: &Cluster, queen: usize) -> Self {
        Self::connect_at_level(cluster, queen, ProtocolLevel::V1).await
    }

    /// Opens a session at this protocol level. Above level 1, read with [`frame`](Self::frame).
    pub(crate) async fn connect_at_level(cluster: &Cluster, queen: usize, level: ProtocolLevel) -> Self {
        let address = http(queen);
        let stream = Net::new(cluster.network.clone()).connect(&address).await.expect("a queen listens");
        let mut request = format!("ws://{address}/v1/forager").into_client_request().expect("it is valid");
        let subprotocol = HeaderValue::from_static(Codec::Binary.subprotocol());
        request.headers_mut().insert("Sec-WebSocket-Protocol", subprotocol);
        request.headers_mut().insert(antfarm_protocol::headers::LEVEL, level.0.into());
        let (socket, _) = tokio_tungstenite::client_async(request, stream).await.expect("a queen speaks WebSocket");
        Self { socket, received: VecDeque::new(), heartbeats_sent: 0 }
    }

    /// Opens a session, sends `hello` and waits for the registration. Returns the forager and its incarnation.
    pub(crate) async fn registered(cluster: &Cluster, hello: Hello) -> (Self, Incarnation) {
        let mut forager = Self::connect(cluster).await;
        forager.send(hello).await;
        let incarnation = forager.incarnation().await;
        (forager, incarnation)
    }

    pub(crate) async fn send(&mut self, message: impl Into<ForagerMessage>) {
        let frames = Codec::Binary.encode(&[message.into()], FRAME_BYTES).expect("it is small");
        for frame in frames {
            let Frame::Binary(bytes) = frame else { panic!("it is binary") };
            self.socket.send(Message::Binary(bytes.into())).await.expect("the session goes on");
        }
    }

    /// Sends an extension message, which needs a protocol level above 1.
    pub(crate) async fn send_extension(&mut self, extension: &Extension) {
        self.socket.send(Message::text(extension.encode())).await.expect("the session goes on");
    }

    /// Receives the next message from the queen.
    pub(crate) async fn next(&mut self) -> QueenMessage {
        while self.received.is_empty() {
            match timeout(WAIT_TIMEOUT, self.socket.next()).await.expect("the queen sends a message") {
                Some(Ok(Message::Binary(bytes))) => {
                    self.received.extend(Codec::Binary.decode::<QueenMessage>(&bytes, FRAME_BYTES).expect("a frame"));
                }
                other => panic!("no message, but {other:?}"),
            }
        }
        self.received.pop_front().expect("there is one")
    }

    /// Receives the next data frame, which holds either one extension message or ordinary messages.
    pub(crate) async fn frame(&mut self) -> (Option<Extension>, Vec<QueenMessage>) {
        loop {
            match timeout(WAIT_TIMEOUT, self.socket.next()).await.expect("the queen sends something") {
                Some(Ok(Message::Binary(bytes))) => {
                    return (None, Codec::Binary.decode(&bytes, FRAME_BYTES).expect("a frame"));
                }
                Some(Ok(Message::Text(text))) => {
                    return (Extension::decode_at(text.as_bytes(), ProtocolLevel::LATEST), Vec::new());
                }
                Some(Ok(Message::Ping(_))) => {}
                other => panic!("no frame, but {other:?}"),
            }
        }
    }

    /// Waits until the queen closes the session.
    pub(crate) async fn closed(&mut self) {
        let next = timeout(WAIT_TIMEOUT, self.socket.next()).await.expect("the queen closes the session");
        assert!(matches!(next, Some(Ok(Message::Close(_))) | None), "{next:?}");
    }

    /// Skips messages until the closure `extract` returns `Some`, and returns that value.
    pub(crate) async fn receive_until<T>(&mut self, extract: impl Fn(QueenMessage) -> Option<T>) -> T {
        loop {
            if let Some(found) = extract(self.next().await) {
                return found;
            }
        }
    }

    /// Waits until the queen registers or refuses the forager.
    pub(crate) async fn registration_result(&mut self) -> Result<Incarnation, Refused> {
        loop {
            let message = self.next().await;
            if let QueenMessage::Refused(refused) = message {
                return Err(refused);
            }
            if let QueenMessage::Welcome(Welcome { incarnation: Some(incarnation), .. }) = message {
                return Ok(incarnation);
            }
        }
    }

    /// Waits for the registration and returns the incarnation. Panics on a refusal.
    pub(crate) async fn incarnation(&mut self) -> Incarnation {
        match self.registration_result().await {
            Ok(incarnation) => incarnation,
            Err(refused) => panic!("refused: {}", refused.reason),
        }
    }

    /// Waits for a refusal and returns it. Panics on a registration.
    pub(crate) async fn refused(&mut self) -> Refused {
        self.registration_result().await.expect_err("it is not to be registered")
    }

    /// Sends a heartbeat. Returns its acknowledgement and the messages that arrived before it.
    pub(crate) async fn heartbeat(&mut self) -> (HeartbeatAck, Vec<QueenMessage>) {
        self.heartbeats_sent += 1;
        let (sequence, load) = (self.heartbeats_sent, Load { running: 0, load_average_percent: 0 });
        self.send(Heartbeat { epoch_seen: Epoch(0), sequence, load, running_digest: 0 }).await;
        let mut before = Vec::new();
        loop {
            let message = self.next().await;
            if let QueenMessage::HeartbeatAck(ack) = message {
                assert_eq!(ack.sequence, sequence, "each is answered once");
                return (ack, before);
            }
            before.push(message);
        }
    }
}
