//! Tests of persistent tools, with a real keeper and a worker in `/bin/sh`.

mod pipeline;
mod pool;
mod protocol;
mod rates;
mod resources;
mod stops;

use std::sync::Arc;

use antfarm_forager::{ForagerConfig, ForagerHandle, ForagerOptions, ProgramOptions};
use antfarm_model::EffectClass::{self, Guarded, Idempotent, Irrevocable, Pure};
use antfarm_protocol::headers::LEVEL;
use antfarm_protocol::{Assign, Extension, ForagerMessage, LogRequest, Outcome, TaskResult};
use antfarm_storage::SystemDisk;

use crate::queen::{
    Fixture, Queen, Session, assign, attempt, cancel, confirmed, host, is_alive, name, pid_in, start_with_options,
    wait_for_exit,
};

/// Runs `start.sh`, and then `FENCE.sh` for each request. Unless that script replies, the result is the worker's pid.
pub(crate) const WORKER: &str = r#"
cd "$1"
reply() { printf '%s,%s}\n' "${request%%,*}" "$1" >&4; replied=yes; }
hold() { echo $$ > $fence.pid; until [ -e go ]; do sleep 0.02; done; }
if [ -e start.sh ]; then . ./start.sh; fi
echo '{"ready":true}' >&4
while read -r request <&3; do
  fence=${request##*'"ANTFARM_FENCE":"'}; fence=${fence%%'"'*}
  dir=${request##*'"dir":"'}; dir=${dir%%'"'*}; replied=
  . ./$fence.sh
  [ "$replied" ] || reply '"result":'$$
done
"#;

type Config = (ForagerConfig, ForagerOptions);

/// A leader, and a forager with two slots whose tools `t`, `u` and `v` run [`WORKER`].
struct Farm {
    fixture: Fixture,
    queen: Queen,
    config: Config,
    forager: Option<ForagerHandle>,
    session: Session,
    /// The fence of the latest attempt.
    fence: u64,
}

impl Farm {
    async fn start() -> Self {
        Self::with(|_, _| {}).await
    }

    async fn with(configure: impl FnOnce(&mut Config, &Fixture)) -> Self {
        Self::leased(configure, 600_000).await
    }

    async fn leased(configure: impl FnOnce(&mut Config, &Fixture), lease_ms: u64) -> Self {
        let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
        queen.headers.push((LEVEL, "3"));
        let mut config = (fixture.config_with(&[&queen], WORKER), ForagerOptions::default());
        for tool in ["t", "u", "v"] {
            config.0.tools.insert(name(tool), config.0.tools["t"].clone());
            program(&mut config, tool).persistent = true;
        }
        config.1.allow_shell = true;
        configure(&mut config, &fixture);
        let forager = Some(start_with_options(host(), Arc::new(SystemDisk), config.clone()).await);
        let mut session = queen.session().await;
        session.hello().await;
        session.lead(3, Some(lease_ms)).await;
        Self { fixture, queen, config, forager, session, fence: 0 }
    }

    async fn exit(&mut self, request: fn(&ForagerHandle)) {
        let forager = self.forager.take().expect("it runs");
        request(&forager);
        forager.wait().await.expect("it was asked to exit");
    }

    async fn restart(&mut self) {
        self.forager = Some(start_with_options(host(), Arc::new(SystemDisk), self.config.clone()).await);
        self.session = self.queen.lead(3).await.0;
    }

    fn write(&self, file: &str, text: &str) {
        std::fs::write(self.fixture.path(file), text).expect("the directory is writable");
    }

    async fn pid(&self, file: &str) -> u32 {
        pid_in(&self.fixture.path(file)).await
    }

    /// Prepares the next attempt.
    fn next(&mut self, (tool, args): (&str, &str), effects: EffectClass, script: &str) -> Assign {
        self.fence += 1;
        self.write(&format!("{}.sh", self.fence), script);
        let mut assign = assign(self.fence, tool, args);
        Arc::make_mut(&mut assign.work).effects = effects;
        assign
    }

    /// Starts an attempt that runs until the file `go` exists, and returns its worker.
    async fn hold(&mut self, effects: EffectClass, script: &str) -> u32 {
        let assign = self.next(("t", "null"), effects, &format!("{script}\nhold"));
        self.session.send([assign]).await;
        self.pid(&format!("{}.pid", self.fence)).await
    }

    async fn call(&mut self, call: (&str, &str), effects: EffectClass, script: &str) -> String {
        let assign = self.next(call, effects, script);
        self.session.send([assign]).await;
        self.end().await
    }

    async fn run(&mut self, effects: EffectClass, script: &str) -> String {
        self.call(("t", "null"), effects, script).await
    }

    /// Runs an attempt, and returns its worker.
    async fn worker(&mut self, tool: &str, effects: EffectClass) -> u32 {
        let result = self.call((tool, "null"), effects, "").await;
        result.parse().expect(&result)
    }

    /// Confirms and describes the end of the latest attempt.
    async fn end(&mut self) -> String {
        let text = loop {
            match self.session.receive().await {
                ForagerMessage::Result(TaskResult { attempt, outcome }) if attempt.fence.0 == self.fence => {
                    match outcome {
                        Outcome::Succeeded { result } => break result.as_str().to_owned(),
                        Outcome::Failed { kind, message } => break format!("{kind:?}: {message}"),
                        Outcome::Interrupted => break "interrupted".to_owned(),
                    }
                }
                ForagerMessage::Cancelled(_) => break "cancelled".to_owned(),
                ForagerMessage::Reject(reject) => panic!("{reject:?}"),
                _ => {}
            }
        };
        self.session.send([confirmed(3, &[self.fence])]).await;
        text
    }

    async fn log(&mut self, fence: u64) -> String {
        self.session.send([LogRequest { request: fence, attempt: attempt(fence) }]).await;
        match self.session.receive().await {
            ForagerMessage::Log(log) => log.text.to_string(),
            other => panic!("{other:?}"),
        }
    }
}

fn program<'a>(config: &'a mut Config, tool: &str) -> &'a mut ProgramOptions {
    config.1.programs.entry(name(tool)).or_default()
}

#[track_caller]
fn assert_starts(text: &str, start: &str) {
    assert!(text.starts_with(start), "{text:.500} does not start with {start}");
}
