//! Loads a schedule file together with the graph file that it names.

use std::path::{Path, PathBuf};

use antfarm_model::document::{self, Format, Includes, ReadOptions, ScheduleFile};
use antfarm_model::{Fault, GraphDefinition, Limits, Schedule, Span, Timing, WallTime};
use serde_json::json;

use crate::console::Console;
use crate::input::bundle::{Packed, Selection, SizeLimits};
use crate::input::datasets::{self, LocalPaths};
use crate::input::error_positions;
use crate::input::source::Source;

/// The contents of a schedule file and of the graph file that it names.
pub(crate) struct ScheduleSource {
    schedule: Source,
    options: ReadOptions,
    /// The graph file with its format, or the reason why it cannot be read. `None` if the graph is inline.
    graph: Option<anyhow::Result<(Source, Format)>>,
    /// The file that contains the graph, whose `files` are relative to it.
    graph_file: PathBuf,
}

/// A valid schedule.
pub(crate) struct ValidSchedule {
    pub(crate) schedule: Schedule,
    pub(crate) expect_within: Option<Span>,
    /// The graph of its next run.
    pub(crate) graph: GraphDefinition,
}

/// An error and the name of the file that its position refers to.
pub(crate) type FileError = (String, Fault);

impl ScheduleSource {
    /// Reads the graph file, if there is one. `schedule` is the content of `path`.
    pub(crate) fn new(path: &Path, schedule: Source, options: ReadOptions) -> Self {
        let file = ScheduleFile::parse(&schedule.bytes, &Limits::default(), options.format).ok();
        let named = file.as_ref().and_then(ScheduleFile::graph_path).map(|relative| {
            let directory = path.parent().filter(|_| relative != "-").unwrap_or(Path::new("."));
            directory.join(relative)
        });
        let graph = named.as_ref().map(|path| {
            let extension = path.extension().and_then(|extension| extension.to_str());
            Ok((Source::read(path)?, extension.map_or(Format::Detect, Format::of_extension)))
        });
        let mut source = Self { schedule, options, graph, graph_file: named.unwrap_or_else(|| path.to_owned()) };
        let tree = source.parse().ok().and_then(|file| file.graph().cloned());
        let includes = tree
            .map(|tree| Includes::of_tree(tree, &Limits::default(), &mut super::source::beside(&source.graph_file)));
        source.options.includes = includes.unwrap_or_default();
        source
    }

    /// The schedule file's name in messages.
    pub(crate) fn name(&self) -> &str {
        &self.schedule.name
    }

    /// Validates the schedule and the graph of its first run after `now`. Tool names are not checked.
    pub(crate) fn check(&self, now: WallTime) -> Result<ValidSchedule, Vec<FileError>> {
        let next_time = |timing: &Timing, zone: &str| antfarm_calendar::next_time(timing, zone, now);
        let file = self.parse()?;
        match file.compile(&Limits::default(), &self.options, &next_time) {
            Ok((schedule, graph)) => Ok(ValidSchedule { schedule, expect_within: file.expect_within(), graph }),
            Err(errors) => Err(errors.into_iter().map(|error| self.in_file(error)).collect()),
        }
    }

    /// The `files` and local inputs of the graph of `schedule`, which [`Self::check`] returned.
    pub(crate) fn selection(&self, schedule: &Schedule) -> Result<Option<Selection>, Vec<FileError>> {
        let patterns = schedule.declared_files(&Limits::default());
        let patterns =
            patterns.map_err(|errors| errors.into_iter().map(|error| self.about_graph(error)).collect::<Vec<_>>())?;
        let local = graph_of(schedule).map_or_default(|mut tree| LocalPaths::of(&mut tree));
        Ok(Selection::new(&self.graph_file, patterns, local))
    }

    /// Packs the graph's `files` into a bundle, and reads its local inputs.
    pub(crate) fn pack(
        &self,
        selection: &Selection,
        limits: SizeLimits,
        console: &Console,
    ) -> Result<Packed, Vec<FileError>> {
        selection.pack(limits, console).map_err(|error| vec![self.about_graph(error)])
    }

    fn about_graph(&self, error: Fault) -> FileError {
        let Fault { path, message, .. } = ScheduleFile::in_graph(error);
        self.locate(path, message)
    }

    /// Finds the file and the position of an error that has only a path.
    pub(crate) fn locate(&self, path: String, message: String) -> FileError {
        let position = self.parse().ok().and_then(|file| error_positions::position(file.tree(), &path));
        self.in_file(Fault { path, position, message })
    }

    /// The parsed schedule, with its graph inline.
    pub(crate) fn parse(&self) -> Result<ScheduleFile<'_>, Vec<FileError>> {
        let named = |name: &str, errors: Vec<Fault>| {
            errors.into_iter().map(|error| (name.to_owned(), error)).collect::<Vec<_>>()
        };
        let limits = Limits::default();
        let mut file = ScheduleFile::parse(&self.schedule.bytes, &limits, self.options.format)
            .map_err(|errors| named(self.name(), errors))?;
        match &self.graph {
            Some(Ok((graph, format))) => {
                file.set_graph(&graph.bytes, &limits, *format).map_err(|errors| named(&graph.name, errors))?;
            }
            Some(Err(why)) => {
                let position = file.graph().map(|graph| graph.position);
                let error = Fault { path: "graph".to_owned(), position, message: why.to_string() };
                return Err(named(self.name(), vec![error]));
            }
            None => {}
        }
        let in_graph = |error| self.in_file(ScheduleFile::in_graph(error));
        file.include(&self.options.includes).map_err(|errors| errors.into_iter().map(in_graph).collect::<Vec<_>>())?;
        Ok(file)
    }

    /// Pairs an error with the name of its file: the graph file, if there is one and the error's path is under `graph`,
    /// and otherwise the schedule file.
    pub(crate) fn in_file(&self, error: Fault) -> FileError {
        let error = self.options.includes.locate(error);
        let rest = error.path.strip_prefix("graph").filter(|rest| rest.is_empty() || rest.starts_with(['.', '[']));
        match (&self.graph, rest) {
            (Some(Ok((graph, _))), Some(rest)) => {
                (graph.name.clone(), Fault { path: rest.trim_start_matches('.').to_owned(), ..error })
            }
            _ => (self.schedule.name.clone(), error),
        }
    }
}

fn graph_of(schedule: &Schedule) -> Option<document::Tree<'_>> {
    document::parse(schedule.graph.as_bytes(), &Limits::default()).ok()
}

/// The request body that applies `schedule`, with the bundle's datasets in place of its local inputs.
pub(crate) fn body(ValidSchedule { schedule, expect_within, .. }: &ValidSchedule, bundle: Option<&Packed>) -> String {
    let replaced = bundle.filter(|it| !it.datasets.is_empty()).and_then(|packed| {
        let mut tree = graph_of(schedule)?;
        datasets::replace_paths(&mut tree, &packed.datasets);
        Some(super::body::json(&tree))
    });
    let (key, timing) = match &schedule.timing {
        Timing::Cron(expression) => ("cron", expression.to_string()),
        Timing::Every(span) => ("every", span.to_string()),
    };
    let mut fields = json!({
        key: timing, "timezone": schedule.timezone, "overlap": schedule.overlap.as_str(),
        "catch_up": schedule.catch_up.as_str(), "params": schedule.params,
    });
    if let Some(span) = expect_within {
        fields["expect_within"] = span.to_string().into();
    }
    // The graph is spliced in as text, which keeps the order of its nodes.
    format!("{{\"graph\":{},{}", replaced.as_deref().unwrap_or(&schedule.graph), &fields.to_string()[1..])
}
