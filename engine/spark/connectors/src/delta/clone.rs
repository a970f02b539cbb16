//! `CREATE TABLE … CLONE`. A shallow clone names the files of its original, and a deep one copies the rows.

use super::create::{check_is_empty, check_no_secrets};
use super::{begin, delta_log};
use crate::lake::{find_by_path, open_by_path, read_lake, with_timestamp};
use crate::row_level::generated::keep_high_water_marks;
use crate::row_level::{RowLevelWrite, commit_after};
use firesteel_delta::schema::DeltaSchema;
use firesteel_delta::{Delta, DeltaTable, FORMAT, Metadata, clustering, properties};
use firesteel_lake::{LakeTable, Overwrite, Transaction};
use firesteel_sources::authorization::Privilege;
use firesteel_spark_lakes::lake::{FileKind, OpenTable};
use firesteel_spark_plans::Rows;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::Names;
use firesteel_spark_tree::{Condition, DataType, Options, TableDefinition};
use std::collections::HashSet;
use std::sync::Arc;

/// The version that is cloned.
pub(super) struct Original {
    open: OpenTable,
    table: Arc<DeltaTable>,
    is_shallow: bool,
}

impl Original {
    /// If the new table is a clone, it gets the original's columns and partitions.
    pub fn of(cx: &StatementContext<'_>, new: &mut TableDefinition) -> Result<Option<Self>, Condition> {
        let Some(source) = new.clone_of.take() else { return Ok(None) };
        let has_layout =
            !(new.partition_by.is_empty() && new.cluster_by.is_empty() && new.options.is_empty());
        if new.schema.is_some() || new.query.is_some() || has_layout {
            return Err(Condition::unsupported("a clone with other clauses than LOCATION and TBLPROPERTIES"));
        }

        let entry = cx.table(&source.table)?;
        cx.authorize(&entry, Privilege::Select)?;
        if !entry.files().is_some_and(|files| files.format.eq_ignore_ascii_case(FORMAT)) {
            return Err(
                Condition::unsupported("cloning another format than Delta").instead("CONVERT TO DELTA")
            );
        }
        let newest = open_by_path(cx, &Delta, entry.location())?;
        let version = with_timestamp(cx, &source.version)?;
        let open = cx.with_files(async |files| newest.as_of(&files, &version).await)?;
        let table = DeltaTable::of(&open.table)?;

        let schema = DeltaSchema::of(&table.snapshot.metadata)?;
        new.schema = Some(DataType::Struct(schema.declared()));
        new.partition_by = schema.partition_names();
        Ok(Some(Self { open, table, is_shallow: source.is_shallow }))
    }

    pub fn clone_to(
        &self,
        cx: &StatementContext<'_>,
        location: &str,
        new: &TableDefinition,
    ) -> Result<(), Condition> {
        let shown = delta_log(cx, location)?.shown();
        match find_by_path(cx, &Delta, location)? {
            None => check_is_empty(cx, location)?,
            Some(_) if new.replace && shown != self.table.log.shown() => {}
            Some(_) => {
                let message = format!("{shown} has a table; CREATE OR REPLACE replaces any but the original");
                return Err(Condition::new("DELTA_UNSUPPORTED_NON_EMPTY_CLONE", "0AKDC", message));
            }
        }

        let mut lake = begin(cx, location, "CLONE")?;
        let target = DeltaTable::of(&lake.open.table)?;
        target.check_removal()?;
        let transaction = &mut lake.transaction;
        transaction.info.parameters.insert("source", self.table.log.shown());
        transaction.info.parameters.insert("sourceVersion", self.table.snapshot.version.to_string());
        let mut definition = self.metadata(&target, &new.properties)?.definition()?;
        keep_high_water_marks(&mut definition.columns, &transaction.definition().columns);
        transaction.set_definition(definition)?;
        clustering::cluster_by(transaction, self.table.snapshot.clustering_columns()?)?;

        if self.is_shallow {
            self.link_files(&target, transaction)?;
            return commit_after(cx, &mut lake, |_| Ok(()));
        }
        let scan = read_lake(&Names::of(cx), &self.open, &Options::new())?;
        let rows = Rows::of(scan.plan, &scan.schema)?;
        lake.overwrite(cx, Overwrite::All)?;
        commit_after(cx, &mut lake, |lake| lake.write(cx, rows.into(), FileKind::Data).map(drop))
    }

    fn metadata(&self, target: &DeltaTable, overrides: &Options) -> Result<Metadata, Condition> {
        let original = &self.table.snapshot;
        let mut metadata = Metadata::clone(&original.metadata);
        properties::keep_lasting(&target.snapshot.metadata, &mut metadata);

        let last_id = |of: &Metadata| properties::get(of, properties::MAX_COLUMN_ID)?.parse::<u64>().ok();
        if let Some(id) = last_id(&original.metadata).max(last_id(&metadata)) {
            metadata.configuration.insert(properties::MAX_COLUMN_ID.to_owned(), id.to_string());
        }
        // The files may need a feature that no property shows.
        for feature in original.protocol.reader_features.iter().flatten() {
            metadata
                .configuration
                .insert(format!("{}{feature}", properties::FEATURE), "supported".to_owned());
        }
        for (key, value) in overrides {
            metadata.configuration.extend([properties::checked(key, value)?]);
        }

        if properties::column_mapping(&metadata) != properties::column_mapping(&original.metadata) {
            return Err(Condition::unsupported("a clone with another column mapping")
                .instead("ALTER TABLE afterwards"));
        }
        check_no_secrets(&metadata)?;
        Ok(metadata)
    }

    /// One commit must not both remove and add a file, so those that the target has already stay.
    fn link_files(&self, target: &DeltaTable, transaction: &mut Transaction) -> Result<(), Condition> {
        let mut files = Vec::new();
        for file in self.table.snapshot.files() {
            files.push(Arc::new(self.table.log.absolute(file)?));
        }
        let keys: HashSet<_> = files.iter().map(|file| file.key()).collect();

        transaction.reads.push(Arc::new(|_| true));
        transaction.removed =
            target.tasks(target.snapshot.files().filter(|file| !keys.contains(&file.key())))?;
        transaction.restored = target.tasks(files.iter().filter(|file| !target.snapshot.contains(file)))?;
        Ok(())
    }
}
