//! The records of XML files and of Hive's text files, for the crate that reads and writes files.

use super::infer::canonical;
use super::options::DocumentOptions;
use super::xml_infer::XmlTypes;
use super::{hive_text, xml};
use crate::call::{Call, Column};
use crate::time::pattern::ParserPolicy;
use arrow::array::{ArrayRef, AsArray, StringArray, StructArray};
use arrow::datatypes::{DataType as Arrow, Fields};
use datafusion::error::Result;
use firesteel_spark_tree::hive_text::{SERDE_CLASS, TextSerDe};
use firesteel_spark_tree::{DataType, Field, Options};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecordFormat {
    Xml,
    HiveText,
}

/// Turns the texts of records into rows, and back.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RecordCodec {
    pub format: RecordFormat,
    pub options: Options,
    pub time_zone: String,
    pub parser_policy: ParserPolicy,
}

impl RecordCodec {
    /// `None` is `LazySimpleSerDe`.
    pub fn serde(&self) -> Option<TextSerDe> {
        TextSerDe::of_class(self.options.get(SERDE_CLASS)?)
    }

    fn call<'a>(&'a self, input: ArrayRef, result: &'a Arrow) -> Call<'a> {
        let constant =
            |text: String| Column { array: Arc::new(StringArray::from(vec![text])), constant: true };
        Call {
            rows: input.len(),
            columns: vec![
                Column { array: input, constant: false },
                constant(serde_json::json!(self.options).to_string()),
                // The units of intervals.
                constant(String::new()),
            ],
            result,
            ansi: false,
            parser_policy: self.parser_policy,
            last_key_wins: true,
            time_zone: &self.time_zone,
            settings: "",
        }
    }

    pub(super) fn document_options(&self) -> Result<DocumentOptions> {
        Ok(DocumentOptions::of(&self.call(Arc::new(StringArray::new_null(0)), &Arrow::Utf8))?)
    }

    pub fn parse(&self, records: StringArray, columns: Fields) -> Result<StructArray> {
        let result = Arrow::Struct(columns);
        let call = self.call(Arc::new(records), &result);
        let rows = match self.format {
            RecordFormat::Xml => xml::from_xml(&call)?,
            RecordFormat::HiveText => match self.serde() {
                None => hive_text::parse(&call)?,
                Some(TextSerDe::OpenCsv) => super::open_csv::parse(&call)?,
                Some(serde) => super::hive_json::parse(&call, serde)?,
            },
        };
        Ok(rows.as_struct().clone())
    }

    pub fn print(&self, rows: StructArray) -> Result<StringArray> {
        let call = self.call(Arc::new(rows), &Arrow::Utf8);
        let records = match self.format {
            RecordFormat::Xml => xml::print(&call, 1)?,
            RecordFormat::HiveText if self.serde() == Some(TextSerDe::OpenCsv) => {
                super::open_csv::print(&call)?
            }
            RecordFormat::HiveText => hive_text::print(&call)?,
        };
        Ok(records.as_string().clone())
    }
}

/// The type of the XML records that have been seen so far.
pub struct XmlSchema(pub DataType);

impl XmlSchema {
    pub fn add_records(&mut self, records: &StringArray, codec: &RecordCodec) -> Result<()> {
        let options = codec.document_options()?;
        let types = XmlTypes::new(&options)?;
        for record in records.iter().flatten() {
            self.add(xml::document_type(record, &types, &options)?, &types);
        }
        Ok(())
    }

    pub fn merge(&mut self, other: DataType, codec: &RecordCodec) -> Result<()> {
        self.add(other, &XmlTypes::new(&codec.document_options()?)?);
        Ok(())
    }

    pub(super) fn add(&mut self, other: DataType, types: &XmlTypes<'_>) {
        self.0 = types.merged(std::mem::replace(&mut self.0, DataType::Null), other);
    }

    pub fn columns(self) -> Vec<Field> {
        match canonical(self.0, false) {
            Some(DataType::Struct(columns)) => columns,
            _ => Vec::new(),
        }
    }
}
