//! A table or a query behind a driver as DataFusion's table. Its splits share no snapshot.

use super::bridge::Connection;
use super::filters::{FilterColumn, Pushed, pushed};
use super::options::{Database, DriverOptions, JarDirectory};
use super::rows::{self, Accessor};
use crate::column::{self, Column, Comparison};
use crate::error::{Result, in_task, no_column, other, unsupported};
use crate::names::position;
use crate::read::{Select, SplitSql, UNKNOWN_BYTES, requested_splits};
use crate::time;
use crate::values::BatchBuilder;
use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use async_trait::async_trait;
use datafusion::catalog::{Session, TableProvider};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::{Expr, TableProviderFilterPushDown, TableType};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use firesteel_macros::outline_futures;
use firesteel_sources::SourceError;
use firesteel_sources::codec::to_json;
use firesteel_sources::scan::{Split, SplitReader, SplitScanExec};
use firesteel_types::Field;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Its columns are as they were when it was opened. Each scan reads the rows as they are then.
#[derive(Debug)]
pub struct DriverTable {
    pub options: DriverOptions,
    columns: Vec<Column>,
    accessors: Vec<Accessor>,
    /// The database's own names of the columns' types, in lower case.
    type_names: Vec<String>,
    /// One condition for each split.
    splits: Vec<String>,
}

impl DriverTable {
    /// `declared` are the columns that a statement lists: these are read, in their types.
    pub async fn open(options: DriverOptions, declared: Option<&[Field]>) -> Result<Self> {
        let (read, name) = (&options.read, options.name());
        let mut connection = connect(&options.database, None).await?;
        let described = connection
            .describe(&format!("{}SELECT * FROM {} WHERE 1=0", read.prepare_query, options.from))
            .await?;
        let names: Vec<&str> = described.iter().map(|column| column.name.as_str()).collect();
        if let Some((_, name)) = names.iter().enumerate().find(|(at, name)| names[..*at].contains(name)) {
            return Err(SourceError::new(
                "42711",
                format!("the query has two columns called {name}; give one an alias"),
            ));
        }
        let index = |field: &Field| position(names.iter().copied(), &field.name);
        let wanted: Vec<usize> = match declared {
            Some(fields) => {
                let found = fields
                    .iter()
                    .map(|field| index(field).ok_or_else(|| no_column(&field.name, name, &names)));
                found.collect::<Result<_>>()?
            }
            None => (0..names.len()).collect(),
        };

        let mut columns = Vec::new();
        let mut accessors = Vec::new();
        let mut type_names = Vec::new();
        for at in wanted {
            let column = &described[at];
            let own_type = options.vendor.spark_type(column, read.types);
            let custom = declared
                .into_iter()
                .flatten()
                .chain(&read.custom_schema)
                .find(|field| index(field) == Some(at));
            let data_type = custom.map(|field| field.data_type.clone()).or(own_type.clone());
            let Some((accessor, data_type)) =
                data_type.and_then(|known| Some((column.accessor(options.vendor, &known)?, known)))
            else {
                let what = format!("the type {} of the column {}", column.type_name, column.name);
                return Err(unsupported(
                    what,
                    "read it as a STRING with the option customSchema, or convert it in a query",
                ));
            };

            let is_comparable = own_type
                .is_some_and(|own| column::arrow_type(&own) == column::arrow_type(&data_type))
                && column.is_comparable(options.vendor);
            let comparison = if is_comparable { Comparison::Same } else { Comparison::Different };
            let select = connection.quoted(&column.name);
            columns.push(Column { name: column.name.clone(), data_type, select, wire_type: 0, comparison });
            accessors.push(accessor);
            type_names.push(column.type_name.to_lowercase());
        }

        // Each driver turns JDBC's escapes into its database's literals.
        let sql = SplitSql {
            column: &|column| column.select.clone(),
            date: &|text| format!("{{d '{text}'}}"),
            timestamp: &|text| format!("{{ts '{text}'}}"),
            zone: time::zone(&options.database.jvm.time_zone),
        };
        let splits = requested_splits(&read.partitioning, options.num_partitions, &columns, name, &sql)?;
        Ok(Self {
            splits: splits.unwrap_or_else(|| vec![String::new()]),
            options,
            columns,
            accessors,
            type_names,
        })
    }

    /// With the lengths of `CHAR` and `VARCHAR`.
    pub fn fields(&self) -> Vec<Field> {
        self.columns.iter().map(|column| Field::new(&column.name, column.data_type.clone(), true)).collect()
    }

    pub fn split_count(&self) -> usize {
        self.splits.len()
    }

    fn pushed(&self, filter: &Expr) -> Option<Pushed> {
        let column = |name: &str| {
            let at = self
                .columns
                .iter()
                .position(|column| column.name == name && column.comparison == Comparison::Same)?;
            Some(FilterColumn {
                sql: self.columns[at].select.clone(),
                accessor: self.accessors[at],
                type_name: self.type_names[at].clone(),
            })
        };
        let zone = time::zone(&self.options.database.jvm.time_zone);
        pushed(filter, self.options.vendor, zone, &column).filter(|_| self.options.read.pushes_filters)
    }
}

async fn connect(database: &Database, jars: Option<&JarDirectory>) -> Result<Connection> {
    let mut connection = Connection::open(database, jars.map(|jars| jars.0.as_path())).await?;
    connection.execute(database.session_init.as_deref().as_slice()).await?;
    Ok(connection)
}

fn schema_of(columns: &[Column]) -> SchemaRef {
    column::schema(columns.iter().map(|column| (column.name.as_str(), &column.data_type)))
}

#[async_trait]
#[outline_futures]
impl TableProvider for DriverTable {
    fn schema(&self) -> SchemaRef {
        schema_of(&self.columns)
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    fn supports_filters_pushdown(
        &self,
        filters: &[&Expr],
    ) -> datafusion::error::Result<Vec<TableProviderFilterPushDown>> {
        use TableProviderFilterPushDown::{Exact, Unsupported};
        Ok(filters
            .iter()
            .map(|filter| if self.pushed(filter).is_some() { Exact } else { Unsupported })
            .collect())
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> datafusion::error::Result<Arc<dyn ExecutionPlan>> {
        let options = &self.options;
        let wanted = projection.cloned().unwrap_or_else(|| (0..self.columns.len()).collect());
        let columns: Vec<Column> = wanted.iter().map(|at| self.columns[*at].clone()).collect();
        // The engine no longer applies these. If it has rewritten one since it asked, the query must not go on without it.
        let lost = |filter| {
            unsupported(format!("pushing down {filter}"), "set the option pushDownPredicate to false")
        };
        let filters = filters.iter().map(|filter| self.pushed(filter).ok_or_else(|| lost(filter)));
        let filters = filters.collect::<Result<Vec<_>>>()?;
        let parameters = filters.iter().flat_map(|filter| &filter.parameters);
        let values = parameters.clone().map(|(value, _)| value.to_array()).collect::<Result<Vec<_>, _>>()?;
        let parameter_accessors: Vec<Accessor> = parameters.map(|(_, accessor)| *accessor).collect();

        let schema = schema_of(&columns);
        let reader = DriverReader {
            database: options.database.clone(),
            name: options.name().to_owned(),
            select: Select {
                prefix: options.read.prepare_query.clone(),
                list: columns.iter().map(|column| column.select.clone()).collect(),
                from: options.from.clone(),
                filters: filters.into_iter().map(|filter| filter.sql).collect(),
                limit: None,
            },
            parameters: rows::encode(&values, &parameter_accessors)?,
            parameter_accessors,
            accessors: wanted.iter().map(|at| self.accessors[*at]).collect(),
            columns,
            fetch_rows: options.fetch_rows,
            rows_max: limit.filter(|_| options.read.pushes_limit).and_then(|rows| i32::try_from(rows).ok()),
        };
        let splits =
            self.splits.iter().map(|address| Split { bytes: UNKNOWN_BYTES, address: address.clone() });
        Ok(Arc::new(SplitScanExec::new(
            Arc::new(reader),
            schema,
            splits.collect(),
            session.config().target_partitions(),
        )))
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub struct DriverReader {
    database: Database,
    name: String,
    select: Select,
    /// As one row.
    parameters: Vec<u8>,
    parameter_accessors: Vec<Accessor>,
    columns: Vec<Column>,
    accessors: Vec<Accessor>,
    fetch_rows: u64,
    rows_max: Option<i32>,
}

impl DriverReader {
    /// Before its JSON. It tells it from the format's other reader.
    pub const MARK: &[u8] = b"driver";
}

struct Fetching {
    /// `None` after the last row.
    connection: Option<Connection>,
    accessors: Vec<Accessor>,
    rows: BatchBuilder,
}

impl Fetching {
    /// The JVM sends whole rows in each frame, and no frame at the end.
    async fn next_batch(&mut self) -> Result<Option<RecordBatch>> {
        let mut is_full = false;
        while !is_full && let Some(connection) = &mut self.connection {
            let Some(frame) = connection.receive().await?.pop() else {
                self.connection = None;
                break;
            };
            let mut bytes = frame.as_slice();
            while !bytes.is_empty() {
                is_full |= rows::decode_row(&mut bytes, &self.accessors, &mut self.rows)?;
            }
        }
        self.rows.finish()
    }
}

#[async_trait]
impl SplitReader for DriverReader {
    fn format(&self) -> &str {
        crate::FORMAT
    }

    fn encode(&self) -> datafusion::error::Result<Vec<u8>> {
        Ok([Self::MARK, &to_json(self)?].concat())
    }

    fn table_name(&self) -> String {
        self.name.clone()
    }

    fn details(&self) -> Option<String> {
        Some(format!("query={}", firesteel_common::redacted(&self.select.sql("")).replace('\n', " ")))
    }

    fn is_repeatable(&self) -> bool {
        false
    }

    async fn read(
        &self,
        split: &Split,
        schema: &SchemaRef,
        context: &Arc<TaskContext>,
    ) -> datafusion::error::Result<SendableRecordBatchStream> {
        let jars = context.session_config().get_extension::<JarDirectory>();
        let mut connection = connect(&self.database, jars.as_deref()).await.map_err(in_task)?;
        let texts = [
            "read".to_owned(),
            self.select.sql(&split.address),
            Accessor::list(&self.accessors),
            i32::try_from(self.fetch_rows).map_err(other)?.to_string(),
            self.rows_max.unwrap_or(0).to_string(),
            Accessor::list(&self.parameter_accessors),
        ];
        let request = Vec::from_iter(texts.iter().map(String::as_bytes).chain([self.parameters.as_slice()]));
        connection.send(&request).await.map_err(in_task)?;

        let rows =
            BatchBuilder::new(&self.columns, Arc::clone(schema), time::zone(&self.database.jvm.time_zone));
        let fetching = Fetching { connection: Some(connection), accessors: self.accessors.clone(), rows };
        let batches = futures::stream::try_unfold(fetching, |mut fetching| async {
            Ok(fetching.next_batch().await.map_err(in_task)?.map(|batch| (batch, fetching)))
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(Arc::clone(schema), batches)))
    }
}
