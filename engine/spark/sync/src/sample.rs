//! The newest messages of a source, and the columns that a sync would make of them.

use super::postgres::Database;
use firesteel_common::sync::{ColumnType, JsonPath, LEVELS_MAX, MessageFormat, add_columns};
use firesteel_kafka::SchemaRegistry;
use firesteel_spark_connectors::kafka::{Topics, ask_kafka};
use firesteel_spark_functions::{MessageDecoder, RegistrySchemas, message_fields, schema_id};
use firesteel_spark_session::StatementContext;
use firesteel_spark_tree::{Condition, Options};
use std::collections::BTreeMap;

const SAMPLE_MESSAGES: u64 = 1000;
pub const MESSAGES_SHOWN: usize = 10;

/// What the newest messages of a source are like.
pub struct Sample {
    pub count: u64,
    /// The beginnings of a few.
    pub messages: Vec<String>,
    pub fields: Vec<SampledField>,
}

/// It would be a column of a sync with this format and these levels.
pub struct SampledField {
    pub format: MessageFormat,
    pub levels: u8,
    pub path: JsonPath,
    pub data_type: ColumnType,
    pub example: String,
}

pub fn beginning(text: &str, chars: usize) -> String {
    let end = text.char_indices().nth(chars).map(|(end, _)| end);
    end.map_or_else(|| text.to_owned(), |end| format!("{}…", &text[..end]))
}

pub struct NewestMessages {
    count: u64,
    documents: Vec<Vec<u8>>,
    decoder: MessageDecoder,
}

impl NewestMessages {
    pub fn read(cx: &StatementContext<'_>, mut options: Options) -> Result<Self, Condition> {
        let registry = SchemaRegistry::take(&mut options);
        let options = Topics::new(cx, None, options, false)?.options;
        let messages = ask_kafka(cx, move || options.sample(SAMPLE_MESSAGES))?;

        let ids = messages.iter().filter_map(|message| schema_id(message));
        let schemas = match registry {
            Some(mut registry) => cx.wait(registry.schemas(ids.collect()))??,
            None => RegistrySchemas::new(),
        };
        let decoder = MessageDecoder::new(&schemas);
        let documents =
            messages.iter().flat_map(|message| decoder.documents(message, true)).map(Vec::from).collect();
        Ok(Self { count: messages.len() as u64, documents, decoder })
    }

    pub fn fields(&self, format: MessageFormat, levels: u8) -> Vec<SampledField> {
        let (mut examples, mut typed) = (BTreeMap::new(), Vec::new());
        for (path, data_type, text) in
            self.documents.iter().flat_map(|message| message_fields(message, format, levels))
        {
            let (_, types) =
                examples.entry(path.clone()).or_insert_with(|| (beginning(&text, 80), Vec::new()));
            if !types.contains(&data_type) {
                types.push(data_type);
                typed.push((path, data_type));
            }
        }
        let mut columns = Vec::new();
        add_columns(&mut columns, self.decoder.fields(format, levels));
        add_columns(&mut columns, typed);
        let mut field = |path: JsonPath, data_type| SampledField {
            example: examples.remove(&path).unwrap_or_default().0,
            format,
            levels,
            path,
            data_type,
        };
        columns.into_iter().map(|column| field(column.path, column.data_type)).collect()
    }
}

pub fn sample(cx: &StatementContext<'_>, mut options: Options) -> Result<Sample, Condition> {
    if let Some(database) = Database::of(&options, "")? {
        return database.sample(cx);
    }
    // Somebody waits for it.
    options.entry("kafka.default.api.timeout.ms".to_owned()).or_insert("5000".to_owned());
    let messages = NewestMessages::read(cx, options)?;
    let layouts =
        MessageFormat::ALL.iter().flat_map(|format| (1..=LEVELS_MAX).map(move |levels| (*format, levels)));
    Ok(Sample {
        count: messages.count,
        messages: messages
            .documents
            .iter()
            .rev()
            .take(MESSAGES_SHOWN)
            .map(|bytes| beginning(&String::from_utf8_lossy(bytes), 2000))
            .collect(),
        fields: layouts.flat_map(|(format, levels)| messages.fields(format, levels)).collect(),
    })
}
