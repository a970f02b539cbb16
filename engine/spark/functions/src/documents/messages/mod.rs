//! The messages of a sync as columns. One pass gives the values, what does not fit, and the fields that have no column yet.

mod debezium;
pub(crate) mod decode;
mod hints;
mod values;

pub use decode::{MessageDecoder, RegistrySchemas, message_documents, schema_id};
pub use hints::{Encoding, Hint};

use crate::call::Call;
use crate::error::{Result, engine};
use crate::formats::tape::{Grammar, Kind, Tape};
use crate::{Session, Typed};
use arrow::array::{ArrayRef, StringBuilder, StructArray};
use datafusion::logical_expr::lit;
use debezium::Change;
use firesteel_common::sync::{ColumnMapping, ColumnType, JsonPath, MessageFormat, UNAVAILABLE};
use firesteel_spark_tree::{Condition, DataType, Field};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use values::{ColumnBuilder, ColumnRules, Value};

/// JSON itself, and the `NaN` that Python writes.
const GRAMMAR: Grammar = Grammar { single_quotes: false, ..Grammar::DEFAULT };
/// The fields behind the columns `c0`, `c1`, …
const OTHERS: [&str; 9] = [
    // Why the message is bad.
    "error",
    // JSON of the values that have no column, or do not fit theirs.
    "rescued",
    // JSON of the paths and types of the fields without a column.
    "unknown",
    // JSON of columns' indexes, each with a `Hint`.
    "hints",
    // The message's key as text, and at level 0 its value.
    "key",
    "text",
    // Of change data. The last is a column whose value is unavailable.
    "op",
    "position",
    "placeholder",
];
/// The error of a message that [`message_documents`] splits.
pub const SEVERAL_DOCUMENTS: &str = "it has several JSON objects";
/// What is rescued of a message without a value.
const TOMBSTONE: &str = r#"{"$":null}"#;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct MessageLayout {
    pub format: MessageFormat,
    pub levels: u8,
    pub columns: Vec<ColumnMapping>,
    pub except: Vec<JsonPath>,
    /// The indexes of the columns that nobody has declared. `except` empties them, whatever the case of its letters.
    pub inferred: Vec<usize>,
    /// The indexes of the columns that no change may lack.
    pub keys: Vec<usize>,
    /// By the columns' names.
    pub encodings: BTreeMap<String, Encoding>,
    /// No text is base64, or a placeholder in another form than [`UNAVAILABLE`].
    pub has_plain_texts: bool,
    /// The indexes of the columns in which the table reads an empty text as NULL.
    pub lose_empty_texts: Vec<usize>,
    /// Of an update, the row as it was before. A key that is given is the row's old one.
    pub reads_before: bool,
    /// Gives hints, and may leave columns of text NULL.
    pub is_survey: bool,
}

/// A struct for each of the messages, which are bytes.
pub fn message_columns(
    messages: Typed,
    keys: Typed,
    layout: &MessageLayout,
    session: &Session,
) -> std::result::Result<Typed, Condition> {
    let columns = layout
        .columns
        .iter()
        .enumerate()
        .map(|(at, column)| (format!("c{at}"), values::data_type(column.data_type)));
    let fields = columns.chain(OTHERS.map(|name| (name.to_owned(), DataType::String)));
    let data_type =
        DataType::Struct(fields.map(|(name, data_type)| Field::new(&name, data_type, true)).collect());
    let layout = Typed {
        expr: lit(serde_json::json!(layout).to_string()),
        data_type: DataType::String,
        nullable: false,
    };
    crate::udf::call(
        crate::lookup::own("message_columns")?,
        vec![messages, keys, layout],
        data_type,
        true,
        session,
    )
}

/// The fields of one message that would be columns, each with its value as text.
pub fn message_fields(
    message: &[u8],
    format: MessageFormat,
    levels: u8,
) -> Vec<(JsonPath, ColumnType, String)> {
    let layout = MessageLayout { format, levels, ..MessageLayout::default() };
    let (mut reader, root) = (Reader::new(&layout), Branch::default());
    let Ok(Some(message)) = reader.read(Some(message), None, &root) else { return Vec::new() };
    let field = |(path, at): &(JsonPath, usize)| {
        let value = message.value(&reader.tape, path, *at);
        (path.clone(), value.column_type(), value.text().into_owned())
    };
    reader.unknown.iter().map(field).collect()
}

/// The paths of a layout, as a tree.
#[derive(Default)]
struct Branch {
    column: Option<usize>,
    is_left_out: bool,
    /// Something in it is left out, so it is not kept as JSON text.
    leaves_out: bool,
    children: Vec<(String, Branch)>,
    /// What is left out, by keys in lower case, for the spellings that are not among the children.
    excluded: Vec<(String, Branch)>,
}

impl Branch {
    fn of(layout: &MessageLayout) -> Self {
        let mut root = Self::default();
        for (at, column) in layout.columns.iter().enumerate() {
            let is_left_out = |path: &JsonPath| {
                let lower = |path: &JsonPath| Vec::from_iter(path.0.iter().map(|key| key.to_lowercase()));
                layout.inferred.contains(&at)
                    && layout.except.iter().any(|except| lower(path).starts_with(&lower(except)))
            };
            for path in column.paths().filter(|path| !is_left_out(path)) {
                path.0.iter().fold(&mut root, |branch, key| branch.grown(key)).column = Some(at);
            }
        }
        layout.except.iter().for_each(|path| root.leave_out(&path.0));
        root
    }

    /// In any spelling, unless a declared column has exactly that one.
    fn leave_out(&mut self, path: &[String]) {
        let Some((key, rest)) = path.split_first() else {
            self.is_left_out = true;
            return;
        };
        self.leaves_out = true;
        self.grown(key).leave_out(rest);

        let lower = key.to_lowercase();
        let is_alike = |own: &str| own != key && own.to_lowercase() == lower;
        for (_, other) in self.children.iter_mut().filter(|(own, _)| is_alike(own) && !rest.is_empty()) {
            other.leave_out(rest);
        }
        if !self.excluded.iter().any(|(own, _)| *own == lower) {
            self.excluded.push((lower.clone(), Self::default()));
        }
        self.excluded.iter_mut().filter(|(own, _)| *own == lower).for_each(|(_, any)| any.leave_out(rest));
    }

    fn grown(&mut self, key: &str) -> &mut Self {
        let at = self.children.iter().position(|(own, _)| own == key).unwrap_or_else(|| {
            self.children.push((key.to_owned(), Self::default()));
            self.children.len() - 1
        });
        &mut self.children[at].1
    }

    /// The JSON of a value without the fields that are left out, also in the items of arrays.
    fn stripped(&self, tape: &Tape, text: &str, at: usize) -> String {
        let member = |name: usize| {
            let value = match self.find(&tape.text(text.as_bytes(), name), &mut 0) {
                Some(own) if own.is_left_out => return None,
                Some(own) => own.stripped(tape, text, name + 1),
                None => values::json(tape, text, name + 1).to_owned(),
            };
            Some(format!("{}:{value}", values::json(tape, text, name)))
        };
        let item = |at| self.stripped(tape, text, at);
        match tape.nodes[at].kind {
            Kind::Array => format!("[{}]", Vec::from_iter(tape.inside(at).map(item)).join(",")),
            Kind::Object => {
                format!("{{{}}}", Vec::from_iter(tape.inside(at).step_by(2).filter_map(member)).join(","))
            }
            _ => values::json(tape, text, at).to_owned(),
        }
    }

    /// Messages mostly have their keys in one order, so the search begins behind the last find.
    fn find(&self, key: &str, from: &mut usize) -> Option<&Self> {
        let mut order = (*from..self.children.len()).chain(0..*from);
        let Some(at) = order.find(|at| self.children[*at].0 == key) else {
            return self.excluded.iter().find(|(own, _)| *own == key.to_lowercase()).map(|(_, any)| any);
        };
        *from = at + 1;
        Some(&self.children[at].1)
    }
}

struct Message<'a> {
    text: &'a str,
    change: Option<Change>,
}

impl<'a> Message<'a> {
    fn value(&self, tape: &Tape, path: &JsonPath, at: usize) -> Value<'a> {
        let value = Value::of(tape, self.text, at);
        match &self.change {
            Some(change) => change.typed(path, value),
            None => value,
        }
    }
}

struct Reader<'a> {
    layout: &'a MessageLayout,
    tape: Tape,
    /// Of the last message: where each column's value is on the tape, and the fields without a column.
    slots: Vec<Option<usize>>,
    unknown: Vec<(JsonPath, usize)>,
    /// The arrays with fields that are left out, by their places on the tape.
    stripped: BTreeMap<usize, String>,
    /// The keys that lead to the object that is being walked.
    trail: Vec<usize>,
}

impl<'a> Reader<'a> {
    fn new(layout: &'a MessageLayout) -> Self {
        Self {
            layout,
            tape: Tape::default(),
            slots: vec![None; layout.columns.len()],
            unknown: Vec::new(),
            stripped: BTreeMap::new(),
            trail: Vec::new(),
        }
    }

    /// Only a key with just the sync's keys names a row.
    fn read_key<'m>(&mut self, key: &'m [u8], root: &Branch) -> Option<Message<'m>> {
        let text = str::from_utf8(decode::without_header(key)).ok()?;
        self.tape.read(text.as_bytes(), 0, GRAMMAR)?;
        let change = Change::of_key(&self.tape, text)?;
        let row = change.row?;
        if self.tape.inside(row).count() != 2 * self.layout.keys.len() {
            return None;
        }

        let message = Message { text, change: Some(change) };
        self.walk(&message, row, Some(root), true);
        Some(message)
    }

    /// `None` if it has no row.
    fn read<'m>(
        &mut self,
        bytes: Option<&'m [u8]>,
        key: Option<&'m [u8]>,
        root: &Branch,
    ) -> std::result::Result<Option<Message<'m>>, String> {
        self.slots.fill(None);
        self.unknown.clear();
        self.stripped.clear();
        if self.layout.format == MessageFormat::Debezium
            && let Some(key) = key.filter(|_| bytes.is_none() || self.layout.reads_before)
        {
            return Ok(self.read_key(key, root));
        }

        let Some(bytes) = bytes.map(decode::without_header) else { return Ok(None) };
        if let Some(id) = schema_id(bytes).filter(|_| self.layout.levels > 0) {
            return Err(format!(
                "it names the schema {id}, which no schema.registry.url has given as Avro that reads it"
            ));
        }
        let text = str::from_utf8(bytes).map_err(|_| "it is not UTF-8")?.trim_start_matches('\u{feff}');
        let end = self
            .tape
            .read(text.as_bytes(), 0, GRAMMAR)
            .filter(|end| text.as_bytes()[*end..].trim_ascii().is_empty());
        match end.map(|_| self.tape.nodes[0].kind) {
            Some(Kind::Object) => {}
            _ if self.layout.levels == 0 => return Ok(Some(Message { text, change: None })),
            _ if decode::objects(text.as_bytes()).is_some() => return Err(SEVERAL_DOCUMENTS.to_owned()),
            Some(_) => return Err("it is no JSON object".to_owned()),
            None => return Err("it is no JSON".to_owned()),
        }
        let change = match self.layout.format {
            MessageFormat::Json => None,
            MessageFormat::Debezium => match Change::of(&self.tape, text, self.layout.reads_before)? {
                None => return Ok(None),
                change => change,
            },
        };
        let message = Message { text, change };
        if let Some(row) = message.change.as_ref().map_or(Some(0), |change| change.row) {
            self.walk(&message, row, Some(root), self.layout.levels == 0);
        }
        Ok(Some(message))
    }

    /// `is_kept`: a column has all of this object already.
    fn walk(&mut self, message: &Message<'_>, object: usize, branch: Option<&Branch>, is_kept: bool) {
        let (mut name, mut from, text) = (object + 1, 0, message.text.as_bytes());
        while name < self.tape.nodes[object].next {
            let (at, key) = (name + 1, self.tape.text(text, name));
            let (node, own) = (self.tape.nodes[at], branch.and_then(|branch| branch.find(&key, &mut from)));
            self.trail.push(name);
            let is_scalar = || {
                self.trail.len() == 1
                    && message.change.as_ref().is_some_and(|change| change.has_logical_type(&key))
            };
            let is_object = node.kind == Kind::Object && !is_scalar();
            let is_spread = is_object && self.trail.len() < self.layout.levels.into();
            let column = own.filter(|own| !(is_object && own.leaves_out)).and_then(|own| own.column);
            if let Some(own) = own.filter(|own| own.leaves_out && node.kind == Kind::Array) {
                self.stripped.insert(at, own.stripped(&self.tape, message.text, at));
            }
            if !own.is_some_and(|own| own.is_left_out) {
                match column {
                    // Of two spellings in one message, the second is rescued.
                    Some(column)
                        if self.slots[column].is_none()
                            || self.layout.columns[column].other_paths.is_empty() =>
                    {
                        self.slots[column] = (node.kind != Kind::Null).then_some(at)
                    }
                    _ if is_kept || is_spread || node.kind == Kind::Null => {}
                    _ => {
                        let path = self.trail.iter().map(|name| self.tape.text(text, *name).into_owned());
                        self.unknown.push((JsonPath(path.collect()), at));
                    }
                }
                if is_spread || (is_object && own.is_some_and(|own| !own.children.is_empty())) {
                    self.walk(message, at, own, is_kept || column.is_some() || !is_spread);
                }
            }
            self.trail.pop();
            name = node.next;
        }
    }
}

pub(crate) fn run(call: &Call<'_>) -> Result<ArrayRef> {
    let messages = call.bytes(0)?;
    let keys = call.bytes(1)?;
    let zone = call.zone()?;
    let layout: MessageLayout = serde_json::from_str(call.text(2)?.get(0).unwrap_or_default())
        .map_err(|error| engine(error.to_string()))?;
    let (mut reader, root) = (Reader::new(&layout), Branch::of(&layout));
    let mut columns: Vec<_> =
        layout.columns.iter().map(|column| ColumnBuilder::new(column.data_type)).collect();
    let rules = Vec::from_iter(layout.columns.iter().map(|column| ColumnRules {
        data_type: column.data_type,
        format: layout.format,
        encoding: layout.encodings.get(&column.name).copied(),
        zone: &zone,
    }));
    let mut others = OTHERS.map(|_| StringBuilder::new());
    for row in 0..call.rows {
        let read = reader.read(messages.get(row), keys.get(row), &root);
        let message = read.as_ref().ok().and_then(Option::as_ref);
        let Filled { rescued, lacking, hints, placeholder } = fill(&reader, message, &mut columns, &rules);
        let change = message.and_then(|message| message.change.as_ref());
        let change = change.filter(|change| change.op != "k" || lacking.is_none());
        let lacking = lacking.filter(|_| change.is_some_and(|change| change.row.is_some()));
        let error =
            read.as_ref().err().cloned().or(lacking.map(|key| format!("it has no value for the key {key}")));
        let unknown = message.filter(|_| !reader.unknown.is_empty() && error.is_none()).map(|message| {
            let typed = reader
                .unknown
                .iter()
                .map(|(path, at)| (path, message.value(&reader.tape, path, *at).column_type()));
            serde_json::json!(typed.collect::<Vec<_>>()).to_string()
        });
        let change = change.filter(|_| error.is_none());
        let is_tombstone = messages.get(row).is_none();
        let hints = (!hints.is_empty() && !is_tombstone).then(|| serde_json::json!(hints).to_string());
        let key = keys.get(row).filter(|_| !layout.is_survey).map(key_text);
        let values = [
            error.as_deref(),
            if is_tombstone { Some(TOMBSTONE) } else { rescued.as_deref() },
            unknown.as_deref(),
            hints.as_deref(),
            key.as_deref(),
            message.filter(|_| layout.levels == 0 && !layout.is_survey).map(|message| message.text),
            change.map(|change| change.op),
            change.and_then(|change| change.position.as_deref()),
            placeholder,
        ];
        others.iter_mut().zip(values).for_each(|(column, value)| column.append_option(value));
    }
    let arrow::datatypes::DataType::Struct(fields) = call.result else {
        return Err(engine("messages give structs"));
    };
    let others = others.iter_mut().map(|column| Ok(Arc::new(column.finish()) as ArrayRef));
    let arrays =
        columns.into_iter().zip(fields).map(|(column, field)| column.finish(field.data_type())).chain(others);
    Ok(Arc::new(StructArray::try_new(fields.clone(), arrays.collect::<Result<_>>()?, None)?))
}

fn key_text(key: &[u8]) -> std::borrow::Cow<'_, str> {
    str::from_utf8(key)
        .map_or_else(|_| format!("0x{}", data_encoding::HEXUPPER.encode(key)).into(), Into::into)
}

#[derive(Default)]
struct Filled<'a> {
    rescued: Option<String>,
    /// A key that is NULL.
    lacking: Option<&'a str>,
    hints: Vec<(usize, Hint)>,
    placeholder: Option<&'a str>,
}

/// Gives each column a value.
fn fill<'a>(
    reader: &Reader<'a>,
    message: Option<&Message<'_>>,
    columns: &mut [ColumnBuilder],
    rules: &[ColumnRules<'_>],
) -> Filled<'a> {
    let layout = reader.layout;
    let mut filled = Filled::default();
    let mut rescued = String::new();
    let mut rescue = |path: &JsonPath, at: usize| {
        rescued.push(if rescued.is_empty() { '{' } else { ',' });
        crate::json::quote(&path.to_string(), &mut rescued);
        rescued.push(':');
        let written = message.map_or("null", |message| values::json(&reader.tape, message.text, at));
        rescued.push_str(reader.stripped.get(&at).map_or(written, String::as_str));
    };

    for (number, (column, mapping)) in columns.iter_mut().zip(&layout.columns).enumerate() {
        let is_key = layout.keys.contains(&number);
        let loses_empty = layout.lose_empty_texts.contains(&number);
        let is_skipped = layout.reads_before
            || (layout.is_survey
                && layout.keys.is_empty()
                && !loses_empty
                && mapping.data_type == ColumnType::String);
        let found = message.zip(reader.slots[number]).filter(|_| is_key || !is_skipped);
        let value = found.map(|(message, at)| match reader.stripped.get(&at) {
            Some(json) => Value::Json(json),
            None if layout.has_plain_texts => Value::of(&reader.tape, message.text, at),
            None => message.value(&reader.tape, &mapping.path, at),
        });

        let is_text_in_source = mapping.data_type != ColumnType::String
            && found
                .and_then(|(message, _)| message.change.as_ref())
                .is_some_and(|change| change.is_text(&mapping.path));
        let mut rules = rules[number];
        if matches!(mapping.data_type, ColumnType::Decimal(..))
            && (is_text_in_source || layout.has_plain_texts)
        {
            rules.encoding = Some(Encoding::Digits);
        }
        if is_text_in_source && layout.is_survey {
            filled.hints.push((number, Hint::Declares(ColumnType::String)));
        }

        let fits = column.push(value.as_ref(), &rules);
        if !fits {
            found.into_iter().for_each(|(_, at)| rescue(&mapping.path, at));
            filled.lacking = filled.lacking.or(is_key.then_some(&mapping.name));
        }
        if let Some(Value::Text(text)) = value.as_ref().filter(|_| is_key && fits && layout.is_survey) {
            let is_plain = match mapping.data_type {
                ColumnType::Int | ColumnType::BigInt => hints::is_plain_number(text, false),
                ColumnType::Decimal(..) if rules.encoding == Some(Encoding::Digits) => {
                    hints::is_plain_number(text, true)
                }
                ColumnType::Double => hints::is_plain_number(text, true),
                _ => true,
            };
            filled.hints.extend((!is_plain).then_some((number, Hint::AmbiguousKey)));
        }
        match value {
            Some(Value::Text(text)) if fits && text == UNAVAILABLE => {
                filled.placeholder = Some(&mapping.name)
            }
            Some(Value::Text(text)) if layout.is_survey && loses_empty && text.is_empty() => {
                filled.hints.push((number, Hint::EmptyPartition))
            }
            Some(value) if layout.is_survey => {
                filled.hints.extend(value.hint(&rules, fits).map(|hint| (number, hint)))
            }
            _ => {}
        }
    }

    reader.unknown.iter().for_each(|(path, at)| rescue(path, *at));
    Filled { rescued: (!rescued.is_empty()).then(|| rescued + "}"), ..filled }
}
