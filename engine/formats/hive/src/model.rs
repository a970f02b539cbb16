//! A metastore's objects, under the names that Glue's JSON gives their fields.

use firesteel_sources::catalog::Properties;
use serde::{Deserialize, Serialize};

/// An update replaces the whole object, so what we do not know goes back as it has come.
pub type OtherFields = serde_json::Map<String, serde_json::Value>;

pub const MANAGED: &str = "MANAGED_TABLE";
pub const EXTERNAL: &str = "EXTERNAL_TABLE";
pub const VIEW: &str = "VIRTUAL_VIEW";

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Database {
    pub name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub location_uri: Option<String>,
    pub parameters: Properties,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner_name: Option<String>,
    #[serde(flatten)]
    pub other: OtherFields,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Table {
    pub name: String,
    pub database_name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    pub create_time: f64,
    pub storage_descriptor: StorageDescriptor,
    pub partition_keys: Vec<Column>,
    pub parameters: Properties,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub view_original_text: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub view_expanded_text: Option<String>,
    pub table_type: String,
    #[serde(flatten)]
    pub other: OtherFields,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Partition {
    pub values: Vec<String>,
    pub database_name: String,
    pub table_name: String,
    pub storage_descriptor: StorageDescriptor,
    pub parameters: Properties,
    #[serde(flatten)]
    pub other: OtherFields,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct StorageDescriptor {
    pub columns: Vec<Column>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub location: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub input_format: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub output_format: Option<String>,
    pub number_of_buckets: i32,
    pub serde_info: SerDeInfo,
    pub bucket_columns: Vec<String>,
    pub sort_columns: Vec<SortColumn>,
    pub parameters: Properties,
    #[serde(flatten)]
    pub other: OtherFields,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct SerDeInfo {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub serialization_library: Option<String>,
    pub parameters: Properties,
    #[serde(flatten)]
    pub other: OtherFields,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Column {
    pub name: String,
    #[serde(rename = "Type")]
    pub data_type: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub comment: Option<String>,
    #[serde(flatten)]
    pub other: OtherFields,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct SortColumn {
    pub column: String,
    #[serde(flatten)]
    pub other: OtherFields,
}

impl Table {
    pub fn parameter(&self, key: &str) -> Option<&str> {
        self.parameters.get(key).map(String::as_str)
    }

    pub fn has_parameter(&self, key: &str, value: &str) -> bool {
        self.parameter(key).is_some_and(|own| own.eq_ignore_ascii_case(value))
    }

    pub fn is_iceberg(&self) -> bool {
        self.has_parameter("table_type", "iceberg")
    }
}
