//! The canary foragers, which a drill starts to run its own test tasks, called canaries.
//!
//! These foragers have no built-in tools, and their only tool is named after the drill. So users' work is never
//! assigned to them, and canaries are never assigned to users' foragers.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::PathBuf;

use antfarm_cli_support::local_cluster::child::{Running, Spec};
use antfarm_client::Client;
use antfarm_client::api::ForagerState;
use antfarm_client::views::ToolDefinition;
use antfarm_forager::{ForagerConfig, ForagerOptions, ForagerTls, ToolProgram};
use antfarm_model::{CostClass, DrillId, EffectClass, Manifest, Name, Span};
use anyhow::{Context, ensure};
use futures_util::future::join_all;
use rustix::process::Signal;
use tempfile::TempDir;

use crate::queens::Queens;
use crate::sightings::{Sightings, WITH_ASSIGNMENTS};

pub(crate) const FORAGERS: usize = 2;
const SLOTS: u32 = 16;

/// The canary tool's timeout, which is longer than any trial, including a manual one.
const TIMEOUT: Span = Span::from_secs(24 * 3_600);

/// The drill's own foragers. Dropping this value kills them.
pub(crate) struct Canaries {
    pub(crate) tool: Name,
    pub(crate) sightings: Sightings,
    specs: Vec<Spec>,
    running: RefCell<BTreeMap<String, Running>>,
    directory: TempDir,
}

impl Canaries {
    /// Writes the canary foragers' configurations, without starting the foragers.
    pub(crate) fn prepare(id: DrillId, queens: &Queens, epoch_base: u64) -> anyhow::Result<Self> {
        let directory = tempfile::Builder::new().prefix("antfarm-drill-").tempdir();
        let directory = directory.context("cannot create a temporary directory for the canary foragers")?;
        let (path, tool) = (std::path::absolute(directory.path())?, Name::new(&format!("{id}.canary"))?);
        // Canary foragers have no certificate. A queen accepts the operator's token instead, but only for forager names
        // that belong to the drill.
        let (mut options, mut tls) = (ForagerOptions::default(), ForagerTls::default());
        tls.ca = queens.global.ca.as_ref().map(std::path::absolute).transpose()?;
        options.tls = (queens.client.scheme() == "https://").then_some(tls);
        let token = options.tls.as_ref().and(queens.global.token.clone());
        let spec = |number: usize| {
            let name = format!("{id}.forager-{number}");
            let queens = queens.client.servers().iter().map(|queen| queen.parse()).collect::<Result<_, _>>()?;
            let mut config = ForagerConfig::new(Name::new(&name)?, queens, path.join(number.to_string()));
            let path_text = path.to_str().context("the temporary directory's path is not UTF-8")?;
            let command = ["/bin/sh", "-c", include_str!("canary.sh"), "canary", path_text, &name];
            config.tools.insert(tool.clone(), ToolProgram { command: command.map(str::to_owned).into() });
            (config.builtin_tools, config.slots) = (false, SLOTS);
            let file = path.join(format!("{number}.toml"));
            std::fs::write(&file, config.print_with_options(&options)?)
                .with_context(|| format!("cannot write {}", file.display()))?;
            Ok(Spec {
                name,
                role: "forager",
                config: file,
                log: path.join(format!("{number}.log")),
                token: token.clone(),
                binary: None,
            })
        };
        let specs = (1..=FORAGERS).map(spec).collect::<anyhow::Result<_>>()?;
        Ok(Self {
            tool,
            sightings: Sightings::counting_from(epoch_base),
            specs,
            running: RefCell::default(),
            directory,
        })
    }

    pub(crate) async fn define_tool(&self, client: &Client) -> anyhow::Result<()> {
        let manifest = Manifest {
            effects: EffectClass::Guarded,
            timeout: TIMEOUT,
            retries: 0,
            ..Manifest::new(self.tool.clone(), CostClass::Io)
        };
        client.define_tool(&ToolDefinition::new(&manifest, None)).await?;
        Ok(())
    }

    /// Starts the foragers that are not running.
    pub(crate) fn start(&self) -> anyhow::Result<()> {
        let mut running = self.running.borrow_mut();
        for spec in &self.specs {
            if !running.contains_key(&spec.name) {
                running.insert(spec.name.clone(), self.sightings.start(spec, WITH_ASSIGNMENTS)?);
            }
        }
        Ok(())
    }

    pub(crate) async fn check_ready(&self, client: &Client) -> anyhow::Result<()> {
        for spec in &self.specs {
            let state = client.show_forager(&spec.name).await.map(|forager| forager.state());
            ensure!(
                state == Ok(ForagerState::Ready),
                "{} is not ready; its log ends with:{}",
                spec.name,
                spec.last_lines()
            );
        }
        Ok(())
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.specs.iter().map(|spec| spec.name.as_str())
    }

    /// The path of a trial's file with this extension: `ledger`, where tasks record their starts, or `hold`, which
    /// keeps tasks running while it exists. See `canary.sh`.
    pub(crate) fn file(&self, trial: &str, extension: &str) -> PathBuf {
        self.directory.path().join(format!("{trial}.{extension}"))
    }

    /// Kills a forager. Its keeper lets its programs run until their lease ends.
    pub(crate) async fn kill(&self, name: &str) -> anyhow::Result<()> {
        let mut running = self.running.borrow_mut().remove(name).with_context(|| format!("{name} is not running"))?;
        running.signal(Signal::KILL)?;
        running.wait().await;
        Ok(())
    }

    /// Stops the foragers cleanly, so that the leader can remove them without waiting for their leases.
    pub(crate) async fn stop(&self) {
        join_all(self.running.take().into_values().map(|running| running.stop(std::future::pending()))).await;
    }
}
