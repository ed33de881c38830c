//! Crash states of the sled log engine, which is recorded through FUSE and recovered in a child process.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use antfarm_storage::SledEngine;
use anyhow::Context;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use crate::crash_states::contents::{self, Contents};
use crate::crash_states::files::Files;
use crate::crash_states::recorder::Recorder;
use crate::crash_states::recording_mount::RecordingMount;
use crate::crash_states::subject::{FOLDER, RecordedRun, Recovered, Refusal, Store};
use crate::crash_states::subjects::log::{self, Workload};

/// The log's directory, relative to [`FOLDER`].
const LOG: &str = "log";

/// A tmpfs, so that writing out crash states causes no disk I/O.
const MEMORY_FOLDER: &str = "/dev/shm";

/// Runs a workload on the engine over a recording mount.
pub(crate) fn recorded_run(workload: Workload) -> anyhow::Result<RecordedRun> {
    let recorder = Recorder::on(empty());
    let mount = RecordingMount::new(recorder.clone())?;
    let folder = in_folder(mount.folder());
    let history = log::work(&recorder, workload, &|| SledEngine::open(&folder))?;
    drop(mount);
    Ok(RecordedRun { recording: recorder.recording(), history })
}

fn empty() -> Files {
    let mut files = Files::default();
    files.folders.insert(PathBuf::from(FOLDER));
    files
}

fn in_folder(root: &Path) -> PathBuf {
    below(root, &Path::new(FOLDER).join(LOG))
}

fn below(root: &Path, path: &Path) -> PathBuf {
    root.join(path.strip_prefix("/").unwrap_or(path))
}

fn open(folder: &Path) -> Result<Contents, Refusal> {
    let engine = SledEngine::open(folder)?;
    Ok(contents::of_engine(&engine)?)
}

/// Writes the in-memory files to a real directory.
fn materialise(files: &Files, root: &Path) -> std::io::Result<()> {
    const BLOCK: usize = 4096;
    for folder in &files.folders {
        fs::create_dir_all(below(root, folder))?;
    }
    for (path, file) in &files.names {
        let made = File::create(below(root, path))?;
        let content = files.content(*file);
        made.set_len(content.len() as u64)?;
        for (offset, block) in (0..).step_by(BLOCK).zip(content.chunks(BLOCK)) {
            if block.iter().any(|byte| *byte != 0) {
                made.write_all_at(block, offset)?;
            }
        }
    }
    Ok(())
}

/// Recovers crash states one at a time in a child process, because sled can panic on damaged data. After a panic, the
/// next state gets a new process.
pub(crate) struct Recoverer {
    folder: TempDir,
    process: Option<Process>,
    /// Whether to recover in this process instead of a child.
    in_process: bool,
}

struct Process {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

/// The child's response for one directory, sent as a line of JSON.
#[derive(Serialize, Deserialize)]
enum Answer {
    Contents(Contents),
    Refusal { text: String, damage: bool },
}

impl Recoverer {
    pub(crate) fn new() -> anyhow::Result<Self> {
        let memory = Path::new(MEMORY_FOLDER);
        let folder = if memory.is_dir() { tempfile::tempdir_in(memory) } else { tempfile::tempdir() };
        Ok(Self { folder: folder.context("no folder for crash states")?, process: None, in_process: false })
    }

    /// Recovers in this process. Tests need this, because their binary has no `recover-log` subcommand.
    #[cfg(test)]
    pub(crate) fn in_process() -> anyhow::Result<Self> {
        Ok(Self { in_process: true, ..Self::new()? })
    }

    /// Writes out the files and opens the engine on them, in the child process unless `in_process` is set.
    fn request_recovery(&mut self, files: &Files) -> anyhow::Result<Result<Contents, Refusal>> {
        let root = self.folder.path().join("root");
        materialise(files, &root)?;
        if self.in_process {
            let answer = open(&in_folder(&root));
            fs::remove_dir_all(&root)?;
            return Ok(answer);
        }
        let stderr = self.stderr();
        let process = match &mut self.process {
            Some(process) => process,
            none => none.insert(Process::start(&stderr)?),
        };
        let answer = process.request_recovery(&in_folder(&root))?;
        fs::remove_dir_all(&root)?;
        Ok(match answer {
            Some(Answer::Contents(contents)) => Ok(contents),
            Some(Answer::Refusal { text, damage }) => Err(Refusal { text, damage }),
            None => {
                drop(self.process.take());
                let stderr = fs::read_to_string(stderr)?;
                let stderr: Vec<_> = stderr.lines().filter(|line| !line.trim().is_empty()).take(2).collect();
                Err(Refusal { text: format!("the process ended: {}", stderr.join(" ")), damage: true })
            }
        })
    }

    /// The file that receives the child's standard error.
    fn stderr(&self) -> PathBuf {
        self.folder.path().join("words")
    }
}

impl Store for Recoverer {
    fn recover(&mut self, files: &Files) -> Result<Contents, Refusal> {
        self.request_recovery(files).expect("a process that recovers in a folder of its own")
    }

    fn recover_recorded(&mut self, files: &Files) -> Recovered {
        let recorder = Recorder::on(files.clone());
        let mount = RecordingMount::new(recorder.clone()).expect("it could be mounted when the story was recorded");
        let contents = open(&in_folder(mount.folder()));
        drop(mount);
        Recovered { contents, recording: recorder.recording() }
    }
}

impl Process {
    fn start(stderr: &Path) -> anyhow::Result<Self> {
        let mut child = Command::new(std::env::current_exe()?)
            .arg("recover-log")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(File::create(stderr)?)
            .spawn()?;
        let input = child.stdin.take().context("a process without input")?;
        let output = BufReader::new(child.stdout.take().context("a process without output")?);
        Ok(Self { child, input, output })
    }

    /// Sends a directory path to the child, and returns the result of its recovery. `None` if the child exited.
    fn request_recovery(&mut self, folder: &Path) -> anyhow::Result<Option<Answer>> {
        // If the child has exited, the read below sees the end of its output.
        let _ = writeln!(self.input, "{}", folder.display());
        let mut line = String::new();
        self.output.read_line(&mut line)?;
        if line.is_empty() { Ok(None) } else { Ok(Some(serde_json::from_str(&line)?)) }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Errors are ignored, because the child exits anyway when its input closes.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The child's main loop: reads one directory path per line, and prints the recovered contents or the error.
pub(crate) fn serve_recoveries() -> anyhow::Result<()> {
    let mut output = std::io::stdout().lock();
    for folder in std::io::stdin().lock().lines() {
        let answer = match open(Path::new(&folder?)) {
            Ok(contents) => Answer::Contents(contents),
            Err(Refusal { text, damage }) => Answer::Refusal { text, damage },
        };
        serde_json::to_writer(&mut output, &answer)?;
        writeln!(output)?;
        output.flush()?;
    }
    Ok(())
}
