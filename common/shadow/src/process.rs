//! The shadow of an engine's process. It is no setting, so that no `SET` and no second session can leave it.

use crate::directory::{ShadowDirectory, ShadowError};
use crate::manifest::{Event, Output, Variation, now_ms};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

static SHADOW: OnceLock<Shadow> = OnceLock::new();

#[derive(Debug)]
pub struct Shadow {
    pub directory: ShadowDirectory,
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
                if self.written_in_run.insert(output.location.clone()) {
                    self.variations.retain(|(location, _), _| *location != output.location);
                }
                self.outputs.insert(output.location.clone(), output.clone());
            }
            Event::Varies { location, column, variation, .. } => {
                self.variations.insert((location.clone(), column.clone()), *variation);
            }
            _ => {}
        }
    }
}

impl Shadow {
    /// For the rest of this process.
    pub fn enter(path: &Path) -> Result<(), ShadowError> {
        let directory = ShadowDirectory::open(path)?;
        let mut known = Known::default();
        directory.events()?.iter().for_each(|event| known.learn(event));
        SHADOW.get_or_init(|| Self { directory, known: Mutex::new(known), catalog_lock: Mutex::default() });
        Ok(())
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

    pub fn note_output(&self, output: Output, source_line: &str) -> Result<(), ShadowError> {
        let identity = format!("{output:?}");
        let event = Event::Wrote { output, source_line: source_line.to_owned(), time_ms: now_ms() };
        self.note_once(identity, &event)
    }

    /// Notes the refusal, so that it is reported even if the script catches the error. Returns the error's message.
    pub fn refuse(&self, what: &str, way_out: &str) -> String {
        let unnoted = self.note(&Event::Refused { what: what.to_owned() }).err();
        let unnoted = unnoted.map(|error| format!(" ({error})")).unwrap_or_default();
        format!("a shadow run refuses {what}; {way_out}{unnoted}")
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
