//! Finds how much memory this process may use.

use std::path::Path;

use rustix::process::{Resource, getrlimit};

/// The lowest of physical memory, the cgroup limits, `RLIMIT_DATA` and `RLIMIT_AS`, in bytes.
pub(crate) fn current() -> Option<u64> {
    lowest(&read_file, getrlimit(Resource::Data).current, getrlimit(Resource::As).current)
}

/// The limit in bytes that this process shares with the others in its cgroup, if that is below physical memory.
pub fn cgroup_memory_limit() -> Option<u64> {
    cgroup_limit(&read_file).filter(|limit| lowest(&read_file, None, None) == Some(*limit))
}

/// The resident bytes that the kernel cannot reclaim without swap.
pub(crate) fn used() -> Option<u64> {
    field_bytes(&read_file(Path::new("/proc/self/status"))?, "RssAnon:")
}

fn read_file(path: &Path) -> Option<String> {
    std::fs::read(path).ok().map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
}

type ReadFile<'a> = &'a dyn Fn(&Path) -> Option<String>;

fn lowest(read: ReadFile<'_>, data: Option<u64>, address_space: Option<u64>) -> Option<u64> {
    let physical = read(Path::new("/proc/meminfo")).and_then(|text| field_bytes(&text, "MemTotal:"));
    // Code and reserved ranges count against `RLIMIT_AS`, so the heap can use only the rest.
    let address_space = address_space.map(|limit| {
        let status = read(Path::new("/proc/self/status")).unwrap_or_default();
        let [all, heap] = ["VmSize:", "VmData:"].map(|name| field_bytes(&status, name).unwrap_or(0));
        limit.saturating_sub(all.saturating_sub(heap))
    });
    [physical, cgroup_limit(read), data, address_space].into_iter().flatten().min()
}

/// Parses a line such as `MemTotal: 1024 kB`, and returns its value in bytes.
fn field_bytes(text: &str, name: &str) -> Option<u64> {
    let kib = text.lines().find_map(|line| line.strip_prefix(name))?.split_whitespace().next()?;
    kib.parse::<u64>().ok()?.checked_mul(1 << 10)
}

/// The lowest memory limit of this process's cgroup and of its ancestors. A container may see only its own cgroup, as
/// the root of the hierarchy.
fn cgroup_limit(read: ReadFile<'_>) -> Option<u64> {
    let limit_of = |line: &str| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        let (root, files): (_, &[_]) = match controllers {
            "" => ("/sys/fs/cgroup", &["memory.max", "memory.high"]),
            v1 if v1.split(',').any(|name| name == "memory") => ("/sys/fs/cgroup/memory", &["memory.limit_in_bytes"]),
            _ => return None,
        };
        let folders = Path::new(group).ancestors().map(|group| Path::new(root).join(group));
        let paths = folders.flat_map(|folder| files.iter().map(move |file| folder.join(file)));
        paths.filter_map(|path| read(&path)?.trim().parse::<u64>().ok()).min()
    };
    read(Path::new("/proc/self/cgroup"))?.lines().filter_map(limit_of).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit(files: &[(&str, &str)], data: Option<u64>, address_space: Option<u64>) -> Option<u64> {
        let read = |path: &Path| files.iter().find(|file| Path::new(file.0) == path).map(|file| file.1.to_owned());
        lowest(&read, data, address_space)
    }

    #[test]
    fn resource_limits_apply_if_they_are_below_physical_memory() {
        let files = [("/proc/meminfo", "MemTotal:  8 kB\n"), ("/proc/self/status", "VmSize:\t3 kB\nVmData:\t2 kB\n")];
        assert_eq!(limit(&files, Some(9_000), None), Some(8_192));
        assert_eq!(limit(&files, Some(5_000), None), Some(5_000));
        assert_eq!(limit(&files, Some(5_000), Some(4_096)), Some(3_072));
        assert_eq!(limit(&[], None, None), None);
    }

    #[test]
    fn the_lowest_limit_of_a_cgroup_and_its_ancestors_applies() {
        let v2 = [
            ("/proc/self/cgroup", "0::/slice/queen\n"),
            ("/sys/fs/cgroup/slice/queen/memory.max", "max\n"),
            ("/sys/fs/cgroup/slice/queen/memory.high", "900\n"),
            ("/sys/fs/cgroup/slice/memory.max", "700\n"),
        ];
        assert_eq!(limit(&v2, None, None), Some(700));
        let v1_container = [
            ("/proc/self/cgroup", "5:cpu:/\n4:memory:/docker/1\n0::/\n"),
            ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "600\n"),
        ];
        assert_eq!(limit(&v1_container, None, None), Some(600));
    }
}
