//! Small answers as rows.

use crate::errors::internal;
use arrow::array::{
    ArrayRef, BooleanArray, ListBuilder, RecordBatch, RecordBatchOptions, StringArray, StringBuilder,
};
use arrow::datatypes::{Field as ArrowField, Schema};
use firesteel_spark_tree::{Condition, DataType, Field};
use std::sync::Arc;

/// A column of an answer.
#[derive(Debug, Clone, PartialEq)]
pub enum Column {
    Text(Vec<Option<String>>),
    Flags(Vec<bool>),
    Names(Vec<Option<Vec<String>>>),
}

/// What a question about names gives: columns, or nothing where something was done.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Answer(Vec<(&'static str, bool, Column)>);

impl Answer {
    pub fn text(self, name: &'static str, values: impl IntoIterator<Item = String>) -> Self {
        self.with(name, false, Column::Text(values.into_iter().map(Some).collect()))
    }

    /// Text that may be missing.
    pub fn perhaps(self, name: &'static str, values: impl IntoIterator<Item = Option<String>>) -> Self {
        self.with(name, true, Column::Text(values.into_iter().collect()))
    }

    pub fn flags(self, name: &'static str, values: impl IntoIterator<Item = bool>) -> Self {
        self.with(name, false, Column::Flags(values.into_iter().collect()))
    }

    pub fn names(self, name: &'static str, values: impl IntoIterator<Item = Option<Vec<String>>>) -> Self {
        self.with(name, true, Column::Names(values.into_iter().collect()))
    }

    fn with(mut self, name: &'static str, nullable: bool, column: Column) -> Self {
        self.0.push((name, nullable, column));
        self
    }

    pub fn schema(&self) -> Vec<Field> {
        let data_type = |column: &Column| match column {
            Column::Text(_) => DataType::String,
            Column::Flags(_) => DataType::Boolean,
            Column::Names(_) => DataType::Array { element: Box::new(DataType::String), contains_null: true },
        };
        let field = |(name, nullable, column): &(&str, bool, Column)| Field {
            name: String::from(*name),
            data_type: data_type(column),
            nullable: *nullable,
            metadata: None,
        };
        self.0.iter().map(field).collect()
    }

    pub fn batch(&self) -> Result<RecordBatch, Condition> {
        let columns: Vec<ArrayRef> = self.0.iter().map(|(_, _, column)| array(column)).collect();
        let fields = self.0.iter().zip(&columns);
        let fields = fields
            .map(|((name, nullable, _), array)| ArrowField::new(*name, array.data_type().clone(), *nullable));
        let schema = Arc::new(Schema::new(fields.collect::<Vec<_>>()));
        let rows = columns.first().map_or(0, |column| column.len());
        let options = RecordBatchOptions::new().with_row_count(Some(rows));
        RecordBatch::try_new_with_options(schema, columns, &options)
            .map_err(|error| internal(error.to_string()))
    }
}

fn array(column: &Column) -> ArrayRef {
    match column {
        Column::Text(values) => Arc::new(StringArray::from_iter(values)),
        Column::Flags(values) => Arc::new(BooleanArray::from(values.clone())),
        Column::Names(values) => {
            let mut lists = ListBuilder::new(StringBuilder::new());
            for list in values {
                for name in list.iter().flatten() {
                    lists.values().append_value(name);
                }
                lists.append(list.is_some());
            }
            Arc::new(lists.finish())
        }
    }
}
