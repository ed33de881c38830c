//! Turns what a worker has sent, or its exit, into the report of an attempt, with secrets masked.

use std::sync::Arc;

use antfarm_files::{Filter, select};
use antfarm_model::OutputFormat;
use antfarm_protocol::session::Details;

use super::link::{MAX_LINE_BYTES, Received};
use super::messages::{self, Failure, Reply, Violation};
use crate::attempt::{Ended, Exit, WorkerEnd, excerpt};
use crate::config::OnMasked;
use crate::keeper::server::call::Call;
use crate::keeper::server::supervisor::mask::{Secrets, StreamEnd};
use crate::keeper::server::supervisor::meter::on_thread;
use crate::keeper::server::supervisor::pipes::{Captured, Output};

/// The limit on a worker's error message, which leaves room for the end of the log in the failure's message.
const MAX_ERROR_BYTES: usize = 3 << 10;

/// The limit on a worker's warning. All details of an attempt must fit into 1 KiB of JSON.
const MAX_WARNING_BYTES: usize = 400;

/// The keeper lists at most this many outputs. With more, it kills the worker, and the forager still stores them.
const MAX_CHECKED_OUTPUTS: usize = 100_000;

/// Checks a worker's first line. The error is the attempt's end, unless the worker's exit decides that.
pub(super) fn of_start(received: Received, secrets: &Secrets) -> Result<(), Option<Exit>> {
    let cause = match received {
        Received::Line(line) => match messages::ready(&line) {
            Ok(()) => return Ok(()),
            Err(violation) => describe(&violation, &line, secrets),
        },
        Received::TooLong => format!("the worker's first line is longer than {MAX_LINE_BYTES} bytes"),
        Received::Closed => return Err(None),
    };
    Err(Some(Exit::NotStarted(cause)))
}

/// Returns the report, and whether the worker may take another attempt. Returns `None` if it has closed its pipe.
pub(super) fn of_reply(received: Received, id: u64, call: &Call, secrets: &Secrets) -> Option<(Ended, bool)> {
    let report = |end| Ended::without_output(Exit::Worker(end), None);
    let line = match received {
        Received::Line(line) => line,
        Received::TooLong => return Some((Ended { too_large: true, ..report(WorkerEnd::Result) }, false)),
        Received::Closed => return None,
    };
    let Reply { result, retire, warning } = match messages::reply(&line, id) {
        Ok(reply) => reply,
        Err(violation) => return Some((report(WorkerEnd::Unanswered(describe(&violation, &line, secrets))), false)),
    };
    let (report, is_success) = match result {
        Ok(json) => {
            let mut output = Output::new(call.result_bytes, OutputFormat::Json, secrets);
            output.push(json.as_bytes());
            let Captured { bytes: output, too_large, masked } = output.finish(StreamEnd::Complete);
            let is_refused = masked && (call.on_masked == OnMasked::Fail || !messages::is_json(&output));
            let masked = masked.then_some(call.on_masked);
            (Ended { output, too_large, masked, ..report(WorkerEnd::Result) }, !too_large && !is_refused)
        }
        Err(Failure { message, status, retry }) => {
            (report(WorkerEnd::Error { message: shown(message.as_bytes(), secrets), status, retry }), false)
        }
    };
    let details = warning.filter(|text| !text.is_empty()).map(|text| {
        let text = shown(text.as_bytes(), secrets);
        let line = text[..text.floor_char_boundary(MAX_WARNING_BYTES)].replace(char::is_control, " ");
        Box::new(Details { warning: Some(line), ..Details::default() })
    });
    Some((Ended { details, ..report }, !retire && (is_success || !call.details.kills_on_failure)))
}

/// Whether the forager will find the attempt's outputs. It looks for them only after the worker is free again.
pub(super) async fn has_outputs(call: Arc<Call>) -> bool {
    let Some(dir) = call.details.dir.clone().filter(|_| !call.details.outputs.is_empty()) else { return true };
    on_thread(move || select(&dir, &call.details.outputs, Filter::Everything, MAX_CHECKED_OUTPUTS).is_ok()).await
}

/// The end of an attempt whose worker exited without a reply. `was_killed` means that the worker closed a pipe, and
/// then did not exit by itself.
pub(super) fn of_exit(exit: Exit, was_killed: bool, is_delivered: bool) -> Exit {
    let how = match exit {
        Exit::NotStarted(_) | Exit::Worker(_) | Exit::Unknown | Exit::NoSlot | Exit::Shortage(_) => return exit,
        Exit::Code(_) | Exit::Signal(_) if was_killed => "closed file descriptor 3 or 4".to_owned(),
        Exit::Signal(_) if is_delivered => return exit,
        Exit::Code(code) => format!("exited with status {code}"),
        Exit::Signal(signal) => format!("was ended by signal {signal}"),
    };
    if is_delivered {
        Exit::Worker(WorkerEnd::Unanswered(format!("the worker {how} without a reply")))
    } else {
        Exit::NotStarted(format!("the worker {how} before it was ready for a request"))
    }
}

fn describe(violation: &Violation, line: &[u8], secrets: &Secrets) -> String {
    let (line, cause) = (excerpt(shown(line, secrets).as_bytes()), shown(violation.to_string().as_bytes(), secrets));
    format!("the worker broke the protocol with the line {line:?} ({cause})")
}

/// Masks a text, and then shortens it.
fn shown(text: &[u8], secrets: &Secrets) -> String {
    let mut text = String::from_utf8_lossy(&secrets.mask(text)).into_owned();
    text.truncate(text.floor_char_boundary(MAX_ERROR_BYTES));
    text
}
