//! What catalogs store, for the default dialect: Spark's types become Arrow's, and Spark's planner reads tables and views. So both
//! dialects get the same rows.

use crate::registry::CONNECTORS;
use arrow::datatypes::{Field as ArrowField, Schema, SchemaRef};
use async_trait::async_trait;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SessionState, SessionStateBuilder};
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, ident, lit};
use firesteel_macros::outline_futures;
use firesteel_session::catalog::{self, StoredDefinitions};
use firesteel_sources::catalog::{Catalog, TableMetadata};
use firesteel_sources::{Registry, SourceError};
use firesteel_spark_functions::{Session, Typed, arrow_type, helper, spark_type};
use firesteel_spark_tree::{Condition, DataType, Field};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Gives a session the warehouse.
pub fn install(builder: SessionStateBuilder) -> SessionStateBuilder {
    catalog::install(builder, Arc::new(SparkDefinitions))
}

#[derive(Debug)]
struct SparkDefinitions;

#[async_trait]
#[outline_futures]
impl StoredDefinitions for SparkDefinitions {
    fn catalogs(&self, state: &SessionState) -> Vec<Arc<dyn Catalog>> {
        CONNECTORS.catalogs(Registry::of(state).settings(), state.runtime_env())
    }

    fn schema(&self, table: &TableMetadata) -> Result<SchemaRef> {
        let fields = firesteel_spark_session::stored_columns(table).map_err(failed)?;
        let fields =
            fields.iter().map(|field| ArrowField::new(&field.name, arrow_type(&field.data_type), true));
        Ok(Arc::new(Schema::new(fields.collect::<Vec<_>>())))
    }

    fn column_defaults(&self, table: &TableMetadata) -> BTreeMap<String, Expr> {
        let fields = firesteel_spark_session::stored_columns(table).unwrap_or_default();
        fields
            .into_iter()
            .filter_map(|field| Some((field.name.clone(), firesteel_spark_session::literal_default(&field)?)))
            .collect()
    }

    fn length_checks(&self, table: &TableMetadata) -> Result<BTreeMap<String, Expr>> {
        let mut checks = BTreeMap::new();
        for field in firesteel_spark_session::stored_columns(table).map_err(failed)? {
            let Field { name, data_type, .. } = field.with_lengths_in_type();
            let (DataType::Char(length) | DataType::VarChar(length)) = data_type else { continue };

            let value = Typed { expr: ident(&name), data_type: DataType::String, nullable: true };
            let length = i32::try_from(length).unwrap_or(i32::MAX);
            let length = Typed { expr: lit(length), data_type: DataType::Integer, nullable: false };
            let checked =
                helper("within_length", vec![value, length], &Session::default()).map_err(failed)?;
            checks.insert(name, checked.expr);
        }
        Ok(checks)
    }

    fn stored_schema(&self, columns: &Schema) -> Result<String> {
        let field =
            |field: &Arc<ArrowField>| Ok(Field::new(field.name(), spark_type(field.data_type())?, true));
        let fields = columns.fields().iter().map(field).collect::<Result<Vec<_>, _>>().map_err(failed)?;
        firesteel_spark_files::check_names(&fields, false).map_err(failed)?;
        Ok(DataType::Struct(firesteel_spark_session::stored_schema(&fields, &[])).json())
    }

    async fn plan(&self, catalog: &str, table: &TableMetadata, state: &SessionState) -> Result<LogicalPlan> {
        let name = vec![catalog.to_owned(), table.database.clone(), table.name.clone()];
        let settings = Registry::of(state).settings().clone();
        let planned = firesteel_spark_session::plan_table(
            state.clone(),
            catalog::catalogs(state),
            CONNECTORS,
            settings,
            name,
        );
        let (fields, plan) = planned.await.map_err(failed)?;
        let columns = plan.schema().columns().into_iter().zip(&fields);
        let named: Vec<Expr> =
            columns.map(|(column, field)| Expr::Column(column).alias(&field.name)).collect();
        LogicalPlanBuilder::from(plan).project(named)?.build()
    }
}

fn failed(condition: Condition) -> DataFusionError {
    SourceError::new(condition.state, condition.message).into()
}
