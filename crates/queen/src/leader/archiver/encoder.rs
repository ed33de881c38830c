//! Encodes graphs for the archive a few megabytes at a time, however large each of them is.

use std::sync::mpsc;

use antfarm_api::views::Graph;
use antfarm_scheduler::Snapshot;
use antfarm_store::ArchivedGraph;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;

/// How much one step encodes. On a busy queen, a blocking call per graph would wait far longer than it works.
const STEP_BYTES: usize = 4 << 20;

pub(super) enum Piece {
    Bytes(Vec<u8>),
    /// The last `bytes` were this graph.
    End {
        view: Box<Graph>,
        bytes: u64,
    },
}

pub(super) struct Encoder {
    /// A future, because that can pause while it borrows from a snapshot that it owns. It waits for nothing.
    work: BoxFuture<'static, ()>,
    pieces: mpsc::Receiver<Piece>,
}

impl Encoder {
    pub(super) fn new(graphs: impl Iterator<Item = (Graph, ArchivedGraph, Snapshot)> + Send + 'static) -> Self {
        let (sender, pieces) = mpsc::channel();
        let emit = move |piece| sender.send(piece).expect("the encoder owns the receiver");
        let work = Box::pin(async move {
            let mut in_step = 0;
            for (view, header, excerpt) in graphs {
                let mut bytes = 0;
                for piece in header.pieces(excerpt.records()) {
                    (bytes, in_step) = (bytes + piece.len() as u64, in_step + piece.len());
                    emit(Piece::Bytes(piece));
                    if in_step >= STEP_BYTES {
                        in_step = 0;
                        tokio::task::yield_now().await;
                    }
                }
                emit(Piece::End { view: Box::new(view), bytes });
            }
        });
        Self { work, pieces }
    }

    /// Does one step, which blocks. Also returns the encoder, unless it has finished.
    pub(super) fn advance(mut self) -> (Vec<Piece>, Option<Self>) {
        let has_more = self.work.as_mut().now_or_never().is_none();
        (self.pieces.try_iter().collect(), has_more.then_some(self))
    }
}
