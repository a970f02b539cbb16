//! A table whose rows are in files.

use crate::store::address;
use crate::tables::factory::{plain_options, state_of};
use crate::tables::format::FileWrite;
use crate::tables::members::TableLocation;
use crate::tables::write::{FileType, single_file};
use async_trait::async_trait;
use datafusion::arrow::datatypes::{Field, SchemaBuilder, SchemaRef};
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::{Constraints, SchemaExt, plan_err};
use datafusion::datasource::file_format::FileFormat;
use datafusion::error::Result;
use datafusion::execution::cache::cache_manager::SchemaFingerprint;
use datafusion::logical_expr::dml::InsertOp;
use datafusion::logical_expr::{Expr, SortExpr, TableProviderFilterPushDown, TableType};
use datafusion::physical_expr::create_lex_ordering;
use datafusion::physical_plan::ExecutionPlan;
use firesteel_macros::outline_futures;
use firesteel_sources::table::save_mode;
use std::collections::HashMap;
use std::sync::Arc;

/// What `CREATE EXTERNAL TABLE` makes. Its files are looked up anew for each statement.
#[derive(Debug)]
pub struct FileTable {
    pub(super) place: TableLocation,
    pub(super) format: Arc<dyn FileFormat>,
    /// The columns that are in the files.
    pub(super) file_schema: SchemaRef,
    /// Those and the partition columns after them.
    pub(super) schema: SchemaRef,
    /// As declared by `WITH ORDER`.
    pub(super) order: Vec<Vec<SortExpr>>,
    /// Measurements of a file are remembered for these columns.
    pub(super) fingerprint: Arc<SchemaFingerprint>,
    pub(super) declared: Declared,
}

/// What a statement says of a table beyond its columns.
#[derive(Debug, Default)]
pub struct Declared {
    pub constraints: Constraints,
    pub defaults: HashMap<String, Expr>,
    pub definition: Option<String>,
    pub options: HashMap<String, String>,
}

impl FileTable {
    pub fn new(
        place: TableLocation,
        format: Arc<dyn FileFormat>,
        file_schema: SchemaRef,
        order: Vec<Vec<SortExpr>>,
        declared: Declared,
    ) -> Self {
        let mut schema = SchemaBuilder::from(file_schema.as_ref().clone());
        for (name, data_type) in &place.partition_columns {
            schema.push(Field::new(name, data_type.clone(), true));
        }
        let schema = Arc::new(schema.finish().with_metadata(file_schema.metadata().clone()));
        let fingerprint = Arc::new(SchemaFingerprint::from_schema(&file_schema));
        Self { place, format, file_schema, schema, order, fingerprint, declared }
    }

    pub fn locations(&self) -> &[datafusion::datasource::listing::ListingTableUrl] {
        &self.place.locations
    }

    pub fn is_partitioned_by(&self, column: &str) -> bool {
        self.place.partition_columns.iter().any(|(name, _)| name == column)
    }

    /// Whether `WITH ORDER` names columns that there are.
    pub(super) fn check_order(&self) -> Result<()> {
        let columns = self.order.iter().flatten().flat_map(|by| by.expr.column_refs());
        for column in columns {
            self.schema.field_with_name(&column.name)?;
        }
        Ok(())
    }
}

#[async_trait]
#[outline_futures]
impl TableProvider for FileTable {
    fn schema(&self) -> SchemaRef {
        Arc::clone(&self.schema)
    }

    fn constraints(&self) -> Option<&Constraints> {
        Some(&self.declared.constraints)
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    fn get_table_definition(&self) -> Option<&str> {
        self.declared.definition.as_deref()
    }

    fn get_column_default(&self, column: &str) -> Option<&Expr> {
        self.declared.defaults.get(column)
    }

    fn supports_filters_pushdown(&self, filters: &[&Expr]) -> Result<Vec<TableProviderFilterPushDown>> {
        let support = |filter: &&Expr| match self.place.decides(filter) {
            true => TableProviderFilterPushDown::Exact,
            false => TableProviderFilterPushDown::Inexact,
        };
        Ok(filters.iter().map(support).collect())
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        self.plan_scan(session, projection, filters, limit).await
    }

    async fn insert_into(
        &self,
        session: &dyn Session,
        input: Arc<dyn ExecutionPlan>,
        insert_op: InsertOp,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        self.schema().logically_equivalent_names_and_types(&input.schema())?;
        let [location] = self.place.locations.as_slice() else {
            return plan_err!(
                "a table of several locations cannot be written to\nhint: COPY (SELECT …) TO '…'"
            );
        };
        if !location.is_collection() {
            return plan_err!(
                "a table that is a single file cannot be written to: {}\nhint: declare its directory, with a / at the end",
                address::as_written(location.as_str())
            );
        }
        let Some(file_type) = FileType::named(&self.format.get_ext()) else {
            return plan_err!("files of the format {} cannot be written", self.format.get_ext());
        };
        // The table's own format knows what it has found in the files, such as an encoding that cannot be written.
        let config = single_file(&location.object_store(), location.prefix(), &self.schema)?;
        self.format.create_writer_physical_plan(Arc::clone(&input), session, config, None).await?;
        let partition_by: Vec<String> =
            self.place.partition_columns.iter().map(|(name, _)| name.clone()).collect();
        let options = plain_options(&self.declared.options)?;
        let write =
            FileWrite { file_type, location, options, schema: &self.schema, partition_by: &partition_by };
        let write = write.plan(&save_mode(insert_op)?, state_of(session)?).await?;
        match create_lex_ordering(&self.schema, &self.order, session.execution_props())?.into_iter().next() {
            Some(order) => write.physical(input, Some(order)),
            None => write.keeping_order_of(input),
        }
    }
}
