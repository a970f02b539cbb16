//! The state with which a query starts: that of its last commit's manifest, or else migrated from format 1.

use super::files::OperatorFiles;
use super::{OperatorState, State};
use crate::batch::failed;
use crate::checkpoint::Checkpoint;
use datafusion::error::DataFusionError;
use firesteel_spark_plans::Clock;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_tree::Condition;
use firesteel_state::{Manifest, Migration, Segment, Sizes, StoreManifest, StoreSchema};
use std::collections::HashMap;

const OTHER_OPERATORS: &str =
    "the query has other aggregations, deduplications or joins of streams than it had";

/// An operator as the first pass finds it.
pub struct OperatorSchema {
    pub name: &'static str,
    pub clock: Clock,
    pub stores: Vec<StoreSchema>,
}

/// Has `STORE/BATCH`.
pub fn format_1(checkpoint: &Checkpoint) -> Directory {
    checkpoint.directory.below("state").below("firesteel")
}

impl State {
    /// As it was after the batch before `next_batch`.
    pub fn load(
        cx: &StatementContext<'_>,
        checkpoint: &Checkpoint,
        schemas: Vec<OperatorSchema>,
        next_batch: u64,
    ) -> Result<Self, Condition> {
        let root = checkpoint.directory.below("state");
        if !root.numbers()?.is_empty() {
            return Err(checkpoint
                .directory
                .unusable("Spark has written its state, and only checkpoints without state move over"));
        }

        let runtime = cx.engine.context().runtime_env();
        let own = root.below("firesteel-2");
        let operator = |(number, schema)| {
            OperatorState::new(schema, OperatorFiles::new(own.below(number), next_batch, &runtime))
        };
        let mut state = Self { operators: schemas.into_iter().enumerate().map(operator).collect() };
        let Some(last) = next_batch.checked_sub(1) else { return Ok(state) };

        match checkpoint.manifest(last)? {
            Some(manifest) => state.restore(checkpoint, manifest)?,
            None if format_1(checkpoint).numbers()?.len() == state.stores().count() => {
                state.migrate(cx, checkpoint, last)?
            }
            None if own.numbers()?.is_empty() => return Err(checkpoint.directory.unusable(OTHER_OPERATORS)),
            None => {
                return Err(checkpoint
                    .directory
                    .unusable(format!("commits/{last} is missing, or lacks the line that names the state")));
            }
        }
        Ok(state)
    }

    fn restore(&mut self, checkpoint: &Checkpoint, manifest: Manifest) -> Result<(), Condition> {
        if manifest
            .operators
            .iter()
            .map(Vec::len)
            .ne(self.operators.iter().map(|operator| operator.stores.len()))
        {
            return Err(checkpoint.directory.unusable(OTHER_OPERATORS));
        }

        for (operator, stores) in self.operators.iter_mut().zip(manifest.operators) {
            let directory = &operator.files.directory;
            if let Some((new, old)) =
                operator.stores.iter().zip(&stores).find(|(new, old)| new.schema != old.schema)
            {
                return Err(other_schema(
                    directory,
                    &old.schema.signature,
                    new.schema.keys == old.schema.keys,
                ));
            }
            check_sizes(directory, &stores)?;
            operator.stores = stores;
        }
        Ok(())
    }

    /// The new files count from the next commit on, so a kill before that changes nothing.
    fn migrate(
        &mut self,
        cx: &StatementContext<'_>,
        checkpoint: &Checkpoint,
        last: u64,
    ) -> Result<(), Condition> {
        let runtime = cx.engine.context().runtime_env();
        let mut numbers = 0..;
        for operator in &mut self.operators {
            for (store, number) in operator.stores.iter_mut().zip(&mut numbers) {
                let segments = OperatorFiles::new(format_1(checkpoint).below(number), last, &runtime);
                *store = migrated(&store.schema, &segments, last, &operator.files)?;
            }
        }
        Ok(())
    }
}

fn migrated(
    schema: &StoreSchema,
    segments: &OperatorFiles,
    last: u64,
    files: &OperatorFiles,
) -> Result<StoreManifest, Condition> {
    let unusable = |batch: u64, error: DataFusionError| {
        Condition::found_in(&error.message())
            .unwrap_or_else(|| segments.directory.below(batch).unusable(error.message()))
    };
    let open = |batch: u64| {
        let segment =
            Segment::open(segments.open_once(&batch.to_string())?).map_err(|error| unusable(batch, error))?;
        match segment.fits(schema) {
            true => Ok(segment),
            false => Err(other_schema(
                &segments.directory,
                &segment.signature,
                segment.columns.starts_with(&schema.keys),
            )),
        }
    };

    let newest = open(last)?;
    let mut migration = Migration::new(schema.clone(), files, Sizes::default());
    for batch in newest.snapshot..last {
        migration.add(&open(batch)?).map_err(|error| unusable(batch, error))?;
    }
    migration.add(&newest).map_err(|error| unusable(last, error))?;
    migration.finish().map_err(failed)
}

fn other_schema(directory: &Directory, signature: &str, has_same_keys: bool) -> Condition {
    let message = format!(
        "{} has the state of {signature}, and the query now has other keys, aggregates or types; change it back, or start anew with another checkpointLocation",
        directory.address()
    );
    match has_same_keys {
        true => invalid_stream("STATE_STORE_VALUE_SCHEMA_NOT_COMPATIBLE", message),
        false => invalid_stream("STATE_STORE_KEY_SCHEMA_NOT_COMPATIBLE", message),
    }
}

/// Checksums are verified when a section is read.
fn check_sizes(directory: &Directory, stores: &[StoreManifest]) -> Result<(), Condition> {
    let listed = directory.files()?;
    let sizes: HashMap<_, _> =
        listed.iter().filter_map(|file| Some((file.location.filename()?, file.size))).collect();

    for file in stores.iter().flat_map(StoreManifest::files) {
        let cause = match sizes.get(file.name.as_str()) {
            None => "the file is missing",
            Some(size) if *size < file.footer.end => "it has been cut short",
            Some(_) => continue,
        };
        return Err(directory.below(&file.name).unusable(cause));
    }
    Ok(())
}
