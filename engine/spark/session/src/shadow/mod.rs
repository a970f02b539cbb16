//! What a statement tells the manifest of a shadow run. Outside of one, none of this does anything.

mod variations;

use crate::context::StatementContext;
use crate::extensions::lock;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::logical_expr::LogicalPlan;
use firesteel_shadow::{Output, OutputKind, Shadow, ShadowError, Variation};
use firesteel_sources::catalog::TableMetadata;
use firesteel_sources::shadow::{condition_of, plain_location};
use firesteel_spark_python::Environment;
use firesteel_spark_tree::{Condition, Options, SaveMode};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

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

/// What is known of a statement's write.
#[derive(Default)]
struct Writing {
    location: Mutex<Option<String>>,
    is_append: AtomicBool,
    /// The variations of the columns of rows that it has pinned, by the names of their scan and of the column.
    pinned: Mutex<BTreeMap<(String, String), Variation>>,
}

/// A write that the manifest does not know would not be compared, so it fails.
fn unnoted(error: ShadowError) -> Condition {
    let (name, sqlstate) = condition_of(&error);
    Condition::new(name, sqlstate, error.to_string())
}

pub fn refusal(shadow: &Shadow, what: &str, way_out: &str) -> Condition {
    unnoted(ShadowError::Refused(shadow.refuse(what, way_out)))
}

/// On a cluster, a function would read the real file where the script has written another. Nothing can tell which files a
/// function opens, so none runs once there is such a file, unless that is a log or is sent along.
pub(crate) fn check_functions(environment: &Environment) -> Result<(), Condition> {
    let Some(shadow) = Shadow::current() else { return Ok(()) };
    let is_harmless = |path: &Path| {
        path.extension().is_some_and(|extension| extension == "log")
            || path.iter().any(|name| name.to_str().is_some_and(|name| environment.files.contains_key(name)))
    };

    match shadow.unseen_by_executors().find(|path| !is_harmless(path)) {
        Some(file) => {
            let what = format!(
                "functions on a cluster after a change of {}, which the workers do not see",
                file.display()
            );
            Err(refusal(shadow, &what, "send that file with addFile or --files, or use --master 'local[*]'"))
        }
        None => Ok(()),
    }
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
        locations.try_for_each(|location| shadow.note_input(location)).map_err(unnoted)
    }

    /// Before the connector notes the output.
    pub(crate) fn note_mode(&self, mode: SaveMode) {
        if Shadow::current().is_some() {
            self.extensions.get::<Writing>().is_append.store(mode == SaveMode::Append, Ordering::Relaxed);
        }
    }

    /// For a statement that changes which rows a table's directory has, without writing any.
    pub(crate) fn note_changed_table(&self, table: &TableMetadata) -> Result<(), Condition> {
        // Only its catalog knows the current version of an Iceberg table, and its commits are noted by that name.
        match table.files().filter(|files| !files.format.eq_ignore_ascii_case("iceberg")) {
            Some(files) => self.note_output(|| Output::files(&files.location)),
            None => Ok(()),
        }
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
        if output.recording.is_none() {
            output.location = plain_location(&output.location);
            output.is_append |= self.stream_events.is_some()
                || self.extensions.get::<Writing>().is_append.load(Ordering::Relaxed);
        }

        // A sink's staging directory, and the files of a recording, are a part of what has been noted. Exports for a comparison are no outputs.
        let current = self.extensions.get::<Writing>();
        let mut current = lock(&current.location);
        let is_part = |noted: &str| noted != output.location && is_within(&output.location, noted);
        let scratch = shadow.directory.scratch().display().to_string();
        let is_own = [shadow.recordings(), scratch].iter().chain(&shadow.store).any(|own| is_part(own));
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

    fn variations(&self, shadow: &Shadow, plan: &LogicalPlan) -> Vec<Option<Variation>> {
        let pinned = lock(&self.extensions.get::<Writing>().pinned).clone();
        let of_scan = |scan: &LogicalPlan, column: &str| {
            let is_read = |output: &str| {
                let files = firesteel_spark_files::files_of(scan).unwrap_or_default();
                files.iter().any(|file| is_within(&plain_location(file), output))
            };
            let of_outputs = shadow.variations_of(column).into_iter().filter(|(output, _)| is_read(output));
            let of_pinned = match scan {
                LogicalPlan::TableScan(scan) => pinned.get(&(scan.table_name.to_string(), column.to_owned())),
                _ => None,
            };
            let found = of_outputs.map(|(_, variation)| variation).chain(of_pinned.copied());
            found.map(Some).reduce(Variation::of_union)?
        };
        variations::of_columns(plan, self.functions.now, &of_scan)
    }

    /// `stored` scans the rows of `plan`, and no longer shows how they were made.
    pub(crate) fn note_pinned(&self, plan: &LogicalPlan, stored: &LogicalPlan) {
        let Some(shadow) = Shadow::current() else { return };
        let found = self.variations(shadow, plan);
        let writing = self.extensions.get::<Writing>();

        let _ = stored.apply(|node| {
            if let LogicalPlan::TableScan(scan) = node {
                for (field, variation) in scan.projected_schema.fields().iter().zip(&found) {
                    let key = (scan.table_name.to_string(), field.name().clone());
                    lock(&writing.pinned).extend(variation.map(|variation| (key, variation)));
                }
            }
            Ok(TreeNodeRecursion::Continue)
        });
    }

    /// If `plan` is a write, notes the columns that another run would fill differently.
    pub(crate) fn note_variations(&self, plan: &LogicalPlan) -> Result<(), Condition> {
        let (Some(shadow), LogicalPlan::Dml(write)) = (Shadow::current(), plan) else { return Ok(()) };
        let Some(location) = lock(&self.extensions.get::<Writing>().location).clone() else { return Ok(()) };

        let found = self.variations(shadow, &write.input);
        let schema = write.target.schema();
        let names = schema.fields().iter().map(|field| field.name().clone());
        shadow.note_variations(&location, names.zip(found)).map_err(unnoted)
    }
}
