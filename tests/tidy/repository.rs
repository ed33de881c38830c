//! The files of the repository, read once.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use toml::Table;

/// Directories with generated, third-party or binary content.
const SKIPPED: [&str; 5] = ["target", ".git", ".venv", "node_modules", "test-results"];

/// The extensions of text files.
const TEXT: [&str; 16] = [
    "rs", "toml", "md", "yaml", "yml", "sh", "json", "html", "txt", "service", "run", "common", "ts", "tsx", "css",
    "py",
];

/// A text file.
pub(crate) struct File {
    /// The path relative to the repository root, with `/` as the separator.
    pub(crate) path: String,
    pub(crate) text: String,
}

/// A crate of the workspace.
pub(crate) struct Package {
    /// The crate's directory, such as `crates/queen` or `tests`.
    pub(crate) folder: String,
    /// The package name without the common prefix, such as `queen` or `tests`.
    pub(crate) name: String,
    pub(crate) manifest: Table,
}

impl File {
    pub(crate) fn is_rust(&self) -> bool {
        self.has_extension("rs")
    }

    pub(crate) fn has_extension(&self, extension: &str) -> bool {
        Path::new(&self.path).extension().is_some_and(|found| found == extension)
    }

    /// The file's lines without comments, numbered from 1. A line is also cut at a `//` inside a string.
    pub(crate) fn code(&self) -> impl Iterator<Item = (usize, &str)> {
        let lines = self.text.lines().enumerate();
        lines.map(|(number, line)| (number + 1, line.split_once("//").map_or(line, |(code, _)| code)))
    }
}

impl Package {
    /// The crate's dependencies, including dev-dependencies.
    pub(crate) fn dependencies(&self) -> impl Iterator<Item = (&String, &toml::Value)> {
        ["dependencies", "dev-dependencies"].into_iter().flat_map(|table| self.table(table))
    }

    /// The crate's dependencies, excluding dev-dependencies.
    pub(crate) fn own_dependencies(&self) -> impl Iterator<Item = (&String, &toml::Value)> {
        self.table("dependencies")
    }

    fn table(&self, name: &str) -> impl Iterator<Item = (&String, &toml::Value)> {
        self.manifest.get(name).and_then(toml::Value::as_table).into_iter().flatten()
    }

    /// The crate's Rust files.
    pub(crate) fn sources(&self) -> impl Iterator<Item = &'static File> {
        let folder = format!("{}/", self.folder);
        files().iter().filter(move |file| file.is_rust() && file.path.starts_with(&folder))
    }
}

pub(crate) fn root() -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the package stands in the workspace");
    root.to_owned()
}

/// All text files.
pub(crate) fn files() -> &'static [File] {
    static FILES: OnceLock<Vec<File>> = OnceLock::new();
    FILES.get_or_init(|| {
        let mut files = Vec::new();
        collect(&root(), &mut files);
        files.sort_by(|one, other| one.path.cmp(&other.path));
        files
    })
}

/// The file at `path`, which must exist.
pub(crate) fn file(path: &str) -> &'static File {
    files().iter().find(|file| file.path == path).unwrap_or_else(|| panic!("there is no {path}"))
}

/// All crates.
pub(crate) fn packages() -> Vec<Package> {
    let manifests = files().iter().filter_map(|file| Some((file, file.path.strip_suffix("/Cargo.toml")?)));
    let packages = manifests.map(|(file, folder)| {
        let manifest: Table = file.text.parse().unwrap_or_else(|error| panic!("{}: {error}", file.path));
        let name = manifest["package"]["name"].as_str().expect("a package has a name");
        Package { folder: folder.to_owned(), name: name.trim_start_matches("antfarm-").to_owned(), manifest }
    });
    packages.collect()
}

/// Fails if there are violations, and lists one per line.
pub(crate) fn assert_no_violations(rule: &str, violations: impl IntoIterator<Item = String>) {
    let violations: Vec<String> = violations.into_iter().collect();
    assert!(violations.is_empty(), "{rule}\n  {}", violations.join("\n  "));
}

fn collect(folder: &Path, files: &mut Vec<File>) {
    for entry in fs::read_dir(folder).expect("a folder can be read") {
        let path = entry.expect("an entry can be read").path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if path.is_dir() {
            if !SKIPPED.contains(&&*name) {
                collect(&path, files);
            }
            continue;
        }
        let extension = path.extension().map_or(name.clone(), |extension| extension.to_string_lossy());
        if TEXT.contains(&&*extension) {
            let text = fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
            let path = path.strip_prefix(root()).expect("it stands below the root").to_string_lossy().into_owned();
            files.push(File { path, text });
        }
    }
}
