//! The few rows that a statement on a lake table gives.

use arrow::datatypes::{Field as ArrowField, Schema};
use firesteel_spark_functions::arrow_type;
use firesteel_spark_session::Output;
use firesteel_spark_session::errors::internal;
use firesteel_spark_tree::{Condition, DataType};
use serde_json::Value;
use std::sync::Arc;

/// Each row is an object with these columns.
pub fn output(columns: &str, rows: &[Value]) -> Result<Output, Condition> {
    let DataType::Struct(schema) = DataType::from_ddl(columns)? else {
        return Err(internal("columns are a struct"));
    };
    let fields = schema.iter().map(|field| ArrowField::new(&field.name, arrow_type(&field.data_type), true));
    let arrow = Arc::new(Schema::new(fields.collect::<Vec<_>>()));
    let batch = || {
        let mut decoder = arrow::json::ReaderBuilder::new(Arc::clone(&arrow))
            .with_coerce_primitive(true)
            .build_decoder()?;
        decoder.serialize(rows)?;
        decoder.flush()
    };
    let batch = batch().map_err(|error| internal(error.to_string()))?;
    Ok(Output { schema, batches: vec![batch.unwrap_or_else(|| arrow::array::RecordBatch::new_empty(arrow))] })
}

/// One row of counts.
pub fn counts_output(counts: &[(&str, u64)]) -> Result<Output, Condition> {
    let columns: Vec<String> = counts.iter().map(|(name, _)| format!("{name} BIGINT")).collect();
    output(&columns.join(", "), &[counts.iter().copied().collect()])
}
