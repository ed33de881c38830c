//! Encodes and decodes a queen's messages.

use std::sync::Arc;

use antfarm_model::{CostClass, EffectClass, Name, ProtocolLevel};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::announced::Announced;
use super::arguments::LargeArguments;
use super::latest::Latest;
use super::lists::{self, Record};
use super::{Carrier, Format, FrameError, Frames, Incoming, misdirected};
use crate::session::{Acceptance, Assignment, Command, Files, Options, Task, ToForager, is_default};
use crate::{
    Assign, AttemptKey, AttemptKeys, AttemptRef, Extension, Grace, JsonText, NeedsSlot, QueenMessage, TaskFiles,
    TaskResources, UseArgs, Work,
};

impl ToForager {
    /// The `type` of the oldest message that stands for this one. Logs use it, and drills look for it there.
    pub fn type_name(&self) -> &'static str {
        match self {
            Self::Welcome(_) => "queen.welcome",
            Self::HeartbeatAck(_) => "queen.heartbeat_ack",
            Self::Refused(_) => "queen.refused",
            Self::Limits(_) => "queen.limits",
            Self::Store(_) => "queen.store",
            Self::Assign(_) => "task.assign",
            Self::Cancel(_) => "task.cancel",
            Self::Recall(_) => "task.recall",
            Self::Confirmed(_) => "task.confirmed",
            Self::ReadLog(_) => "task.log_read",
            Self::ReadLogTail(_) => "task.log_request",
            Self::ReadHistory(_) => "queen.history_read",
            Self::BundleChunk(_) => "queen.bundle_chunk",
            Self::InputsPage(_) => "task.inputs",
        }
    }
}

impl Assignment {
    /// Why a forager of this level cannot obey the assignment, if so. Without a grace or `accept`, it takes the more
    /// careful course. A pure attempt needs no key, and a tool runs without a bundle that it may not receive.
    pub fn unsupported_at(&self, level: ProtocolLevel) -> Option<&'static str> {
        let Task { effects, command, options, .. } = &*self.task;
        let Options {
            grace_ms: _,
            accept: _,
            files,
            resources,
            launch,
            cache_outputs: _,
            attach_in: _,
            transferred_args: _,
            unknown: _,
        } = options;
        let needs_files = match command {
            Command::Tool(_) => files.as_ref().is_some_and(Files::needs_directory),
            Command::Script(_) => files.is_some(),
            Command::Worker(_) => true,
        };
        if level < ProtocolLevel::V4 && launch.needs_protocol_level_4() {
            Some("secrets and the other fields of feature level 4 need a forager newer than 0.2.0")
        } else if level >= ProtocolLevel::V3 {
            None
        } else if self.item_key.is_some() && *effects != EffectClass::Pure {
            Some("the keys of for_each items need a forager newer than 0.1.1")
        } else if resources.is_some() {
            Some("resources need a forager newer than 0.1.1")
        } else if needs_files {
            Some("files, inputs, outputs and persistent workers need a forager newer than 0.1.1")
        } else {
            None
        }
    }
}

impl Format {
    /// Encodes messages in order. Each assignment must be [supported](Assignment::unsupported_at) at this level.
    pub fn to_forager(self, messages: &[ToForager]) -> Frames<'_> {
        let carrier = move |message: &ToForager| match message {
            ToForager::Assign(it) if self.has_lists() && !(it.item_key.is_none() && is_default(&it.task.options)) => {
                Carrier::List
            }
            ToForager::Welcome(_)
            | ToForager::HeartbeatAck(_)
            | ToForager::Refused(_)
            | ToForager::Assign(_)
            | ToForager::Cancel(_)
            | ToForager::Recall(_)
            | ToForager::Confirmed(_)
            | ToForager::ReadLogTail(_) => Carrier::FirstLevel,
            ToForager::Limits(_)
            | ToForager::Store(_)
            | ToForager::ReadLog(_)
            | ToForager::ReadHistory(_)
            | ToForager::BundleChunk(_)
            | ToForager::InputsPage(_) => Carrier::Single,
        };
        Box::new(messages.chunk_by(move |one, next| carrier(one) == carrier(next)).flat_map(move |run| {
            if carrier(&run[0]) == Carrier::List {
                return lists::encode(run.iter().filter_map(as_assignment), self);
            }
            let mut split = Split::default();
            for message in run {
                split.add(message);
            }
            let (extensions, messages) = split.finish();
            self.first_level(extensions, messages)
        }))
    }
}

fn as_assignment(message: &ToForager) -> Option<&Assignment> {
    if let ToForager::Assign(assignment) = message { Some(assignment) } else { None }
}

fn task_mut(message: &mut ToForager) -> Option<&mut Arc<Task>> {
    if let ToForager::Assign(assignment) = message { Some(&mut assignment.task) } else { None }
}

/// The released messages that stand for a run of messages.
#[derive(Default)]
struct Split {
    extensions: Vec<Extension>,
    keys: Vec<AttemptKey>,
    with_slot: Vec<AttemptRef>,
    once_started: Vec<AttemptRef>,
    messages: Vec<QueenMessage>,
    /// The latest task in its released form, which the instances of an array share.
    latest: Latest<Task, Work>,
}

impl Split {
    fn add(&mut self, message: &ToForager) {
        match message {
            ToForager::Welcome(it) => self.messages.push(it.clone().into()),
            ToForager::HeartbeatAck(it) => self.messages.push((*it).into()),
            ToForager::Refused(it) => self.messages.push(it.clone().into()),
            ToForager::Assign(it) => self.assign(it),
            ToForager::Cancel(it) => self.messages.push((*it).into()),
            ToForager::Recall(it) => self.messages.push(it.clone().into()),
            ToForager::Confirmed(it) => self.messages.push(it.clone().into()),
            ToForager::ReadLogTail(it) => self.messages.push((*it).into()),
            ToForager::Limits(it) => self.extensions.push(Extension::Limits(*it)),
            ToForager::Store(it) => self.extensions.push(Extension::ClusterStore(*it)),
            ToForager::ReadLog(it) => self.extensions.push(Extension::LogRead(*it)),
            ToForager::ReadHistory(it) => self.extensions.push(Extension::HistoryRead(*it)),
            ToForager::BundleChunk(it) => self.extensions.push(Extension::BundleChunk(it.clone())),
            ToForager::InputsPage(it) => self.extensions.push(Extension::InputsPage(it.clone())),
        }
    }

    fn assign(&mut self, assignment: &Assignment) {
        let Assignment { epoch, incarnation, attempt, attempt_number, deadline_ms, ref item_key, ref task } =
            *assignment;
        self.keys.extend(item_key.iter().map(|key| AttemptKey { attempt, key: key.to_string() }));
        self.announce(attempt, &task.options);
        let work = self.latest.convert(task, || Arc::new(released_work(task)));
        self.messages.push(Assign { epoch, incarnation, attempt, attempt_number, deadline_ms, work }.into());
    }

    fn announce(&mut self, attempt: AttemptRef, options: &Options) {
        let Options { grace_ms, accept, ref files, ref resources, transferred_args, .. } = *options;
        match accept {
            Acceptance::Early => {}
            Acceptance::WithSlot => self.with_slot.push(attempt),
            Acceptance::OnceStarted => self.once_started.push(attempt),
        }
        if transferred_args {
            self.extensions.push(Extension::UseArgs(UseArgs { attempt }));
        }
        if let Some(resources) = resources.clone() {
            self.extensions.push(Extension::Resources(TaskResources { attempt, resources }));
        }
        if let Some(Files { bundle, has_inputs, outputs, namespace }) = files.clone() {
            self.extensions.push(Extension::Files(Box::new(TaskFiles {
                attempt,
                bundle,
                has_inputs,
                outputs,
                namespace,
            })));
        }
        if grace_ms > 0 {
            self.extensions.push(Extension::Grace(Grace { attempt, grace_ms }));
        }
    }

    fn finish(mut self) -> (Vec<Extension>, Vec<QueenMessage>) {
        let keys = self.keys.chunks(AttemptKeys::MAX_KEYS);
        self.extensions.extend(keys.map(|keys| Extension::Keys(AttemptKeys { keys: keys.to_vec() })));
        for (marked, has_rate) in [(self.once_started, true), (self.with_slot, false)] {
            let mark =
                |attempts: &[AttemptRef]| Extension::NeedsSlot(NeedsSlot { attempts: attempts.to_vec(), has_rate });
            self.extensions.extend(marked.chunks(NeedsSlot::MAX_ATTEMPTS).map(mark));
        }
        (self.extensions, self.messages)
    }
}

fn released_work(task: &Task) -> Work {
    let Task { ref graph_id, ref node_id, array, ref tool, effects, class, ref command, timeout_ms, options: _ } =
        *task;
    let (graph_id, node_id, tool, args) = (graph_id.clone(), node_id.clone(), tool.clone(), command.args().clone());
    Work { graph_id, node_id, array, tool, effects, class, args, timeout_ms }
}

fn task_of(Work { graph_id, node_id, array, tool, effects, class, args, timeout_ms }: Work, options: Options) -> Task {
    Task { graph_id, node_id, array, command: Command::new(&tool, args), tool, effects, class, timeout_ms, options }
}

/// Decodes the frames that a forager receives in one session.
#[derive(Default)]
pub struct ForagerDecoder {
    announced: Announced,
    arguments: LargeArguments,
}

impl ForagerDecoder {
    /// Returns no message for a frame that only prepares a later one.
    pub fn decode(&mut self, format: Format, frame: &[u8]) -> Result<Vec<ToForager>, FrameError> {
        let mut messages = match format.read(frame)? {
            Incoming::FirstLevel(messages) => self.join(messages),
            Incoming::List(assignments) => assignments.into_iter().map(ToForager::Assign).collect(),
            Incoming::Extension(extension) => self.on_extension(extension, frame)?.into_iter().collect(),
        };
        self.arguments.fill_in(messages.iter_mut().filter_map(task_mut))?;
        Ok(messages)
    }

    fn join(&mut self, messages: Vec<QueenMessage>) -> Vec<ToForager> {
        let mut latest = Latest::default();
        let joined = messages.into_iter().map(|message| match message {
            QueenMessage::Welcome(it) => it.into(),
            QueenMessage::HeartbeatAck(it) => it.into(),
            QueenMessage::Assign(it) => self.assignment(it, &mut latest).into(),
            QueenMessage::Cancel(it) => it.into(),
            QueenMessage::Confirmed(it) => {
                it.attempts.iter().for_each(|attempt| drop(self.announced.remove(attempt)));
                it.into()
            }
            QueenMessage::LogRequest(it) => it.into(),
            QueenMessage::Refused(it) => it.into(),
            QueenMessage::Recall(it) => it.into(),
        });
        joined.collect()
    }

    /// `latest` is the previous assignment's task in both forms, so that the instances of a range share it.
    fn assignment(&self, assign: Assign, latest: &mut Latest<Work, Task>) -> Assignment {
        let Assign { epoch, incarnation, attempt, attempt_number, deadline_ms, work } = assign;
        let (announced, none) = (self.announced.find(&attempt), Options::default());
        let options = announced.map_or(&none, |it| &it.options);
        latest.forget_if(|task| task.options != *options);
        let task = latest.convert(&work, || Arc::new(task_of(Work::clone(&work), options.clone())));
        let item_key = announced.and_then(|it| it.item_key.clone());
        Assignment { epoch, incarnation, attempt, attempt_number, deadline_ms, item_key, task }
    }

    fn on_extension(&mut self, extension: Extension, frame: &[u8]) -> Result<Option<ToForager>, FrameError> {
        let announced = &mut self.announced;
        match extension {
            Extension::Limits(it) => return Ok(Some(it.into())),
            Extension::ClusterStore(it) => return Ok(Some(it.into())),
            Extension::LogRead(it) => return Ok(Some(it.into())),
            Extension::HistoryRead(it) => return Ok(Some(it.into())),
            Extension::BundleChunk(it) => return Ok(Some(it.into())),
            Extension::InputsPage(it) => return Ok(Some(it.into())),
            Extension::ArgsPart(part) => self.arguments.add(&part)?,
            Extension::UseArgs(UseArgs { attempt }) => announced.entry(attempt).options.transferred_args = true,
            Extension::Grace(Grace { attempt, grace_ms }) => announced.entry(attempt).options.grace_ms = grace_ms,
            Extension::Resources(it) => announced.entry(it.attempt).options.resources = Some(it.resources),
            Extension::Files(files) => {
                let TaskFiles { attempt, bundle, has_inputs, outputs, namespace } = *files;
                announced.entry(attempt).options.files = Some(Files { bundle, has_inputs, outputs, namespace });
            }
            Extension::Keys(AttemptKeys { keys }) => {
                for AttemptKey { attempt, key } in keys {
                    announced.entry(attempt).item_key = Some(key.into());
                }
            }
            Extension::NeedsSlot(NeedsSlot { attempts, has_rate }) => {
                for attempt in attempts {
                    announced.entry(attempt).options.accept =
                        if has_rate { Acceptance::OnceStarted } else { Acceptance::WithSlot };
                }
            }
            Extension::Goodbye(_)
            | Extension::LogChunk(_)
            | Extension::Labels(_)
            | Extension::Prefetch(_)
            | Extension::HistoryChunk(_)
            | Extension::LongestLease(_)
            | Extension::MaskedResult(_)
            | Extension::ForagerStore(_)
            | Extension::BundleRead(_)
            | Extension::InputsRead(_)
            | Extension::Transfers(_)
            | Extension::FilesResult(_)
            | Extension::LogBytes(_)
            | Extension::Capacity(_)
            | Extension::Usage(_)
            | Extension::Workers(_)
            | Extension::Disk(_)
            | Extension::StoreRequests(_)
            | Extension::Profile(_) => return Err(misdirected(frame).into()),
        }
        Ok(None)
    }
}

impl Record for Assignment {
    const TYPE: &'static str = "task.assignments";

    fn attempt_mut(&mut self) -> &mut AttemptRef {
        &mut self.attempt
    }

    fn is_followed_by(&self, next: &Self) -> bool {
        self.attempt.is_followed_by(&next.attempt) && Self { attempt: next.attempt, ..self.clone() } == *next
    }

    fn is_valid(&self) -> bool {
        let Options { files, resources, .. } = &self.task.options;
        self.item_key.as_deref().is_none_or(AttemptKeys::is_key)
            && resources.as_ref().is_none_or(TaskResources::is_request)
            && files.as_ref().is_none_or(|it| TaskFiles::has_valid_outputs(&it.outputs, it.namespace))
    }
}

/// The JSON form of a task, which has the command as the tool's arguments.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct TaskJson<O> {
    graph_id: Name,
    node_id: Name,
    array: bool,
    tool: Name,
    effects: EffectClass,
    class: CostClass,
    args: JsonText,
    timeout_ms: u64,
    options: O,
}

impl Serialize for Task {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Work { graph_id, node_id, array, tool, effects, class, args, timeout_ms } = released_work(self);
        let options = &self.options;
        TaskJson { graph_id, node_id, array, tool, effects, class, args, timeout_ms, options }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Task {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let TaskJson { graph_id, node_id, array, tool, effects, class, args, timeout_ms, options } =
            TaskJson::deserialize(deserializer)?;
        Ok(task_of(Work { graph_id, node_id, array, tool, effects, class, args, timeout_ms }, options))
    }
}
