//! How many connections a port has open, and from where.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Where the limit of open files allows for more.
const CONNECTIONS_MAX: usize = 16_384;
/// macOS has no hard limit of open files, and refuses a soft one above this.
const MACOS_OPEN_MAX: u64 = 10_240;

/// Lets this process open as many files as it may; a launcher's limit of 1024 is soon reached by connections. What it starts sets
/// limits of its own.
pub fn raise_open_files_limit() {
    let limit = getrlimit(Resource::Nofile);
    let highest = limit.maximum.unwrap_or(MACOS_OPEN_MAX);
    let current = limit.current.map(|current| current.max(highest));
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current, ..limit }) {
        tracing::warn!("cannot raise the limit of open files: {error}");
    }
}

/// The connections of one port. Cloning shares them.
#[derive(Debug, Clone)]
pub struct Open {
    by_address: Arc<Mutex<HashMap<IpAddr, usize>>>,
    max: usize,
}

impl Open {
    pub fn new(max: usize) -> Self {
        Self { by_address: Arc::default(), max }
    }

    /// Files and other ports need descriptors, too.
    pub fn for_this_process() -> Self {
        let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        Self::new(usize::try_from(files / 2).unwrap_or(usize::MAX).min(CONNECTIONS_MAX))
    }

    fn counts(&self) -> MutexGuard<'_, HashMap<IpAddr, usize>> {
        self.by_address.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// `None`: there are too many, or too many from there. Who is on this machine has other ways to fill it.
    pub fn take(&self, from: IpAddr) -> Option<Place> {
        let mut counts = self.counts();
        let all: usize = counts.values().sum();
        let own = counts.get(&from).copied().unwrap_or(0);
        if all >= self.max || (own >= self.max / 2 && !from.to_canonical().is_loopback()) {
            return None;
        }
        counts.insert(from, own + 1);
        Some(Place { open: self.clone(), from })
    }
}

/// Of one connection, for as long as it is open.
#[derive(Debug)]
pub struct Place {
    open: Open,
    from: IpAddr,
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut counts = self.open.counts();
        if let Some(count) = counts.get_mut(&self.from) {
            *count -= 1;
            if *count == 0 {
                counts.remove(&self.from);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_machine_gets_half_of_the_places() {
        let open = Open::new(4);
        let [far, other, near] = ["10.0.0.1", "10.0.0.2", "127.0.0.1"].map(|host| host.parse().unwrap());
        let _two = [open.take(far).unwrap(), open.take(far).unwrap()];
        assert!(open.take(far).is_none());
        let third = open.take(other).unwrap();
        let _fourth = open.take(near).unwrap();
        assert!(open.take(near).is_none(), "that were all");
        drop(third);
        assert_eq!(open.counts().get(&other), None, "nothing is kept of who has gone");
        let _near: Vec<_> = std::iter::from_fn(|| open.take(near)).collect();
        assert_eq!(open.counts()[&near], 2);
    }

    #[test]
    fn the_limit_of_open_files_is_as_high_as_it_may_be() {
        raise_open_files_limit();
        let limit = getrlimit(Resource::Nofile);
        assert_eq!(limit.current, limit.maximum);
    }
}
