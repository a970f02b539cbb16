//! Which user id an application gets from the worker's range.
//!
//! The directories that belong to an application say it, so that it is the same after a restart of the worker and free again when
//! nothing of the application is left.

use firesteel_common::ApplicationId;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::{Mutex, PoisonError};

/// User ids that are the worker's to give, first and last.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UserRange {
    first: u32,
    last: u32,
}

/// Text that is no range of users.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} is not a range of user ids: write FIRST-LAST, like 700000-700999, beyond those of people and services"
)]
pub struct InvalidUserRange(String);

/// Lower ids belong to the system's own users and to people.
const FIRST_MIN: u32 = 60_000;

impl FromStr for UserRange {
    type Err = InvalidUserRange;
    fn from_str(text: &str) -> Result<Self, InvalidUserRange> {
        let parse = || {
            let (first, last) = text.split_once('-')?;
            let (first, last) = (first.trim().parse().ok()?, last.trim().parse().ok()?);
            // 65534 is nobody, and the largest number means "none".
            let taken = |id: u32| (first..=last).contains(&id);
            let valid =
                first >= FIRST_MIN && first <= last && !taken(65_534) && !taken(65_535) && last < u32::MAX;
            valid.then_some(Self { first, last })
        };
        parse().ok_or_else(|| InvalidUserRange(text.to_owned()))
    }
}

impl UserRange {
    pub fn first(self) -> u32 {
        self.first
    }

    pub fn ids(self) -> std::ops::RangeInclusive<u32> {
        self.first..=self.last
    }

    /// All of them, beginning with one that depends on the application: where it is free, the application has the same user on every
    /// worker, and its executors can write to a shared directory together.
    fn from(self, application: &ApplicationId) -> impl Iterator<Item = u32> {
        let digest = Sha256::digest(application.as_str());
        let number = digest.iter().take(8).fold(0, |number, byte| number << 8 | u64::from(*byte));
        let count = u64::from(self.last - self.first) + 1;
        (0..count).map(move |step| self.first + ((number % count + step) % count) as u32)
    }
}

/// Gives user ids to applications.
#[derive(Debug)]
pub struct Users {
    range: UserRange,
    given: Mutex<BTreeMap<ApplicationId, u32>>,
}

impl Users {
    pub fn new(range: UserRange) -> Self {
        Self { range, given: Mutex::default() }
    }

    /// `directories`: those that hold one directory per application, named after it.
    /// `None` when every id of the range is taken.
    pub fn user(&self, application: &ApplicationId, directories: &[PathBuf]) -> Option<u32> {
        let mut given = self.given.lock().unwrap_or_else(PoisonError::into_inner);
        given.retain(|other, _| {
            other == application || directories.iter().any(|d| d.join(other.as_str()).exists())
        });
        let mut taken: BTreeMap<u32, ApplicationId> =
            given.iter().map(|(app, id)| (*id, app.clone())).collect();
        for directory in directories {
            for entry in std::fs::read_dir(directory).into_iter().flatten().flatten() {
                let Some(owner) =
                    entry.file_name().to_str().and_then(|name| name.parse::<ApplicationId>().ok())
                else {
                    continue;
                };
                for id in owners(&entry.path()) {
                    taken.entry(id).or_insert_with(|| owner.clone());
                }
            }
        }
        let range = self.range.first..=self.range.last;
        let own =
            taken.iter().find(|(id, owner)| *owner == application && range.contains(id)).map(|(id, _)| *id);
        let id = own.or_else(|| self.range.from(application).find(|id| !taken.contains_key(id)))?;
        given.insert(application.clone(), id);
        Some(id)
    }
}

/// The owners of an application's directory and of its processes' directories in it.
fn owners(path: &Path) -> Vec<u32> {
    let own = std::fs::symlink_metadata(path).into_iter();
    let inner =
        std::fs::read_dir(path).into_iter().flatten().flatten().filter_map(|entry| entry.metadata().ok());
    own.chain(inner).map(|metadata| metadata.uid()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn ranges_are_read_and_dangerous_ones_refused() {
        assert_eq!("700000-700009".parse(), Ok(UserRange { first: 700_000, last: 700_009 }));
        for bad in
            ["", "0-10", "1000-2000", "700000", "700009-700000", "65000-66000", "700000-4294967295", "a-b"]
        {
            assert!(bad.parse::<UserRange>().is_err(), "{bad}");
        }
    }

    #[test]
    fn applications_have_users_of_their_own_while_they_have_directories() {
        let dir = tempfile::tempdir().unwrap();
        let directories = [dir.path().join("work"), dir.path().join("shuffle")];
        let users = Users::new("700000-700001".parse().unwrap());
        let app = |n: u32| format!("app-{n}").parse::<ApplicationId>().unwrap();
        for n in [1, 2] {
            std::fs::create_dir_all(directories[0].join(app(n).as_str())).unwrap();
        }
        let [first, second] = [1, 2].map(|n| users.user(&app(n), &directories).unwrap());
        assert_eq!(BTreeSet::from([first, second]), BTreeSet::from([700_000, 700_001]));
        assert_eq!(users.user(&app(1), &directories), Some(first));
        assert_eq!(users.user(&app(3), &directories), None);
        std::fs::remove_dir(directories[0].join("app-1")).unwrap();
        assert_eq!(users.user(&app(3), &directories), Some(first));
    }

    #[test]
    fn workers_that_have_never_met_give_an_application_the_same_user() {
        let range: UserRange = "700000-700999".parse().unwrap();
        let id: ApplicationId = "app-7".parse().unwrap();
        let busy = tempfile::tempdir().unwrap();
        std::fs::create_dir(busy.path().join("app-1")).unwrap();
        let on_busy = Users::new(range);
        on_busy.user(&"app-1".parse().unwrap(), &[busy.path().to_owned()]);
        assert_eq!(on_busy.user(&id, &[busy.path().to_owned()]), Users::new(range).user(&id, &[]));
    }
}
