//! Rows that a client has sent: `createDataFrame`.

use crate::batches;
use crate::errors::invalid_plan;
use arrow::array::RecordBatch;
use arrow::datatypes::{Field as ArrowField, Schema};
use firesteel_spark_functions::{arrow_type, spark_type};
use firesteel_spark_plans as plans;
use firesteel_spark_plans::in_memory;
use firesteel_spark_tree::{Condition, DataType, Field, SqlConf};
use std::sync::Arc;

/// Rows that came with the query. A schema beside them names their columns and says their types.
pub fn local(data: Option<&[u8]>, schema: Option<&DataType>) -> Result<plans::Rows, Condition> {
    let wanted = match schema {
        Some(DataType::Struct(fields)) => Some(fields.clone()),
        Some(one) => Some(vec![Field::new("value", one.clone(), true)]),
        None => None,
    };
    let Some(data) = data else {
        let schema = wanted.ok_or_else(|| invalid_plan("local rows need a schema, or data that has one"))?;
        let empty = RecordBatch::new_empty(Arc::new(plan_schema(&schema)));
        return in_memory(empty, &schema);
    };
    let (arrow, batches) = batches::read(data)?;
    let schema = match wanted {
        Some(schema) if schema.len() == arrow.fields().len() => schema,
        Some(schema) => {
            return Err(invalid_plan(format!(
                "the rows have {} columns, and their schema {}",
                arrow.fields().len(),
                schema.len()
            )));
        }
        None => arrow.fields().iter().map(|field| spark_field(field)).collect::<Result<_, _>>()?,
    };
    let target = Arc::new(plan_schema(&schema));
    let fit = |batch: RecordBatch| {
        let columns = batch.columns().iter().zip(target.fields());
        let columns = columns
            .map(|(column, field)| batches::fit(column, field.data_type()))
            .collect::<Result<Vec<_>, _>>()?;
        let options = arrow::array::RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
        RecordBatch::try_new_with_options(Arc::clone(&target), columns, &options)
    };
    let wrong = |error: arrow::error::ArrowError| invalid_plan(format!("the local rows: {error}"));
    let batches = batches.into_iter().map(fit).collect::<Result<Vec<_>, _>>().map_err(wrong)?;
    let batch = arrow::compute::concat_batches(&target, &batches).map_err(wrong)?;
    in_memory(batch, &schema)
}

fn spark_field(field: &ArrowField) -> Result<Field, Condition> {
    Ok(Field {
        name: field.name().clone(),
        data_type: spark_type(field.data_type())?,
        nullable: field.is_nullable(),
        metadata: None,
    })
}

/// Names of columns may repeat, and those of a plan may not.
fn plan_schema(fields: &[Field]) -> Schema {
    let fields = fields.iter().enumerate();
    Schema::new(
        fields
            .map(|(at, field)| {
                ArrowField::new(format!("c{at}"), arrow_type(&field.data_type), field.nullable)
            })
            .collect::<Vec<_>>(),
    )
}

/// Clients write a schema as JSON when they have made it, and as their user did when it was a text.
pub fn parse_schema(text: &str, conf: &SqlConf) -> Result<DataType, Condition> {
    let schema = match text.trim_start().starts_with('{') {
        true => DataType::from_json(text)?,
        false => DataType::from_ddl_with(text, conf)?,
    };
    match schema {
        DataType::Struct(_) => Ok(schema),
        other => Err(Condition::new(
            "CONNECT_INVALID_PLAN.INVALID_SCHEMA_NON_STRUCT_TYPE",
            "56K00",
            format!("a schema has columns, and {text} has none"),
        )
        .with("inputSchema", text)
        .with("dataType", other.sql())),
    }
}
