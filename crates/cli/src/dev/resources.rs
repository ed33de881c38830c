//! Divides this machine's resources among the foragers of `antfarm dev`.

use antfarm_forager::Capacity;
use antfarm_model::Resources;

use crate::exit::Stop;

/// The capacity of each forager: the `declared` amounts, and else a part of the machine's memory and GPUs. CPUs can be
/// shared without harm, so each forager detects all of them.
pub(super) fn capacities(declared: &[Resources], machine: &Capacity, foragers: u16) -> anyhow::Result<Vec<Capacity>> {
    let mut amounts = Resources::default();
    for (resource, amount) in declared.iter().flat_map(Resources::amounts) {
        amounts.insert(resource, amount).map_err(|why| Stop::usage(format!("--resource: {why}")))?;
    }
    let part = machine.amounts().memory_bytes.and_then(|bytes| bytes.checked_div(foragers.into()));
    amounts.memory_bytes = amounts.memory_bytes.or(part.map(|bytes| bytes >> 20 << 20));
    let mut gpus = machine.gpu_ids();
    if let Some(each) = amounts.gpus {
        let needed = usize::try_from(each)? * usize::from(foragers);
        if gpus.is_empty() {
            gpus = (0..needed).map(|id| id.to_string()).collect();
        } else if gpus.len() < needed {
            return Err(Stop::usage(format!(
                "--resource gpus={each} applies to each forager and needs {needed} GPUs, but this machine has {}; \
                 lower it or --foragers",
                gpus.len()
            )));
        }
        gpus.truncate(needed);
    }
    let mut rest = gpus.into_iter();
    let capacity = |left: u16| {
        let count = rest.len().div_ceil(left.into());
        Capacity::from(amounts.clone()).with_gpus(rest.by_ref().take(count).collect())
    };
    Ok((1..=foragers).rev().map(capacity).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn divide(declared: &str, machine: &str) -> anyhow::Result<Vec<String>> {
        let all = capacities(&[declared.parse()?], &machine.parse::<Resources>()?.into(), 2)?;
        Ok(all.iter().map(|one| format!("{} [{}]", one.amounts(), one.gpu_ids().join(","))).collect())
    }

    #[test]
    fn no_two_foragers_get_the_same_memory_or_gpu() {
        assert_eq!(
            divide("cpus=8", "cpus=2,memory=4GiB,gpus=3").expect("it fits"),
            ["cpus=8, memory=2GiB, gpus=2 [0,1]", "cpus=8, memory=2GiB, gpus=1 [2]"]
        );
        assert_eq!(divide("gpus=2", "cpus=2").expect("it fits"), ["gpus=2 [0,1]", "gpus=2 [2,3]"]);
        assert!(divide("gpus=2", "gpus=3").is_err_and(|error| error.to_string().contains("needs 4 GPUs")));
    }
}
