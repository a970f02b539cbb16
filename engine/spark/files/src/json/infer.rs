//! Which columns JSON records have, and of which types.

use super::JsonReadOptions;
use crate::literal::{self, numbers::fits_double};
use crate::rows::{self, Parser};
use arrow::record_batch::RecordBatch;
use datafusion::error::Result;
use firesteel_spark_functions::formats::bytes::{Block, lossy};
use firesteel_spark_functions::formats::json_values::{JsonValues, negative_scale};
use firesteel_spark_functions::formats::tape::{Kind, Tape};
use firesteel_spark_tree::{Condition, DataType, Field};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

const PRECISION_MAX: u32 = 38;

/// What a value's type may be, as far as it was seen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Guess {
    Null,
    Boolean,
    Long,
    Decimal {
        precision: u32,
        scale: u32,
    },
    Double,
    /// A whole number of a file literal that no double holds.
    Exact(Box<Guess>),
    TimestampNtz,
    Timestamp,
    Text,
    Array(Box<Guess>),
    Object(Members),
}

/// The members of objects, in the order in which they were first seen.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "BTreeMap<String, Guess>", into = "BTreeMap<String, Guess>")]
pub struct Members {
    list: Vec<Member>,
    places: BTreeMap<String, usize>,
    /// How many objects were read.
    objects: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Member {
    name: String,
    guess: Guess,
    /// The last object that had it.
    object: u64,
}

impl From<Members> for BTreeMap<String, Guess> {
    fn from(members: Members) -> Self {
        members.list.into_iter().map(|member| (member.name, member.guess)).collect()
    }
}

impl From<BTreeMap<String, Guess>> for Members {
    fn from(guesses: BTreeMap<String, Guess>) -> Self {
        let places = guesses.keys().cloned().zip(0..).collect();
        Self {
            list: guesses.into_iter().map(|(name, guess)| Member { name, guess, object: 0 }).collect(),
            places,
            objects: 0,
        }
    }
}

impl Members {
    /// A new name is added.
    fn place(&mut self, name: &str) -> usize {
        self.places.get(name).copied().unwrap_or_else(|| {
            self.places.insert(name.to_owned(), self.list.len());
            self.list.push(Member { name: name.to_owned(), guess: Guess::Null, object: 0 });
            self.list.len() - 1
        })
    }

    fn merge(&mut self, others: Self) {
        for other in others.list {
            let place = self.place(&other.name);
            self.list[place].guess.widen(other.guess);
        }
    }
}

/// All records of a part of the files together.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct InferredSchema {
    columns: Members,
    /// A record that is no object.
    malformed: Option<String>,
    /// A name that an object has twice.
    repeated: Option<String>,
    /// A number that has no type.
    typeless: Option<String>,
    /// Whether a file literal has bytes that are not UTF-8.
    is_not_utf8: bool,
}

impl InferredSchema {
    pub fn merge(&mut self, other: Self) {
        self.columns.merge(other.columns);
        self.malformed = self.malformed.take().or(other.malformed);
        self.repeated = self.repeated.take().or(other.repeated);
        self.typeless = self.typeless.take().or(other.typeless);
        self.is_not_utf8 |= other.is_not_utf8;
    }

    /// In the order of their names.
    pub fn schema(&self, reading: &JsonReadOptions, case_sensitive: bool) -> Result<Vec<Field>, Condition> {
        if let Some(digits) = &self.typeless {
            return Err(negative_scale(digits));
        }

        if self.is_not_utf8 {
            return Err(literal::unclear(format!("the JSON {}", literal::NOT_UTF8)));
        }

        let mut columns = fields(&self.columns, reading);
        match &self.malformed {
            Some(record) if reading.is_literal && reading.mode == crate::options::Mode::FailFast => {
                return Err(literal::unclear(format!(
                    "'{record}' is no valid JSON, or neither an object nor an array of objects. Look for a comma \
                     too many, or for comments, which need WITH (allowComments true)"
                )));
            }
            Some(record) if reading.mode == crate::options::Mode::FailFast => {
                let message = format!("a record is no object: {record}");
                return Err(Condition::new(
                    "MALFORMED_RECORD_IN_PARSING.WITHOUT_SUGGESTION",
                    "22023",
                    message,
                )
                .with("badRecord", record.as_str())
                .with("failFastMode", "FAILFAST"));
            }
            Some(_) if reading.mode == crate::options::Mode::Permissive => {
                columns.retain(|field| field.name != reading.corrupt);
                columns.push(field(reading.corrupt.clone(), DataType::String));
                columns.sort_by(|one, other| one.name.cmp(&other.name));
            }
            _ => {}
        }
        match &self.repeated {
            Some(name) => Err(crate::scan::repeated(name)),
            None => crate::scan::check_names(&columns, case_sensitive).map(|()| columns),
        }
    }
}

fn field(name: String, data_type: DataType) -> Field {
    Field { name, data_type, nullable: true, metadata: None }
}

/// Objects without any field are no columns, nor are members without a name.
fn fields(columns: &Members, reading: &JsonReadOptions) -> Vec<Field> {
    columns
        .places
        .iter()
        .filter(|(name, _)| !name.is_empty())
        .filter_map(|(name, at)| Some(field(name.clone(), columns.list[*at].guess.data_type(reading)?)))
        .collect()
}

impl Guess {
    fn data_type(&self, reading: &JsonReadOptions) -> Option<DataType> {
        Some(match self {
            Self::Null if reading.drops_nulls => return None,
            Self::Null | Self::Text => DataType::String,
            Self::Boolean => DataType::Boolean,
            Self::Long => DataType::Long,
            Self::Decimal { precision, scale } => DataType::Decimal {
                precision: u8::try_from(*precision).ok()?,
                scale: i8::try_from(*scale).ok()?,
            },
            Self::Double => DataType::Double,
            Self::Exact(number) => number.data_type(reading)?,
            Self::TimestampNtz => DataType::TimestampNtz,
            Self::Timestamp => DataType::Timestamp,
            Self::Array(element) => {
                DataType::Array { element: Box::new(element.data_type(reading)?), contains_null: true }
            }
            Self::Object(columns) => {
                let fields = fields(columns, reading);
                (!fields.is_empty()).then_some(DataType::Struct(fields))?
            }
        })
    }

    fn of_plain(data_type: &DataType) -> Self {
        match *data_type {
            DataType::Null => Self::Null,
            DataType::Long => Self::Long,
            DataType::Decimal { precision, scale } => {
                Self::Decimal { precision: precision.into(), scale: scale.unsigned_abs().into() }
            }
            DataType::Double => Self::Double,
            DataType::TimestampNtz => Self::TimestampNtz,
            DataType::Timestamp => Self::Timestamp,
            _ => Self::Text,
        }
    }

    fn widen(&mut self, other: Self) {
        *self = std::mem::replace(self, Self::Null).common(other);
    }

    /// The type that has both.
    fn common(self, other: Self) -> Self {
        use Guess::{Array, Decimal, Double, Exact, Long, Null, Object, Text, Timestamp, TimestampNtz};
        /// A bigint may have as many.
        const LONG: Guess = Decimal { precision: 20, scale: 0 };
        match (self, other) {
            (one, other) if one == other => one,
            (Null, other) | (other, Null) => other,
            (Exact(one), Exact(other)) => Exact(one).common(*other),
            (Exact(one), other) | (other, Exact(one)) => match one.common(other) {
                number @ (Long | Decimal { .. }) => Exact(Box::new(number)),
                _ => Text,
            },
            (Long | Decimal { .. }, Double) | (Double, Long | Decimal { .. }) => Double,
            (Long, decimal @ Decimal { .. }) | (decimal @ Decimal { .. }, Long) => LONG.common(decimal),
            (Decimal { precision: p1, scale: s1 }, Decimal { precision: p2, scale: s2 }) => {
                let (whole, scale) = ((p1 - s1).max(p2 - s2), s1.max(s2));
                match whole + scale {
                    precision @ ..=PRECISION_MAX => Decimal { precision, scale },
                    _ => Double,
                }
            }
            (TimestampNtz, Timestamp) | (Timestamp, TimestampNtz) => Timestamp,
            (Array(one), Array(other)) => Array(Box::new(one.common(*other))),
            (Object(mut one), Object(other)) => {
                one.merge(other);
                Object(one)
            }
            _ => Text,
        }
    }
}

/// Reads a part of the files and says in one row what its records are.
pub struct SchemaInference {
    reading: Arc<JsonReadOptions>,
    values: JsonValues,
    tape: Tape,
    seen: InferredSchema,
    is_told: bool,
}

impl SchemaInference {
    pub fn new(reading: Arc<JsonReadOptions>) -> Self {
        let values = JsonValues::new(reading.rules.clone());
        Self { reading, values, tape: Tape::default(), seen: InferredSchema::default(), is_told: false }
    }

    /// It is given as bytes if it is not UTF-8.
    fn record(&mut self, mut record: Result<&str, &[u8]>) {
        if self.reading.is_literal && record.is_err() {
            self.seen.is_not_utf8 = true;
        }
        loop {
            let end = self.value(record);
            let Some(rest) = self.reading.rest(record, end) else { return };
            record = Ok(rest);
        }
    }

    /// Looks at the first value of a record, and returns where it ends.
    fn value(&mut self, record: Result<&str, &[u8]>) -> usize {
        let grammar = self.reading.rules.grammar;
        let bytes = record.map_or_else(|bytes| bytes, str::as_bytes);
        if grammar.is_blank(bytes) {
            return bytes.len();
        }

        let text =
            record.unwrap_or_else(|bytes| bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid()));
        // No decimal is NaN, so Spark counts such a record as malformed.
        let wants_decimals = self.values.rules.prefers_decimal && !self.values.rules.primitives_as_text;
        let end = self.tape.read(text.as_bytes(), 0, grammar);
        let is_json = end.is_some()
            && !(wants_decimals && self.tape.nodes.iter().any(|node| node.kind == Kind::NotNumber));
        let InferredSchema { columns, malformed, repeated, typeless, .. } = &mut self.seen;
        let (end, is_literal) = (end.unwrap_or(bytes.len()), self.reading.is_literal);
        let mut record =
            Record { text, tape: &self.tape, values: &self.values, repeated, typeless, is_literal };
        let mut rows = Guess::Null;
        match is_json.then(|| self.tape.nodes[0].kind) {
            Some(Kind::Object) => record.add_object(0, columns),
            Some(_) => record.add(0, &mut rows),
            None => rows = Guess::Text,
        }

        while let Guess::Array(element) = rows {
            rows = *element;
        }
        match rows {
            Guess::Object(members) => columns.merge(members),
            Guess::Null => {}
            _ if is_literal => _ = malformed.get_or_insert_with(|| literal::shown(bytes)),
            _ => _ = malformed.get_or_insert_with(|| lossy(bytes).into_owned()),
        }
        end
    }
}

/// Widens guesses by its values, in place: most records change nothing.
struct Record<'a> {
    text: &'a str,
    tape: &'a Tape,
    values: &'a JsonValues,
    repeated: &'a mut Option<String>,
    typeless: &'a mut Option<String>,
    is_literal: bool,
}

impl Record<'_> {
    #[inline(always)]
    fn add(&mut self, at: usize, guess: &mut Guess) {
        let node = self.tape.nodes[at];
        let is_long = |digits: &[u8]| {
            digits.len() <= 18 && digits.iter().all(|byte| matches!(byte, b'-' | b'0'..=b'9'))
        };
        match (node.kind, guess) {
            // Even beside a string, such a number fails the inference.
            (Kind::Number | Kind::Array | Kind::Object, guess) if self.values.rules.prefers_decimal => {
                guess.widen(self.guess(at))
            }
            (Kind::Number, guess) if self.is_literal && !fits_double(&self.text[node.start..node.end]) => {
                guess.widen(self.guess(at))
            }
            (_, Guess::Text)
            | (Kind::Null, _)
            | (Kind::Number, Guess::Double)
            | (Kind::True | Kind::False, Guess::Boolean) => {}
            (Kind::Number, Guess::Long) if is_long(&self.text.as_bytes()[node.start..node.end]) => {}
            (Kind::Object, Guess::Object(members)) => self.add_object(at, members),
            (Kind::Array, Guess::Array(element)) => self.add_array(at, element),
            (_, guess) => guess.widen(self.guess(at)),
        }
    }

    fn add_array(&mut self, array: usize, element: &mut Guess) {
        self.tape.inside(array).for_each(|at| self.add(at, element));
    }

    fn add_object(&mut self, object: usize, members: &mut Members) {
        let mut place = 0;
        members.objects += 1;
        for value in self.tape.members(object) {
            // Mostly they come in the same order.
            if !members
                .list
                .get(place)
                .is_some_and(|next| self.tape.is_text(self.text, value - 1, &next.name))
            {
                place = members.place(&self.tape.str(self.text, value - 1));
            }
            let member = &mut members.list[place];
            if std::mem::replace(&mut member.object, members.objects) == members.objects {
                self.repeated.get_or_insert_with(|| member.name.clone());
            }
            self.add(value, &mut member.guess);
            place += 1;
        }
    }

    fn guess(&mut self, at: usize) -> Guess {
        let value = || self.tape.str(self.text, at);
        match self.tape.nodes[at].kind {
            Kind::Null => Guess::Null,
            Kind::True | Kind::False | Kind::NotNumber if self.values.rules.primitives_as_text => Guess::Text,
            Kind::True | Kind::False => Guess::Boolean,
            Kind::NotNumber => Guess::Double,
            Kind::Number => match self.values.number_type(&value()) {
                Some(data_type) if self.is_literal && !fits_double(&value()) => {
                    match Guess::of_plain(&data_type) {
                        Guess::Double | Guess::Text => Guess::Text,
                        number => Guess::Exact(Box::new(number)),
                    }
                }
                Some(data_type) => Guess::of_plain(&data_type),
                None => {
                    *self.typeless = Some(value().into_owned());
                    Guess::Double
                }
            },
            Kind::Text { .. } => Guess::of_plain(&self.values.text_type(&value())),
            Kind::Array => {
                let mut element = Guess::Null;
                self.add_array(at, &mut element);
                Guess::Array(Box::new(element))
            }
            Kind::Object => {
                let mut members = Members::default();
                self.add_object(at, &mut members);
                Guess::Object(members)
            }
        }
    }
}

impl Parser for SchemaInference {
    fn read(&mut self, text: &[u8], last: bool) -> Result<usize> {
        if self.reading.multi_line {
            if last {
                self.record(str::from_utf8(text).map_err(|_| text));
            }
            return Ok(if last { text.len() } else { 0 });
        }
        let separator = self.reading.line_separator.clone();
        let (block, mut at) = (Block::new(text), 0);
        while let Some(line) = rows::line(text, at, last, separator.as_deref()) {
            self.record(block.checked(line.start..line.end));
            at = line.next;
        }
        Ok(at)
    }

    fn take(&mut self, last: bool) -> Result<Option<RecordBatch>> {
        if !last || std::mem::replace(&mut self.is_told, true) {
            return Ok(None);
        }
        crate::infer::row(&self.seen).map(Some)
    }
}
