//! `Request`: lets each request of a client take effect at most once.

use antfarm_planted::{Bug, planted};

use super::{Answer, Step};
use crate::command::{Refusal, RequestCommand};
use crate::state::{Reply, Request, RequestAnswer};

/// The active [`RequestCommand::Guard`]: its request, and how many more commands of the entry it covers.
pub(super) struct Guarded {
    request: Result<Request, Refusal>,
    commands: u8,
}

impl Step<'_> {
    pub(super) fn request(&mut self, command: &RequestCommand) -> Answer {
        match command {
            RequestCommand::Guard { request, commands } => {
                let request = match self.has_started(request) {
                    Ok(false) => Ok(*request),
                    Ok(true) => Err(Refusal::RequestRepeated),
                    Err(refusal) => Err(refusal),
                };
                self.guarded = (*commands > 0).then(|| Guarded { request: request.clone(), commands: *commands });
                request?;
            }
            RequestCommand::Start(request) => {
                if !self.has_started(request)? {
                    self.remember_request(
                        *request,
                        RequestAnswer::Started(self.state.epoch(self.state.applied().term)),
                    );
                } else if !self.state.core.requests.is_last_started(request.id) {
                    return Err(Refusal::RequestExpired);
                }
            }
            RequestCommand::Finish { request, error } => {
                self.has_started(request)?;
                let answer = error.clone().map_or(RequestAnswer::Succeeded(Reply::Done), RequestAnswer::Failed);
                self.remember_request(*request, answer);
            }
        }
        Ok(Reply::Done)
    }

    /// Applies one command, unless it belongs to a client request that was refused, for example as a duplicate.
    pub(super) fn at_most_once(&mut self, apply: impl FnOnce(&mut Self) -> Answer) -> Answer {
        let Some(Guarded { request, commands }) = self.guarded.take() else { return apply(self) };
        let answer = request.clone().and_then(|_| apply(self));
        if commands > 1 {
            self.guarded = Some(Guarded { request, commands: commands - 1 });
        } else if let (Ok(request), Ok(reply)) = (request, &answer)
            && !planted(Bug::RequestsNotRemembered)
        {
            self.remember_request(request, RequestAnswer::Succeeded(reply.clone()));
        }
        answer
    }

    /// Whether the request has already started. Fails if it has finished, has expired, or is new and cannot be
    /// recorded.
    fn has_started(&self, request: &Request) -> Result<bool, Refusal> {
        match self.state.request(request)? {
            // Refuse a position from the future, which this cluster cannot have issued. Otherwise, evicting its record
            // would later raise `Requests::floor` so high that valid requests are refused.
            None if request.id.position > self.state.request_position() => Err(Refusal::RequestExpired),
            None if self.state.core.requests.has_room_for(request.id) => Ok(false),
            None => Err(Refusal::TooManyRequestKeys(Request::MAX_KEYED)),
            Some(RequestAnswer::Started(_)) => Ok(true),
            Some(RequestAnswer::Succeeded(_) | RequestAnswer::Failed(_)) => Err(Refusal::RequestRepeated),
        }
    }

    fn remember_request(&mut self, request: Request, answer: RequestAnswer) {
        let now = self.elapsed();
        self.state.core.requests.remember(request, answer, now);
    }
}
