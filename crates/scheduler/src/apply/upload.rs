//! `Upload`: stores one part of a graph or a bundle that is too large for one entry.

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::Span;

use super::{Answer, Step};
use crate::command::Refusal;
use crate::index::Timer;
use crate::levels::Rule;
use crate::machine::State;
use crate::state::{Reply, Upload};

/// Maximum number of unfinished uploads.
const MAX_UPLOADS: usize = 16;

/// An upload is dropped this long after its latest part. At feature level 1 the time counts from its first part.
const UPLOAD_TIME: Span = Span::from_secs(60);

impl Step<'_> {
    pub(super) fn upload(&mut self, upload: u64, part: u32, bytes: &Arc<[u8]>) -> Answer {
        let dropped_at = self.elapsed().plus(UPLOAD_TIME);
        let extends = self.state.follows(Rule::UploadExtension);
        let State { core, index, .. } = &mut *self.state;
        if core.uploads.len() >= MAX_UPLOADS && !core.uploads.contains_key(&upload) {
            return Err(Refusal::TooManyUploads);
        }
        let kept = core.uploads.entry(upload).or_insert_with(|| {
            index.timers.at_elapsed(dropped_at, Timer::Upload(upload));
            Upload { parts: BTreeMap::new(), dropped_at }
        });
        kept.parts.insert(part, Arc::clone(bytes));
        if extends {
            index.timers.cancel_elapsed(std::mem::replace(&mut kept.dropped_at, dropped_at), Timer::Upload(upload));
            index.timers.at_elapsed(dropped_at, Timer::Upload(upload));
        }
        Ok(Reply::Done)
    }
}

impl State {
    /// A part of an unfinished upload.
    pub fn uploaded_part(&self, upload: u64, part: u32) -> Option<Arc<[u8]>> {
        self.core.uploads.get(&upload)?.parts.get(&part).cloned()
    }
}
