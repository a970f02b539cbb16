//! What a statement tells the manifest of a shadow run. Outside of one, none of this does anything.

mod variations;

use crate::context::StatementContext;
use crate::extensions::lock;
use datafusion::logical_expr::LogicalPlan;
use firesteel_shadow::{Event, Output, OutputKind, Shadow, ShadowError};
use firesteel_sources::shadow::{REFUSED_STATE, plain_location};
use firesteel_spark_tree::{Condition, Options};
use std::collections::BTreeMap;
use std::sync::Mutex;

/// The options of a write that a reader of its files needs too.
const READER_OPTIONS: [&str; 8] =
    ["sep", "delimiter", "header", "quote", "escape", "encoding", "linesep", "rowtag"];
/// How the settings begin by which a catalog or a store is found.
const PLACE_SETTINGS: [&str; 7] = [
    "firesteel.store.",
    "spark.sql.catalog",
    "spark.sql.warehouse.dir",
    "spark.hadoop.",
    "spark.hive.",
    "hive.",
    "fs.",
];

/// The output that a statement is writing.
#[derive(Default)]
struct CurrentOutput(Mutex<Option<String>>);

/// A write that the manifest does not know would not be compared, so it fails.
fn unnoted(error: ShadowError) -> Condition {
    Condition::new("SHADOW_FAILED", "58030", error.to_string())
}

pub fn refusal(shadow: &Shadow, what: &str, way_out: &str) -> Condition {
    Condition::new("SHADOW_REFUSED", REFUSED_STATE, shadow.refuse(what, way_out))
}

/// Those whose names and values hold no secret.
pub fn without_secrets<'a>(
    all: impl IntoIterator<Item = (&'a String, &'a String)>,
) -> BTreeMap<String, String> {
    let plain = all
        .into_iter()
        .filter(|(name, value)| firesteel_common::redacted_value(name, value) == value.as_str());
    plain.map(|(name, value)| (name.clone(), value.clone())).collect()
}

fn is_within(location: &str, directory: &str) -> bool {
    location.strip_prefix(directory).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl StatementContext<'_> {
    pub(crate) fn note_inputs(&self, paths: &[String]) -> Result<(), Condition> {
        let Some(shadow) = Shadow::current() else { return Ok(()) };
        let mut locations = paths.iter().map(|path| plain_location(path)).filter(|path| path.contains('/'));
        locations.try_for_each(|location| shadow.note(&Event::Read { location })).map_err(unnoted)
    }

    /// Before plain files are written.
    pub fn note_files(&self, path: &str, format: &str, options: &Options) -> Result<(), Condition> {
        self.note_output(|| {
            let for_readers = options.iter().filter(|(name, _)| READER_OPTIONS.contains(&name.as_str()));
            let options = for_readers.map(|(name, value)| (name.clone(), value.clone())).collect();
            Output { format: Some(format.to_lowercase()), options, ..Output::files(path) }
        })
    }

    /// Before any write.
    pub fn note_output(&self, output: impl FnOnce() -> Output) -> Result<(), Condition> {
        let Some(shadow) = Shadow::current() else { return Ok(()) };
        let mut output = output();
        output.location = plain_location(&output.location);

        // A sink's staging directory, and the files of a recording, are a part of what has been noted. Exports for a comparison are no outputs.
        let current = self.extensions.get::<CurrentOutput>();
        let mut current = lock(&current.0);
        let is_part = |noted: &str| noted != output.location && is_within(&output.location, noted);
        let is_own = [shadow.directory.recordings(), shadow.directory.scratch()]
            .iter()
            .any(|own| is_part(&own.to_string_lossy()));
        if is_own || current.as_deref().is_some_and(is_part) {
            return Ok(());
        }

        if output.kind != OutputKind::Checkpoint {
            *current = Some(output.location.clone());
        }
        let settings = self.functions.conf.all().iter();
        output.settings = without_secrets(
            settings.filter(|(name, _)| PLACE_SETTINGS.iter().any(|start| name.starts_with(start))),
        );
        shadow.note_output(output, &self.label).map_err(unnoted)
    }

    /// If `plan` is a write, notes the columns that another run would fill differently.
    pub(crate) fn note_variations(&self, plan: &LogicalPlan) -> Result<(), Condition> {
        let (Some(shadow), LogicalPlan::Dml(write)) = (Shadow::current(), plan) else { return Ok(()) };
        let Some(location) = lock(&self.extensions.get::<CurrentOutput>().0).clone() else { return Ok(()) };

        let of_scan = |scan: &LogicalPlan, column: &str| {
            let is_read = |output: &str| {
                let files = firesteel_spark_files::files_of(scan).unwrap_or_default();
                files.iter().any(|file| is_within(&plain_location(file), output))
            };
            shadow
                .variations_of(column)
                .into_iter()
                .filter(|(output, _)| is_read(output))
                .map(|(_, variation)| variation)
                .max()
        };
        let found = variations::of_columns(&write.input, self.functions.now, &of_scan);
        for (field, variation) in write.target.schema().fields().iter().zip(found) {
            let Some(variation) = variation else { continue };
            let column = field.name().clone();
            shadow.note(&Event::Varies { location: location.clone(), column, variation }).map_err(unnoted)?;
        }
        Ok(())
    }
}
