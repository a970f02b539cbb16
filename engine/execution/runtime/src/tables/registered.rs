//! Formats of the registry, made known to DataFusion's SQL by their names.

use crate::tables::factory::{plain_options, plain_path};
use async_trait::async_trait;
use datafusion::catalog::{Session, TableProvider, TableProviderFactory};
use datafusion::common::{GetExt, internal_err, not_impl_err};
use datafusion::datasource::file_format::arrow::ArrowFormat;
use datafusion::datasource::file_format::{FileFormat, FileFormatFactory};
use datafusion::error::Result;
use datafusion::logical_expr::CreateExternalTable;
use firesteel_macros::outline_futures;
use firesteel_sources::{Registry, TableSpec};
use std::collections::HashMap;
use std::sync::Arc;

#[derive(Debug)]
pub struct RegisteredFormat(pub String);

#[async_trait]
#[outline_futures]
impl TableProviderFactory for RegisteredFormat {
    async fn create(
        &self,
        session: &dyn Session,
        statement: &CreateExternalTable,
    ) -> Result<Arc<dyn TableProvider>> {
        let columns = statement.schema.inner();
        let clauses = [
            ("WITH ORDER", !statement.order_exprs.is_empty()),
            ("a constraint", !statement.constraints.is_empty()),
            ("DEFAULT", !statement.column_defaults.is_empty()),
            ("NOT NULL", columns.fields().iter().any(|field| !field.is_nullable())),
            ("UNBOUNDED", statement.unbounded),
        ];
        if let Some((clause, _)) = clauses.into_iter().find(|(_, is_there)| *is_there) {
            return not_impl_err!("{clause} is not supported for tables STORED AS {}", self.0.to_uppercase());
        }
        let table = TableSpec {
            format: self.0.clone(),
            paths: statement.locations.iter().map(|location| plain_path(location)).collect(),
            options: plain_options(&statement.options)?,
            schema: (!columns.fields().is_empty()).then(|| Arc::clone(columns)),
            partition_by: statement.table_partition_cols.clone(),
        };
        Registry::of(session).table(&table, session).await
    }
}

impl GetExt for RegisteredFormat {
    fn get_ext(&self) -> String {
        self.0.clone()
    }
}

/// DataFusion plans `COPY … STORED AS name` only with such a factory. Nothing but its name is used: see [`super::copy`].
impl FileFormatFactory for RegisteredFormat {
    fn create(&self, _: &dyn Session, _: &HashMap<String, String>) -> Result<Arc<dyn FileFormat>> {
        internal_err!("{} is a table format, and has no FileFormat", self.0)
    }

    fn default(&self) -> Arc<dyn FileFormat> {
        Arc::new(ArrowFormat)
    }
}
