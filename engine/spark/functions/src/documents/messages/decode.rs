//! The JSON documents of a message that is not just one: Avro behind a schema registry's header, an array, several lines.

use super::GRAMMAR;
use crate::binary::avro::{self, AvroType, Dialect};
use crate::call::Call;
use crate::error::{Result, engine};
use crate::formats::tape::{Kind, Tape};
use crate::{Session, Typed, build, table};
use arrow::array::{ArrayRef, BinaryBuilder, ListBuilder};
use firesteel_common::sync::{ColumnType, JsonPath, MessageFormat};
use firesteel_spark_tree::{Condition, DataType};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A zero, and the schema's id.
const HEADER_BYTES: usize = 5;

/// Avro schemas by their ids, each after those that it refers to.
pub type RegistrySchemas = BTreeMap<u32, Vec<String>>;

pub fn schema_id(message: &[u8]) -> Option<u32> {
    Some(u32::from_be_bytes(*message.strip_prefix(&[0])?.first_chunk()?))
}

/// JSON needs no schema.
pub(super) fn without_header(message: &[u8]) -> &[u8] {
    let body = schema_id(message).map(|_| &message[HEADER_BYTES..]);
    body.filter(|body| body.starts_with(b"{") && body.trim_ascii_end().ends_with(b"}")).unwrap_or(message)
}

/// If the text has only objects, in arrays or one after another.
pub(super) fn objects(text: &[u8]) -> Option<Vec<&[u8]>> {
    let mut rest = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text).trim_ascii();
    let mut tape = Tape::default();
    let mut objects = Vec::new();
    while !rest.is_empty() {
        let end = tape.read(rest, 0, GRAMMAR)?;
        let items = if tape.nodes[0].kind == Kind::Array { tape.inside(0).collect() } else { vec![0] };
        for node in items.into_iter().map(|at| tape.nodes[at]) {
            objects.push((node.kind == Kind::Object).then(|| &rest[node.start..node.end])?);
        }
        rest = rest[end..].trim_ascii();
    }
    (!objects.is_empty()).then_some(objects)
}

pub struct MessageDecoder(BTreeMap<u32, AvroType>);

impl MessageDecoder {
    pub fn new(schemas: &RegistrySchemas) -> Self {
        let parsed =
            schemas.iter().filter_map(|(id, texts)| Some((*id, avro::parse(texts, Dialect::Connect).ok()?)));
        Self(parsed.collect())
    }

    /// A message that cannot be decoded stays as it is.
    pub fn documents<'m>(&self, message: &'m [u8], splits: bool) -> Vec<Cow<'m, [u8]>> {
        let schema = schema_id(message).and_then(|id| self.0.get(&id));
        if let Some(json) = schema.and_then(|schema| avro::json_of(schema, &message[HEADER_BYTES..])) {
            return vec![json.into_bytes().into()];
        }
        splits
            .then(|| objects(message))
            .flatten()
            .unwrap_or(vec![message])
            .into_iter()
            .map(Cow::from)
            .collect()
    }

    /// The columns that these schemas declare.
    pub fn fields(&self, format: MessageFormat, levels: u8) -> Vec<(JsonPath, ColumnType)> {
        let rows = self.0.values().filter_map(|schema| match format {
            MessageFormat::Json => Some(schema),
            MessageFormat::Debezium => schema.field("after"),
        });
        rows.flat_map(|row| avro::sync_columns(row, levels)).filter(|(path, _)| !path.0.is_empty()).collect()
    }
}

/// An array for each message, with one item at least.
pub fn message_documents(
    messages: Typed,
    schemas: &RegistrySchemas,
    splits: bool,
    session: &Session,
) -> std::result::Result<Typed, Condition> {
    let options = build::option(&serde_json::json!((schemas, splits)).to_string());
    let result = DataType::Array { element: Box::new(DataType::Binary), contains_null: true };
    table::call("message_documents", vec![messages, options], (result, true), session)
}

pub(crate) fn run(call: &Call<'_>) -> Result<ArrayRef> {
    let messages = call.bytes(0)?;
    let (schemas, splits) = serde_json::from_str(call.option(1)?.unwrap_or_default())
        .map_err(|error| engine(error.to_string()))?;
    let decoder = MessageDecoder::new(&schemas);

    let mut lists = ListBuilder::new(BinaryBuilder::new());
    for row in 0..call.rows {
        match messages.get(row) {
            Some(message) => lists.append_value(decoder.documents(message, splits).into_iter().map(Some)),
            None => lists.append_value([None::<&[u8]>]),
        }
    }
    Ok(Arc::new(lists.finish()))
}
