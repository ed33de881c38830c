//! Maintains a stub forager's session with one queen, and reconnects whenever the session ends.

use std::rc::Rc;
use std::time::Duration;

use futures_util::{SinkExt as _, StreamExt as _};
use serde_json::Value;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval, sleep};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::client::IntoClientRequest as _;
use tokio_tungstenite::tungstenite::http::HeaderValue;

use super::pool::Phase;
use super::stub::{SessionState, Stub};

/// The queens' default heartbeat interval.
const HEARTBEAT: Duration = Duration::from_secs(1);

/// The wait between connection attempts.
const RECONNECT_DELAY: Duration = Duration::from_millis(100);

/// Connects to one queen, and reconnects after every disconnection until the test is over.
pub(super) async fn keep_connected(stub: Rc<Stub>, address: String, mut phases: watch::Receiver<Phase>) {
    while *phases.borrow_and_update() != Phase::Exit {
        if let Some(socket) = connect(&address).await {
            let _ = exchange_messages(&stub, socket, &mut phases).await; // reconnect however the session ended
        }
        sleep(RECONNECT_DELAY).await;
    }
}

async fn connect(address: &str) -> Option<WebSocketStream<TcpStream>> {
    let stream = TcpStream::connect(address).await.ok()?;
    let mut request = format!("ws://{address}/v1/forager").into_client_request().ok()?;
    request.headers_mut().insert("Sec-WebSocket-Protocol", HeaderValue::from_static("antfarm.v1.json"));
    Some(tokio_tungstenite::client_async(request, stream).await.ok()?.0)
}

/// Exchanges messages until the session ends. Returns `None` if the connection closes or fails.
async fn exchange_messages(
    stub: &Stub,
    mut socket: WebSocketStream<TcpStream>,
    phases: &mut watch::Receiver<Phase>,
) -> Option<()> {
    let mut session = SessionState::default();
    if *phases.borrow() == Phase::Finish {
        stub.finish(&session); // the phase changed to `Finish` while this session was down
    }
    let mut beat = interval(HEARTBEAT);
    beat.set_missed_tick_behavior(MissedTickBehavior::Delay);
    send_frame(&mut socket, vec![stub.hello()]).await?;
    loop {
        let replies = tokio::select! {
            message = socket.next() => match message?.ok()? {
                Message::Text(text) => stub.handle_frame(&mut session, &parse(&text)?),
                Message::Close(_) => return None,
                Message::Binary(_) | Message::Ping(_) | Message::Pong(_) | Message::Frame(_) => Vec::new(),
            },
            _ = beat.tick() => vec![stub.heartbeat(&mut session)],
            changed = phases.changed() => {
                changed.ok()?;
                match *phases.borrow_and_update() {
                    Phase::Exit => return None,
                    Phase::Finish => stub.finish(&session),
                    Phase::Hold => Vec::new(),
                }
            }
        };
        send_frame(&mut socket, replies).await?;
    }
}

/// Parses a text frame, which holds one message or a list of messages.
fn parse(text: &str) -> Option<Vec<Value>> {
    let frame: Value = serde_json::from_str(text).ok()?;
    Some(if let Value::Array(messages) = frame { messages } else { vec![frame] })
}

async fn send_frame(socket: &mut WebSocketStream<TcpStream>, messages: Vec<Value>) -> Option<()> {
    if messages.is_empty() {
        return Some(());
    }
    socket.send(Message::text(Value::Array(messages).to_string())).await.ok()
}
