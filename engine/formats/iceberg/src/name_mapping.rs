//! The name mapping gives field ids to the columns of imported files. It has to follow the schema. Pure.

use crate::schema::int;
use firesteel_lake::error::damaged;
use firesteel_lake::{MappedField, Result};
use serde_json::Value;

pub const NAME_MAPPING: &str = "schema.name-mapping.default";

/// The mapping with the new and renamed fields of a schema. Old names stay, for the files that have them.
pub fn updated(mapping: &str, schema: &Value) -> Result<String> {
    let mut fields = serde_json::from_str(mapping).map_err(|error| damaged(NAME_MAPPING, error))?;
    update(&mut fields, schema);
    serde_json::to_string(&fields).map_err(|error| damaged(NAME_MAPPING, error))
}

fn update(mapping: &mut Vec<MappedField>, data_type: &Value) {
    for field in data_type["fields"].as_array().into_iter().flatten() {
        assign(mapping, field["name"].as_str().unwrap_or_default(), int(&field["id"]), &field["type"]);
    }
    for part in ["element", "key", "value"] {
        if let Some(id) = data_type.get(format!("{part}-id")) {
            assign(mapping, part, int(id), &data_type[part]);
        }
    }
}

fn assign(mapping: &mut Vec<MappedField>, name: &str, id: i32, data_type: &Value) {
    if mapping.iter().all(|field| field.id != Some(id)) {
        mapping.push(MappedField { id: Some(id), names: Vec::new(), fields: Vec::new() });
    }

    for field in mapping {
        field.names.retain(|own| own != name);
        if field.id == Some(id) {
            field.names.push(name.to_owned());
            update(&mut field.fields, data_type);
        }
    }
}
