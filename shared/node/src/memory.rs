//! Estimates how much more memory a node can use: the host's available memory, capped by the cgroup limit and
//! `ulimit -v`.

use rustix::process::{Resource, getrlimit};
use std::path::Path;

/// The memory that this process could still use, in bytes; `None` if the system does not tell.
#[must_use]
pub fn free_memory() -> Option<u64> {
    let read = |path: &Path| std::fs::read_to_string(path).ok();
    let host = available(&read(Path::new("/proc/meminfo"))?)?;
    let group = read(Path::new("/proc/self/cgroup")).and_then(|groups| {
        let directory = Path::new("/sys/fs/cgroup").join(groups.lines().find_map(group_path)?);
        let number = |file: &str| read(&directory.join(file))?.trim().parse::<u64>().ok();
        let stat = read(&directory.join("memory.stat")).unwrap_or_default();
        // If the cgroup has no limit, `memory.max` contains "max", which fails to parse and yields `None`.
        Some(free_in_group(number("memory.max")?, number("memory.current")?, &stat))
    });
    let address_space = getrlimit(Resource::As)
        .current
        .and_then(|limit| free_address_space(limit, &read(Path::new("/proc/self/status"))?));
    [Some(host), group, address_space].into_iter().flatten().min()
}

/// Parses `/proc/meminfo` for the memory that can be allocated without swapping.
fn available(meminfo: &str) -> Option<u64> {
    bytes_of("MemAvailable:", meminfo)
}

/// The memory left under a cgroup's limit, given the contents of its `memory.stat`.
///
/// The cgroup counts the page cache as used, and a logger fills the limit with it. The kernel reclaims that
/// cache on demand, so it counts as free here. `active_file` and `inactive_file` exclude shared memory, which
/// the kernel cannot drop.
fn free_in_group(limit: u64, used: u64, stat: &str) -> u64 {
    let bytes = |key| stat.lines().find_map(|line| line.strip_prefix(key)?.parse::<u64>().ok()).unwrap_or(0);
    limit.saturating_sub(used.saturating_sub(bytes("active_file ") + bytes("inactive_file "))).max(1)
}

/// The address space left under `limit`, given the contents of `/proc/self/status`. Under such a limit,
/// vectors grow by copying, so space for a second copy of the data is held back.
fn free_address_space(limit: u64, status: &str) -> Option<u64> {
    // Return at least 1, because the status uses 0 for "unknown".
    Some(limit.saturating_sub(bytes_of("VmSize:", status)? + bytes_of("VmData:", status)?).max(1))
}

fn bytes_of(key: &str, text: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(key))?;
    let kibibytes: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    kibibytes.checked_mul(1024)
}

/// Extracts the cgroup path from a line of `/proc/self/cgroup`. Only cgroup v2 is supported.
fn group_path(line: &str) -> Option<&str> {
    line.strip_prefix("0::/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernels_files_are_read() {
        let meminfo = "MemTotal:       24331396 kB\nMemFree:          512 kB\nMemAvailable:       2048 kB\n";
        assert_eq!(available(meminfo), Some(2 << 20));
        assert_eq!(available("MemTotal: 5 kB\n"), None);
        let status = "VmPeak:\t 9999 kB\nVmSize:\t 2048 kB\nVmData:\t 1024 kB\n";
        assert_eq!(
            [8 << 20, 2 << 20].map(|limit| free_address_space(limit, status)),
            [Some(5 << 20), Some(1)]
        );
        assert_eq!(group_path("0::/system.slice/lockstep"), Some("system.slice/lockstep"));
        assert_eq!(group_path("4:memory:/old"), None);
        assert!(free_memory().is_none_or(|bytes| bytes > 0));
    }

    #[test]
    fn the_page_cache_of_a_control_group_is_free_and_its_shared_memory_is_not() {
        let stat = "anon 200\nfile 790\nshmem 90\ninactive_anon 290\ninactive_file 600\nactive_file 100\n";
        assert_eq!(free_in_group(1_000, 990, stat), 710);
        assert_eq!(free_in_group(1_000, 990, ""), 10);
    }
}
