//! Amounts, places and obstacles in words.

use super::Obstacle;
use firesteel_common::{MemorySize, Resources, WorkerId};
use std::collections::BTreeMap;

const MAX_REASON_CHARS: usize = 200;

/// A reason may be a page long; the process's record has it in full.
pub(crate) fn first_line(reason: &str) -> String {
    let line = reason.lines().next().unwrap_or_default();
    line.trim_end_matches('.').chars().take(MAX_REASON_CHARS).collect()
}

/// "3 workers: 2 lack cores (most free: 2), 1 lacks memory (5 GiB)": the parts sum to the number of workers.
pub(super) fn counts(workers: &BTreeMap<WorkerId, Obstacle>) -> String {
    let total = workers.len();
    let many = |n: usize, one: &str, several: &str| format!("{n} {}", if n == 1 { one } else { several });
    let count = |wanted: fn(&Obstacle) -> bool| workers.values().filter(|o| wanted(o)).count();
    let mut parts = Vec::new();
    let too_small = workers
        .values()
        .filter_map(|o| if let Obstacle::TooSmall { capacity } = o { Some(*capacity) } else { None });
    if let Some(largest) = too_small.max_by_key(|capacity| (capacity.cores, capacity.memory_mib)) {
        let n = count(|o| matches!(o, Obstacle::TooSmall { .. }));
        let which = if n == 1 { "it has" } else { "the largest has" };
        parts.push(format!("{} ({which} {})", many(n, "is too small", "are too small"), amount(largest)));
    }
    let most_cores = workers
        .values()
        .filter_map(|o| if let Obstacle::LacksCores { free } = o { Some(*free) } else { None });
    if let Some(most) = most_cores.max() {
        let n = count(|o| matches!(o, Obstacle::LacksCores { .. }));
        parts.push(format!("{} (most free: {most})", many(n, "lacks cores", "lack cores")));
    }
    let most_memory = workers
        .values()
        .filter_map(|o| if let Obstacle::LacksMemory { free_mib } = o { Some(*free_mib) } else { None });
    if let Some(most) = most_memory.max() {
        let n = count(|o| matches!(o, Obstacle::LacksMemory { .. }));
        let free = MemorySize::from_mib(most);
        parts.push(format!("{} (most free: {free})", many(n, "lacks memory", "lack memory")));
    }
    let bare = count(|o| *o == Obstacle::LacksPython);
    if bare > 0 {
        parts.push(many(bare, "lacks PySpark", "lack PySpark"));
    }
    let unlabelled = count(|o| *o == Obstacle::LacksLabels);
    if unlabelled > 0 {
        parts.push(many(unlabelled, "lacks the labels", "lack the labels"));
    }
    let mut lacking: BTreeMap<&str, usize> = BTreeMap::new();
    for obstacle in workers.values() {
        if let Obstacle::LacksResource(name) = obstacle {
            *lacking.entry(name).or_default() += 1;
        }
    }
    parts.extend(lacking.into_iter().map(|(name, n)| format!("{} {name}", many(n, "lacks", "lack"))));
    if let Some(id) =
        workers.values().find_map(|o| if let Obstacle::KeptApart(id) = o { Some(id) } else { None })
    {
        let n = count(|o| matches!(o, Obstacle::KeptApart(_)));
        parts.push(format!("{} an application that it stays apart from ({id})", many(n, "runs", "run")));
    }
    let enough = count(|o| *o == Obstacle::HasEnough);
    if enough > 0 {
        parts.push(format!("{} as many of its executors as one may have", many(enough, "has", "have")));
    }
    let lax = count(|o| *o == Obstacle::LacksIsolation);
    if lax > 0 {
        parts.push(many(lax, "does not isolate as demanded", "do not isolate as demanded"));
    }
    let why =
        workers.values().find_map(|o| if let Obstacle::CannotLaunch { why } = o { Some(why) } else { None });
    if let Some(why) = why {
        let n = count(|o| matches!(o, Obstacle::CannotLaunch { .. }));
        parts.push(format!("{} (the last process there {why})", many(n, "is avoided", "are avoided")));
    }
    let too_few = count(|o| *o == Obstacle::TooFewAtOnce);
    if too_few > 0 {
        let text = "room for an executor but not for all that start at the same time";
        parts.push(format!("{} {text}", many(too_few, "has", "have")));
    }
    let driver = count(|o| *o == Obstacle::NoRoomForDriver);
    if driver > 0 {
        let text = "room for an executor but nowhere is room for the driver besides";
        parts.push(format!("{} {text}", many(driver, "has", "have")));
    }
    let held = workers.values().find_map(|o| if let Obstacle::HeldFor(id) = o { Some(id) } else { None });
    if let Some(id) = held {
        let n = count(|o| matches!(o, Obstacle::HeldFor(_)));
        parts.push(format!("{} for {id}", many(n, "is held", "are held")));
    }
    let full = count(|o| *o == Obstacle::DiskFull);
    if full > 0 {
        parts.push(many(full, "has a full disk", "have full disks"));
    }
    let excluded = count(|o| matches!(o, Obstacle::Excluded(_)));
    if excluded > 0 {
        parts.push(format!("{} by this application", many(excluded, "is excluded", "are excluded")));
    }
    let draining = count(|o| *o == Obstacle::Draining);
    if draining > 0 {
        parts.push(many(draining, "is being drained", "are being drained"));
    }
    let fits = count(|o| *o == Obstacle::Fits);
    if fits > 0 {
        parts.push(format!("{} room", many(fits, "has", "have")));
    }
    format!("{}: {}", many(total, "worker", "workers"), parts.join(", "))
}

/// "4 cores/8 GiB"; "512 MiB" for a driver, which needs no core.
pub(super) fn amount(r: Resources) -> String {
    let memory = MemorySize::from_mib(r.memory_mib);
    if r.cores == 0 { memory.to_string() } else { format!("{}/{memory}", cores(r.cores)) }
}

pub(super) fn cores(n: u32) -> String {
    format!("{n} core{}", if n == 1 { "" } else { "s" })
}

pub(super) fn ordinal(n: u32) -> String {
    let suffix = match (n % 100, n % 10) {
        (11..=13, _) => "th",
        (_, 1) => "st",
        (_, 2) => "nd",
        (_, 3) => "rd",
        _ => "th",
    };
    format!("{n}{suffix}")
}

#[cfg(test)]
mod tests {
    use super::ordinal;

    #[test]
    fn positions_read_as_english() {
        let text: Vec<_> = [1, 2, 3, 4, 11, 12, 13, 21, 22, 101, 111].map(ordinal).into();
        assert_eq!(text.join(" "), "1st 2nd 3rd 4th 11th 12th 13th 21st 22nd 101st 111th");
    }
}
