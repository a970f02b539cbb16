//! Local mode: the driver's process holds the application's only executor, and `submit` takes the master's place.

/// In a local driver's scratch directory: its `ApplicationStatus`, which it replaces as a whole and `submit` reads.
pub const STATUS_FILE: &str = ".firesteel-status";
/// As in Spark, where nobody names a master.
pub const ALL_CORES: &str = "local[*]";
const CORES_MAX: u32 = 1024;

/// `local`, `local[N]`, `local[*]` or `local[N,F]`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LocalMaster {
    /// `None`: all that the machine has.
    pub cores: Option<u32>,
    /// How often a task may fail.
    pub max_failures: Option<u32>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} is not a local master\nhint: write local, local[*], local[N] or local[N,F], with 1 to {CORES_MAX} cores"
)]
pub struct InvalidLocalMaster(String);

impl LocalMaster {
    /// `None` for the URL of a cluster.
    pub fn parse(master: &str) -> Result<Option<Self>, InvalidLocalMaster> {
        if master == "local" {
            return Ok(Some(Self { cores: Some(1), max_failures: None }));
        }
        if !master.starts_with("local[") && !master.starts_with("local-cluster[") {
            return Ok(None);
        }
        let count = |text: &str| text.trim().parse().ok().filter(|count| (1..=CORES_MAX).contains(count));
        let read = || {
            // Spark's tests name workers, and the cores and MiB of each. Here all cores are in one place.
            if let Some(inside) = master.strip_prefix("local-cluster[") {
                let [workers, cores, memory] = Vec::from_iter(inside.strip_suffix(']')?.split(','))[..]
                else {
                    return None;
                };
                memory.trim().parse::<u32>().ok()?;
                let cores: u32 = count(workers)? * count(cores)?;
                return Some(Self { cores: Some(cores.min(CORES_MAX)), max_failures: None });
            }

            let inside = master.strip_prefix("local[")?.strip_suffix(']')?;
            let (cores, max_failures) = match inside.split_once(',') {
                Some((cores, failures)) => (cores, Some(count(failures)?)),
                None => (inside, None),
            };
            Some(Self { cores: if cores.trim() == "*" { None } else { Some(count(cores)?) }, max_failures })
        };
        read().map(Some).ok_or_else(|| InvalidLocalMaster(master.to_owned()))
    }

    /// On a machine that has `available`.
    pub fn cores_of(self, available: usize) -> u32 {
        self.cores.unwrap_or(available.min(CORES_MAX as usize) as u32)
    }
}

/// Whether a setting says what a cluster is to grant, and where.
pub fn is_for_clusters(key: &str) -> bool {
    use crate::settings::{EXECUTOR_CORES, EXECUTOR_MEMORY, EXECUTORS, QUEUE, Reader, TOTAL_CORES, find};
    let sizes =
        [&EXECUTOR_CORES.about, &EXECUTOR_MEMORY.about, &EXECUTORS.about, &TOTAL_CORES.about, &QUEUE.about];
    sizes.iter().any(|about| about.is_called(key))
        || find(key).is_some_and(|setting| setting.about().reader == Reader::Scheduler)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sparks_spellings_are_read() {
        let read =
            |text| LocalMaster::parse(text).unwrap().map(|local| (local.cores_of(8), local.max_failures));
        assert_eq!(read("local"), Some((1, None)));
        assert_eq!(read("local[*]"), Some((8, None)));
        assert_eq!(read("local[3]"), Some((3, None)));
        assert_eq!(read("local[*, 2]"), Some((8, Some(2))));
        assert_eq!(read("local-cluster[2, 3, 1024]"), Some((6, None)));
        assert_eq!(read("localhost:7077"), None);
        for wrong in ["local[0]", "local[]", "local[2", "local[two]", "local[2,0]", "local-cluster[2,1]"] {
            assert!(LocalMaster::parse(wrong).is_err(), "{wrong}");
        }
    }
}
