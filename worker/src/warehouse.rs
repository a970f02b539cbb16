//! What a launch gets of the cluster's warehouse: its directory, which is closed to other accounts, or the keys of its store.

use crate::probe::Isolation;
use crate::processes::Launch;
use crate::sandbox::files::EngineOnly;
use crate::sandbox::spec::{DiskLimit, Sandbox};
use firesteel_common::warehouse::{KEYS_FILE, on_disk, store_settings};
use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// No grants count, so it is a data directory like any other.
    Open,
    /// The engine gets it, and keeps it from users' code.
    EngineOnly,
    /// The driver is the user's own, and could give its executors any plan.
    Hidden,
}

pub struct Warehouse {
    place: Place,
    pub access: Access,
}

enum Place {
    /// The path has no links. The group is that of all users of `--run-as`.
    Disk {
        path: PathBuf,
        group: Option<u32>,
    },
    Store {
        keys: BTreeMap<String, String>,
    },
}

impl Warehouse {
    /// For a closed sandbox, which can allow or hide only what exists. The error is in words for the user.
    pub async fn prepare(launch: &Launch, isolation: &Isolation) -> Result<Option<Self>, String> {
        let access = match launch.user.as_ref().filter(|user| user.guarded_warehouse.is_some()) {
            None => Access::Open,
            Some(user) if user.is_trusted => Access::EngineOnly,
            Some(_) => Access::Hidden,
        };
        let (path, group) = (on_disk(&launch.warehouse).map(PathBuf::from), isolation.shared_group());
        let keys = isolation.wishes().warehouse_keys.clone().filter(|_| access == Access::EngineOnly);

        let prepared = tokio::task::spawn_blocking(move || match path {
            Some(path) => {
                // A job that uses no table still runs, and one that does is told why it cannot.
                if let Err(error) = close(&path, access != Access::Open, group) {
                    tracing::warn!(
                        "cannot create the warehouse {} or close it to other accounts: {error}",
                        path.display()
                    );
                }
                Some(Ok(Place::Disk { path: crate::config::real(&path), group }))
            }
            None => keys.map(|file| read_keys(&file).map(|keys| Place::Store { keys })),
        });
        let place = prepared.await.map_err(|error| format!("cannot look at the warehouse: {error}"))?;
        Ok(place.transpose()?.map(|place| Self { place, access }))
    }

    /// `private`: the directory of a trusted engine.
    pub fn add_to(
        self,
        sandbox: &mut Sandbox,
        private: PathBuf,
        map_outputs: Option<PathBuf>,
    ) -> io::Result<()> {
        let warehouse = match self.place {
            Place::Disk { path, .. } if self.access == Access::Hidden => {
                sandbox.files.hidden.push(path);
                return Ok(());
            }
            Place::Disk { path, group } => {
                sandbox.warehouse_group = group;
                sandbox.files.data_dirs.get_or_insert_default().push(path.clone());
                Some(path)
            }
            Place::Store { keys } => {
                fs::write(private.join(KEYS_FILE), serde_json::to_vec(&keys)?)?;
                None
            }
        };

        if self.access == Access::EngineOnly {
            let of_scratch = sandbox.limits.disk.first().cloned();
            sandbox.limits.disk.extend(of_scratch.map(|limit| DiskLimit { dir: private.clone(), ..limit }));
            sandbox.files.own.push(private.clone());
            let private = [private].into_iter().chain(map_outputs).collect();
            sandbox.files.engine_only = Some(EngineOnly { warehouse, private });
        }
        Ok(())
    }
}

/// The file of `--warehouse-keys`. It is read for each launch, so that keys can be changed without a restart.
pub fn read_keys(file: &Path) -> Result<BTreeMap<String, String>, String> {
    let read = || {
        let text = firesteel_common::text::decode_read(fs::read(file)).map_err(|error| error.to_string())?;
        match fs::metadata(file).is_ok_and(|found| found.mode() & 0o007 == 0) {
            true => store_settings(&text),
            false => Err("others may read it".to_owned()),
        }
    };
    read().map_err(|why| format!("--warehouse-keys {} cannot be used: {why}", file.display()))
}

fn close(path: &Path, is_guarded: bool, group: Option<u32>) -> io::Result<()> {
    if !path.is_dir() {
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    } else if !is_guarded {
        return Ok(());
    }

    let found = fs::metadata(path)?;
    if group.is_some_and(|group| group != found.gid()) {
        std::os::unix::fs::chown(path, None, group)?;
    }
    let (mode, closed) = (found.mode() & 0o7777, closed_mode(found.mode() & 0o7777, group.is_some()));
    if mode == closed { Ok(()) } else { fs::set_permissions(path, Permissions::from_mode(closed)) }
}

/// A group keeps its rights where an operator has evidently chosen them: others have none, or it may write.
fn closed_mode(mode: u32, has_own_users: bool) -> u32 {
    match mode {
        _ if has_own_users => 0o2770,
        _ if mode & 0o007 == 0 || mode & 0o020 != 0 => mode & !0o007,
        _ => mode & !0o077,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_guarded_warehouse_is_closed_to_other_accounts() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("new/warehouse");
        let mode = || path.metadata().unwrap().mode() & 0o7777;
        close(&path, false, None).unwrap();
        assert_eq!(mode(), 0o700);

        for (before, is_guarded, after) in
            [(0o755, false, 0o755), (0o755, true, 0o700), (0o750, true, 0o750), (0o2775, true, 0o2770)]
        {
            fs::set_permissions(&path, Permissions::from_mode(before)).unwrap();
            close(&path, is_guarded, None).unwrap();
            assert_eq!(mode(), after, "{before:o}");
        }
    }
}
