//! The rows of a Hudi table. File slices without logs are plain scans of Parquet.

mod log_reader;
mod merge;
mod options;
mod partitions;

pub use log_reader::LOG_CODEC;

use crate::lake::{lake_io, location};
use crate::versions::{Versions, union};
use datafusion::common::ScalarValue;
use datafusion::datasource::provider_as_source;
use datafusion::logical_expr::{Expr, LogicalPlanBuilder, cast, ident, lit};
use datafusion::object_store::ObjectMeta;
use firesteel_hudi::log::BlockKind;
use firesteel_hudi::{FileSlice, META_COLUMNS, RECORD_KEY, Snapshot};
use firesteel_parquet::Promotions;
use firesteel_spark_files::place::Found;
use firesteel_spark_files::scan::{Content, FILE, FilesTable, Kind, arrow, failed};
use firesteel_spark_files::{Files, Scan, avro_columns, typed};
use firesteel_spark_functions::{Typed, arrow_type, is_integral, scalar};
use firesteel_spark_tree::{CastMode, Condition, DataType, Field, Options};
use log_reader::{DELETE_KIND, LogFileReader, LogOptions, POSITION, SET_COLUMNS};
use merge::Merge;
use options::ReadOptions;
use std::collections::BTreeMap;
use std::sync::Arc;

const SLICE: &str = "number of the file slice";

/// With its values of the columns that are constant for it.
type Listed = (FileSlice, Arc<Vec<ScalarValue>>);

pub struct HudiTable<'a> {
    files: Files<'a>,
    options: ReadOptions<'a>,
    snapshot: Snapshot,
    /// With the types that files have.
    stored: Vec<Field>,
}

impl<'a> HudiTable<'a> {
    /// `None` if there is no table.
    pub async fn open(files: Files<'a>, path: &str, options: &'a Options) -> Result<Option<Self>, Condition> {
        let options = ReadOptions { options, settings: files.settings };
        let Some(snapshot) = Snapshot::open(&lake_io(&files), &location(path)?, &options.query()?).await?
        else {
            return Ok(None);
        };
        let config = &snapshot.config;

        let text = |name: &str| Field::new(name, DataType::String, true);
        let mut stored =
            Vec::from_iter(META_COLUMNS.into_iter().filter(|_| config.has_meta_columns()).map(text));
        stored.extend(
            avro_columns(&snapshot.schema)?
                .into_iter()
                .filter(|column| !META_COLUMNS.contains(&column.name.as_str())),
        );
        for name in config.partition_columns() {
            if partitions::are_dropped(config) && !stored.iter().any(|column| column.name == name) {
                stored.push(text(name));
            }
        }
        Ok(Some(Self { files, options, snapshot, stored }))
    }

    /// As queries see them. Spark shows a number as text if the timestamp key generator makes directories of it.
    pub fn columns(&self) -> Vec<Field> {
        let config = &self.snapshot.config;
        let mut columns = self.stored.clone();
        for column in &mut columns {
            if config.has_key_generator("timestamp")
                && config.partition_columns().contains(&column.name.as_str())
                && is_integral(&column.data_type)
            {
                column.data_type = DataType::String;
            }
        }
        columns
    }

    pub fn partition_columns(&self) -> Vec<Field> {
        let names = self.snapshot.config.partition_columns();
        names
            .into_iter()
            .filter_map(|name| self.stored.iter().find(|column| column.name == name).cloned())
            .collect()
    }

    pub async fn scan(&self) -> Result<Scan, Condition> {
        let config = &self.snapshot.config;
        let partition_columns = self.partition_columns();

        let mut groups = BTreeMap::<_, Vec<Listed>>::new();
        for (number, slice) in (0i64..).zip(self.snapshot.file_slices().await?) {
            let values = partitions::values(config, &partition_columns, &slice.partition);
            if values.is_none() && partitions::are_dropped(config) && !partition_columns.is_empty() {
                return Err(self
                    .snapshot
                    .unsupported(&format!("no partition columns in the files of {}", slice.partition)));
            }
            let group = groups.entry((values.is_some(), !slice.logs.is_empty())).or_default();
            group.push((slice, Arc::new(values.into_iter().flatten().chain([number.into()]).collect())));
        }
        if groups.is_empty() {
            groups.insert((false, false), Vec::new());
        }

        let mut parts = Vec::new();
        for ((has_values, has_logs), slices) in &groups {
            let mut constants = if *has_values { partition_columns.clone() } else { Vec::new() };
            let columns =
                Vec::from_iter(self.stored.iter().filter(|column| !constants.contains(column)).cloned());
            constants.push(Field::new(SLICE, DataType::Long, true));
            parts.push(if *has_logs {
                self.merged(slices, &columns, &constants)?
            } else {
                self.base_files(slices, &columns, &constants)?
            });
        }

        let schema = self.columns();
        let rows = union(parts, schema.iter().map(|column| column.name.as_str()).chain([FILE]), "files")
            .map_err(failed)?;
        let shown = schema.iter().zip(&self.stored).map(|(column, stored)| match column == stored {
            true => ident(&column.name),
            false => cast(ident(&column.name), arrow_type(&column.data_type)).alias(&column.name),
        });
        let with = |last| {
            rows.clone()
                .project(shown.clone().chain(last))
                .and_then(LogicalPlanBuilder::build)
                .map_err(failed)
        };
        Ok(Scan {
            plan: with(None)?,
            with_files: with(Some(ident(FILE)))?,
            schema,
            partition_by: Vec::new(),
            has_files: true,
        })
    }

    fn rows(
        &self,
        files: Vec<(ObjectMeta, Arc<Vec<ScalarValue>>)>,
        content: Content,
        columns: &[Field],
        constants: &[Field],
    ) -> Result<LogicalPlanBuilder, Condition> {
        let found =
            Found { store: self.snapshot.root.store.clone(), files, partition_columns: constants.to_vec() };
        let table = FilesTable::new(
            Arc::new(found),
            content,
            arrow(columns),
            constants.to_vec(),
            &self.files.session.conf,
        );
        LogicalPlanBuilder::scan("files", provider_as_source(Arc::new(table)), None).map_err(failed)
    }

    fn base_files(
        &self,
        slices: &[Listed],
        columns: &[Field],
        constants: &[Field],
    ) -> Result<LogicalPlanBuilder, Condition> {
        let options = typed::Options {
            ignored: Default::default(),
            promotions: Promotions::Hudi,
            ..typed::Options::of(Kind::Parquet, &self.files, self.options.options)?
        };
        let files =
            slices.iter().filter_map(|(slice, values)| Some((slice.base.clone()?, Arc::clone(values))));
        self.rows(files.collect(), Content::Parquet(options), columns, constants)
    }

    fn log_files(
        &self,
        slices: &[Listed],
        columns: &[Field],
        constants: &[Field],
        ordering_columns: &[&str],
    ) -> Result<LogicalPlanBuilder, Condition> {
        let mut files = Vec::new();
        let mut blocks = BTreeMap::new();
        for (slice, values) in slices {
            let mut numbers = 1..;
            for log in &slice.logs {
                files.push((log.file.clone(), Arc::clone(values)));
                blocks.insert(
                    log.file.location.to_string(),
                    log.blocks.iter().map(|block| block.offset).zip(&mut numbers).collect(),
                );
            }
        }

        let ordering_columns = ordering_columns.iter().copied().map(str::to_owned).collect();
        self.rows(
            files,
            Content::Connector(Arc::new(LogFileReader(Arc::new(LogOptions {
                blocks,
                ordering_columns,
                schema: self.snapshot.schema.clone(),
            })))),
            columns,
            constants,
        )
    }

    /// A boolean that fails the query.
    fn merge_error(&self, what: &str) -> Result<Expr, Condition> {
        let refusal = self.snapshot.unmergeable(what);
        let message = Typed { expr: lit(refusal.message), data_type: DataType::String, nullable: false };
        let error = scalar("raise_error", vec![message], self.files.session)?;
        Ok(firesteel_spark_functions::cast(error, &DataType::Boolean, CastMode::Ansi, self.files.session)?
            .expr)
    }

    fn merged(
        &self,
        slices: &[Listed],
        columns: &[Field],
        constants: &[Field],
    ) -> Result<LogicalPlanBuilder, Condition> {
        self.options.check_merging(&self.snapshot.config)?;
        let mut ordering_columns =
            self.snapshot.config.ordering_columns().map_err(|what| self.snapshot.unmergeable(&what))?;
        if let Some(nested) = ordering_columns.iter().find(|name| name.contains('.')) {
            return Err(self.snapshot.unmergeable(&format!("the nested ordering field {nested}")));
        }
        // Writers name `ts` by default, also for a table without it.
        let is_column = |name: &&str| columns.iter().any(|column| column.name == *name);
        ordering_columns.retain(|name| self.stored.iter().any(|column| column.name == *name));
        let former_ordering = self.snapshot.config.former_ordering_column().filter(is_column);
        let of_deletes = Vec::from_iter(ordering_columns.iter().copied().chain(former_ordering));

        // In base files these three are NULL.
        let of_logs =
            [(POSITION, DataType::Long), (DELETE_KIND, DataType::Byte), (SET_COLUMNS, DataType::String)];
        let all = [columns, &of_logs.map(|(name, data_type)| Field::new(name, data_type, true))].concat();
        let parts = vec![
            self.base_files(slices, &all, constants)?,
            self.log_files(slices, &all, constants, &of_deletes)?,
        ];
        let versions = Versions {
            rows: union(
                parts,
                all.iter().chain(constants).map(|column| column.name.as_str()).chain([FILE]),
                "versions",
            )
            .map_err(failed)?,
            keys: constants.iter().map(|column| column.name.clone()).chain([RECORD_KEY.to_owned()]).collect(),
        };

        let disagreement = |name: &str| {
            self.merge_error(&format!(
                "a logged change with a smaller `{name}` than an earlier one, which Hudi 1 applies and Hudi \
                 0.x ignores"
            ))
        };
        let blocks = || slices.iter().flat_map(|(slice, _)| &slice.logs).flat_map(|log| &log.blocks);
        let merge = Merge {
            columns,
            ordering_columns: &ordering_columns,
            has_deletes: blocks().any(|block| block.kind == BlockKind::Delete),
            has_partial_updates: blocks().any(|block| block.is_partial),
            duplicate_error: self.merge_error("a change of a key that its base file has twice")?,
            former_ordering: former_ordering.zip(former_ordering.map(disagreement).transpose()?),
        };
        merge.plan(versions).map_err(failed)
    }
}
