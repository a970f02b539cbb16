//! The shadow of an engine's process. It is no setting, so that no `SET` and no second session can leave it.

use crate::directory::{ShadowDirectory, ShadowError};
use crate::manifest::{Event, Output, Variation, now_ms};
use crate::orders::ExecutorOrders;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

const RUN_LOCALLY: &str =
    "run this job with --master 'local[*]'; if it has appended to a table already, in a new shadow";

static SHADOW: OnceLock<Shadow> = OnceLock::new();

/// Which part of a run this process is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// The driver and the executor of local mode.
    Local,
    /// The driver of a run on a cluster.
    Driver,
    Executor,
}

#[derive(Debug)]
pub struct Shadow {
    pub directory: ShadowDirectory,
    pub role: Role,
    /// See [`ShadowDirectory::store`].
    pub store: Option<String>,
    known: Mutex<Known>,
    /// Held while a catalog's file is changed.
    catalog_lock: Mutex<()>,
}

#[derive(Debug, Default)]
struct Known {
    /// Of all runs, by location.
    outputs: BTreeMap<String, Output>,
    /// Of all runs, by location and column.
    variations: BTreeMap<(String, String), Variation>,
    planned: BTreeSet<String>,
    written_in_run: BTreeSet<String>,
    /// What this run has noted. A stream would repeat it with each batch.
    noted: BTreeSet<String>,
}

impl Known {
    fn learn(&mut self, event: &Event) {
        match event {
            Event::Started { .. } => self.written_in_run.clear(),
            Event::Wrote { output, .. } => {
                // The job may have changed since an earlier run.
                if self.written_in_run.insert(output.location.clone()) && !output.is_append {
                    self.planned.remove(&output.location);
                    self.variations.retain(|(location, _), _| *location != output.location);
                }
                self.outputs.insert(output.location.clone(), output.clone());
            }
            Event::Planned { location } => {
                self.planned.insert(location.clone());
            }
            Event::Varies { location, column, variation, .. } => {
                self.variations.insert((location.clone(), column.clone()), *variation);
            }
            _ => {}
        }
    }
}

/// The directory in which a glob pattern begins. Any other path stays as it is.
fn above_pattern(path: &str) -> &str {
    match path.split_once(['*', '?', '[', '{']) {
        Some((start, _)) => start.rsplit_once('/').map_or("", |(directory, _)| directory),
        None => path,
    }
}

impl Shadow {
    /// For the rest of this process.
    pub fn enter(path: &Path) -> Result<(), ShadowError> {
        let directory = ShadowDirectory::open(path)?;
        let events = directory.events()?;
        let last_start = events.iter().rfind(|event| matches!(event, Event::Started { .. }));
        let role = match last_start {
            Some(Event::Started { is_on_cluster: true, .. }) => Role::Driver,
            _ => Role::Local,
        };

        let mut known = Known::default();
        events.iter().for_each(|event| known.learn(event));
        let store = directory.store()?;
        Self::install(directory, role, store, known);
        Ok(())
    }

    /// For the rest of this process, whose supervisor has to have taken the disks and its children's network.
    pub fn enter_as_executor(scratch: &Path, orders: ExecutorOrders) -> Result<(), ShadowError> {
        let directory = ShadowDirectory::of_executor(scratch);
        if !directory.manifest().is_file() {
            return Err(ShadowError::NotConfined);
        }

        Self::install(directory, Role::Executor, Some(orders.store), Known::default());
        Ok(())
    }

    fn install(directory: ShadowDirectory, role: Role, store: Option<String>, known: Known) {
        let known = Mutex::new(known);
        SHADOW.get_or_init(|| Self { directory, role, store, known, catalog_lock: Mutex::default() });
    }

    pub fn current() -> Option<&'static Self> {
        SHADOW.get()
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Unless this run has noted something with the same `identity`.
    fn note_once(&self, identity: String, event: &Event) -> Result<(), ShadowError> {
        let mut known = self.known();
        if !known.noted.contains(&identity) {
            self.directory.note(event)?;
            known.noted.insert(identity);
            known.learn(event);
        }
        Ok(())
    }

    pub fn note(&self, event: &Event) -> Result<(), ShadowError> {
        self.note_once(format!("{event:?}"), event)
    }

    /// Workers see the real disks, so on a cluster this fails for what the shadow has changed there.
    pub fn note_input(&self, location: String) -> Result<(), ShadowError> {
        if self.is_on_disk_of_cluster(&location)
            && self.directory.has_changed_on_disk(above_pattern(&location).as_ref())
        {
            let what =
                format!("a read of {location} on a cluster, whose workers lack the shadow's changes to it");
            return Err(ShadowError::Refused(self.refuse(&what, RUN_LOCALLY)));
        }
        self.note(&Event::Read { location })
    }

    /// Before any write.
    pub fn note_output(&self, output: Output, source_line: &str) -> Result<(), ShadowError> {
        if self.is_on_disk_of_cluster(&output.location) {
            let what = format!(
                "a write to {} on a cluster, where only object stores and HDFS are diverted",
                output.location
            );
            return Err(ShadowError::Refused(self.refuse(&what, RUN_LOCALLY)));
        }

        let identity = format!("{output:?}");
        let event = Event::Wrote { output, source_line: source_line.to_owned(), time_ms: now_ms() };
        self.note_once(identity, &event)
    }

    /// What the runs have changed on this machine's disks, and a cluster's executors would find unchanged. Caches do not count.
    pub fn unseen_by_executors(&self) -> impl Iterator<Item = std::path::PathBuf> {
        let is_cache =
            |name: &str| matches!(name, ".cache" | "__pycache__") || name.starts_with("hsperfdata_");
        let placeholders = fs::read(self.directory.placeholders()).unwrap_or_default();
        let is_placeholder = move |path: &Path| {
            placeholders.split(|byte| *byte == 0).any(|own| own == path.as_os_str().as_encoded_bytes())
        };
        let changed = (self.role == Role::Driver).then(|| self.directory.changed_on_disk(Path::new("/")));
        changed.into_iter().flatten().filter(move |path| {
            !is_placeholder(path) && !path.iter().filter_map(|name| name.to_str()).any(is_cache)
        })
    }

    fn is_on_disk_of_cluster(&self, location: &str) -> bool {
        self.role == Role::Driver && location.starts_with('/')
    }

    /// Notes the refusal, so that it is reported even if the script catches the error. Returns the error's message.
    pub fn refuse(&self, what: &str, way_out: &str) -> String {
        let unnoted = self.note(&Event::Refused { what: what.to_owned() }).err();
        let unnoted = unnoted.map(|error| format!(" ({error})")).unwrap_or_default();
        format!("a shadow run refuses {what}; {way_out}{unnoted}")
    }

    /// All that the manifest has. An executor's driver asks for them.
    pub fn refusals(&self) -> Result<Vec<String>, ShadowError> {
        let refusals = self.directory.events()?.into_iter().filter_map(|event| match event {
            Event::Refused { what } => Some(what),
            _ => None,
        });
        Ok(refusals.collect())
    }

    /// Where recordings are: the executors of a cluster can write only to the shadow's store.
    pub fn recordings(&self) -> String {
        match &self.store {
            Some(store) => format!("{store}/recordings"),
            None => self.directory.recordings().display().to_string(),
        }
    }

    /// Those of all runs so far.
    pub fn outputs(&self) -> Vec<Output> {
        self.known().outputs.values().cloned().collect()
    }

    /// The locations of the outputs in which a column of this name varies.
    pub fn variations_of(&self, column: &str) -> Vec<(String, Variation)> {
        let known = self.known();
        let named = known.variations.iter().filter(|((_, name), _)| name == column);
        named.map(|((location, _), variation)| (location.clone(), *variation)).collect()
    }

    /// Notes how the columns of rows that are written to `location` vary, together with the rows that it has.
    pub fn note_variations(
        &self,
        location: &str,
        columns: impl IntoIterator<Item = (String, Option<Variation>)>,
    ) -> Result<(), ShadowError> {
        let has_rows = self.known().planned.contains(location);
        if !has_rows {
            self.note(&Event::Planned { location: location.to_owned() })?;
        }

        for (position, (column, new)) in columns.into_iter().enumerate() {
            let earlier = self.known().variations.get(&(location.to_owned(), column.clone())).copied();
            if let Some(variation) = if has_rows { Variation::of_union(earlier, new) } else { new } {
                self.note(&Event::Varies { location: location.to_owned(), column, position, variation })?;
            }
        }
        Ok(())
    }

    /// What the runs have changed in the catalog with this file name.
    pub fn catalog<T: DeserializeOwned + Default>(&self, name: &str) -> Result<T, ShadowError> {
        let path = self.directory.catalogs().join(name);
        match fs::read(&path) {
            Ok(json) => serde_json::from_slice(&json).map_err(|source| ShadowError::Damaged { path, source }),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(T::default()),
            Err(error) => Err(ShadowError::at(&path)(error)),
        }
    }

    /// In one step, also for a process that is killed.
    pub fn change_catalog<T: Serialize + DeserializeOwned + Default, R>(
        &self,
        name: &str,
        change: impl FnOnce(&mut T) -> R,
    ) -> Result<R, ShadowError> {
        let _alone = self.catalog_lock.lock().unwrap_or_else(PoisonError::into_inner);
        let mut changes = self.catalog(name)?;
        let outcome = change(&mut changes);

        let directory = self.directory.catalogs();
        let store = || -> io::Result<()> {
            fs::create_dir_all(&directory)?;
            fs::write(directory.join(".next"), serde_json::to_vec(&changes)?)?;
            fs::rename(directory.join(".next"), directory.join(name))
        };
        store().map_err(ShadowError::at(&directory))?;
        Ok(outcome)
    }
}
