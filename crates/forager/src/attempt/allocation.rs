//! The resources that an attempt holds.

use std::path::PathBuf;

use antfarm_model::{Name, Resources};
use serde::{Deserialize, Serialize};

/// The environment variable that selects the GPUs of a program.
pub(crate) const GPU_VARIABLE: &str = "CUDA_VISIBLE_DEVICES";

const THREADS_VARIABLE: &str = "OMP_NUM_THREADS";

/// An attempt's request, with the GPUs that the forager chose. The keeper stores it for the next forager process.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Allocation {
    pub(crate) millicpus: Option<u64>,
    pub(crate) memory_bytes: Option<u64>,
    pub(crate) gpus: Vec<String>,
    pub(crate) named: Vec<(Name, u64)>,
    /// Whether the program is killed when it exceeds `memory_bytes`.
    pub(crate) is_enforced: bool,
    /// The cgroup in which the attempt gets a group of its own.
    pub(crate) cgroup: Option<PathBuf>,
}

impl Allocation {
    pub(crate) fn amounts(&self) -> Resources {
        let (gpus, named) = (Some(self.gpus.len() as u64), self.named.iter().cloned().collect());
        Resources { millicpus: self.millicpus, memory_bytes: self.memory_bytes, gpus, named }
    }

    /// Appends the allocation's variables to those of a program, where the last value of a name applies.
    pub(crate) fn export(&self, variables: &mut Vec<(String, String)>, is_inherited: impl Fn(&str) -> bool) {
        let has_threads = is_inherited(THREADS_VARIABLE) || variables.iter().any(|(name, _)| name == THREADS_VARIABLE);
        let cpus = self.millicpus.map(|millicpus| millicpus.div_ceil(1_000).to_string());
        let own = [
            (GPU_VARIABLE, Some(self.gpus.join(","))),
            (THREADS_VARIABLE, cpus.clone().filter(|_| !has_threads)),
            ("ANTFARM_CPUS", cpus),
            ("ANTFARM_MEMORY_BYTES", self.memory_bytes.map(|bytes| bytes.to_string())),
        ];
        variables.extend(own.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))));
    }
}
