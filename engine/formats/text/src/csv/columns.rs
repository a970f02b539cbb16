//! Which types the columns of files have that nobody has declared, and why one is text.

use super::classes::{Class, classify, unit};
use super::records::Records;
use super::spaces::Unspaced;
use super::{Decimal, Layout, Options, dates, values};
use crate::Problem;
use crate::encoding::{Encoding, ToUtf8};
use crate::labels::Labels;
use crate::problem::shown;
use std::borrow::Cow;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Type {
    /// No value so far.
    Null,
    Boolean,
    Integer,
    Float,
    Date,
    /// With so many decimals of a second: 0, 3, 6 or 9.
    Timestamp(u8),
    Text,
}

/// What the files' beginnings say of the table.
#[derive(Debug, Default)]
pub struct Findings {
    pub columns: Vec<(String, Type)>,
    /// How its numbers are written, if they are not written as programs do.
    pub decimal: Option<Decimal>,
    /// Whether some values have to be made ordinary ones.
    pub clean: bool,
    pub notes: Vec<String>,
}

/// Collects values file by file.
#[derive(Debug)]
pub struct Inference {
    options: Options,
    nulls: Option<regex::Regex>,
    columns: Vec<ColumnSample>,
    /// Whose labels are compared.
    first_file: Option<String>,
}

#[derive(Debug, Default)]
struct ColumnSample {
    name: String,
    values: usize,
    booleans: usize,
    dates: usize,
    timestamps: usize,
    decimals_of_second: u8,
    point: Numbers,
    comma: Numbers,
    /// Numbers that are not the same with a point as with a comma before decimals, though both can be.
    either: Option<Example>,
    spelled: bool,
    marks: Option<Example>,
    zeros: Option<Example>,
    /// The first value of each kind, to say which one is the odd one out.
    first: [Option<Example>; 4],
    slashed: Vec<String>,
    labels: Labels,
    /// What stands beside the first number that has something beside it, and how many have the same.
    unit: Option<(String, usize)>,
}

#[derive(Debug, Default)]
struct Numbers {
    all: usize,
    /// Those that would not be one otherwise, and the first of them.
    only: usize,
    first: Option<Example>,
    have_decimals: bool,
}

#[derive(Debug, Clone)]
struct Example {
    file: String,
    line: u64,
    value: String,
}

impl Inference {
    pub fn new(options: &Options) -> Result<Self, regex::Error> {
        Ok(Self { options: options.clone(), nulls: options.nulls()?, columns: Vec::new(), first_file: None })
    }

    /// Looks at up to `rows_max` rows in the beginning of `file`, and returns how many there were.
    pub fn add(
        &mut self,
        file: &str,
        head: &[u8],
        is_whole: bool,
        layout: &Layout,
        rows_max: usize,
    ) -> Result<usize, Problem> {
        let text = body(head, is_whole, layout, &self.options)?;
        let places = self.indexes(layout);
        let mut records = Records::new(&self.options, layout.delimiter, layout.line);
        let (mut rest, mut rows) = (&text[..], 0);
        while rows < rows_max {
            let has_row = records.read(&mut rest) || (is_whole && records.read(&mut &[][..]));
            if !has_row {
                break;
            }
            self.look_at(file, &records, &places)?;
            rows += 1;
        }
        Ok(rows)
    }

    /// Files of one table may have their columns in another order, or some more.
    fn indexes(&mut self, layout: &Layout) -> Vec<usize> {
        let known: Vec<&str> = self.columns.iter().map(|column| column.name.as_str()).collect();
        let found = layout.indexes_in(&known);
        let index = |(found, name): (Option<usize>, &String)| {
            found.unwrap_or_else(|| {
                self.columns.push(ColumnSample { name: name.clone(), ..Default::default() });
                self.columns.len() - 1
            })
        };
        found.into_iter().zip(&layout.names).map(index).collect()
    }

    fn look_at(&mut self, file: &str, records: &Records, places: &[usize]) -> Result<(), Problem> {
        let line = records.line();
        let width = places.len();
        let is_blank = |field: &[u8]| field.trim_ascii().is_empty();
        if records.len() != width && !records.iter().skip(width).all(is_blank) {
            return Err(Problem::Width { line, found: records.len(), expected: width });
        }
        if records.len() < width {
            if records.len() == 1 && is_blank(records.get(0)) {
                return Ok(());
            }
            if !self.options.truncated_rows {
                return Err(Problem::Width { line, found: records.len(), expected: width });
            }
        }
        for (value, place) in records.iter().zip(places) {
            let not_utf8 = |_| Problem::NotOfEncoding { encoding: Encoding::UTF_8, line };
            let value = self.options.trim(std::str::from_utf8(value).map_err(not_utf8)?);
            if value.is_empty() || self.nulls.as_ref().is_some_and(|nulls| nulls.is_match(value)) {
                continue;
            }
            if self.first_file.get_or_insert_with(|| file.to_owned()) == file {
                self.columns[*place].labels.look_at(value, line);
            }
            self.columns[*place].look_at(value, &self.options, || Example {
                file: file.to_owned(),
                line,
                value: value.to_owned(),
            });
        }
        Ok(())
    }

    pub fn finish(self) -> Findings {
        let decimal = self.options.decimal.or_else(|| self.decimal());
        let mut findings = Findings { decimal: self.options.decimal, ..Default::default() };
        for seen in &self.columns {
            let (kind, note) = seen.kind(decimal);
            findings.notes.extend(note);
            let is_number = matches!(kind, Type::Integer | Type::Float);
            if is_number && (seen.spelled || decimal == Some(Decimal::Comma)) {
                (findings.clean, findings.decimal) = (true, decimal);
            }
            if !matches!(kind, Type::Text | Type::Null)
                && let Some(mark) = &seen.marks
            {
                findings.clean = true;
                findings.notes.push(format!(
                    "{}: '{}' in {} is read as NULL, as in line {}",
                    mark.file, mark.value, seen.name, mark.line
                ));
            }
            if kind == Type::Date && seen.spelled {
                findings.clean = true;
            }
            if kind == Type::Integer
                && let Some(zeros) = &seen.zeros
            {
                findings.notes.push(format!(
                    "{}: {} is a number, so that '{}' in line {} loses its zeros; declare it as VARCHAR to keep them",
                    zeros.file, seen.name, zeros.value, zeros.line
                ));
            }
            if kind == Type::Text
                && let Some(note) = seen.labels.note(&seen.name)
            {
                findings.notes.push(format!("{}: {note}", self.first_file.as_deref().unwrap_or_default()));
            }
            findings.columns.push((seen.name.clone(), kind));
        }
        findings
    }

    /// What stands before decimals in all columns, if one of them can only be read one way.
    fn decimal(&self) -> Option<Decimal> {
        let most =
            |seen: &ColumnSample, numbers: &Numbers| numbers.only > 0 && numbers.all * 3 >= seen.values * 2;
        let point = self.columns.iter().any(|seen| most(seen, &seen.point));
        let comma = self.columns.iter().any(|seen| most(seen, &seen.comma));
        match (point, comma) {
            (false, true) => Some(Decimal::Comma),
            (true, _) => Some(Decimal::Point),
            (false, false) => None,
        }
    }
}

/// The rows of data in the beginning of a file, in UTF-8.
pub(super) fn body<'a>(
    head: &'a [u8],
    is_whole: bool,
    layout: &Layout,
    options: &Options,
) -> Result<Cow<'a, [u8]>, Problem> {
    let stored = head.get(layout.mark..).unwrap_or_default();
    let mut text = Cow::Borrowed(stored.get(layout.start..).unwrap_or_default());
    if layout.encoding != Encoding::UTF_8 {
        let mut decoded = Vec::new();
        ToUtf8::new(layout.encoding).push(stored, is_whole, &mut decoded)?;
        decoded.drain(..layout.start.min(decoded.len()));
        text = Cow::Owned(decoded);
    }
    if layout.has_spaces {
        let mut unspaced = Vec::new();
        Unspaced::new(options, layout.delimiter).push(&text, &mut unspaced);
        text = Cow::Owned(unspaced);
    }
    Ok(text)
}

impl ColumnSample {
    fn look_at(&mut self, value: &str, options: &Options, example: impl Fn() -> Example) {
        let text = value.trim();
        if values::is_mark(text) {
            self.marks.get_or_insert_with(&example);
            return;
        }
        self.values += 1;
        let class = classify(text, options);
        self.spelled |= text.len() != value.len() && class != Class::Text;
        let first = match class {
            Class::Boolean => {
                self.booleans += 1;
                0
            }
            Class::Number { point, comma, is_plain } => {
                self.point.add(point, comma, &example);
                self.comma.add(comma, point, &example);
                self.spelled |= !is_plain;
                if !is_plain && point.is_some() && comma.is_some() && point != comma {
                    self.either.get_or_insert_with(&example);
                }
                if text.len() > 1 && text.starts_with('0') && text.bytes().all(|b| b.is_ascii_digit()) {
                    self.zeros.get_or_insert_with(&example);
                }
                1
            }
            Class::Date => {
                self.dates += 1;
                self.spelled |= !dates::is_iso(text) || options.date_format.is_some();
                2
            }
            Class::Timestamp(decimals) => {
                self.timestamps += 1;
                self.decimals_of_second = self.decimals_of_second.max(decimals);
                2
            }
            Class::Text => {
                if text.contains('/') {
                    self.slashed.push(text.to_owned());
                }
                if let Some(unit) = unit(text) {
                    let (known, count) = self.unit.get_or_insert_with(|| (unit.to_owned(), 0));
                    *count += usize::from(known == unit);
                }
                3
            }
        };
        self.first[first].get_or_insert_with(&example);
    }

    /// The column's type, and why it is text although most of its values are not.
    fn kind(&self, decimal: Option<Decimal>) -> (Type, Option<String>) {
        let (numbers, others) = match decimal {
            Some(Decimal::Comma) => (&self.comma, &self.point),
            _ => (&self.point, &self.comma),
        };
        let times = self.dates + self.timestamps;
        let is_unclear = decimal.is_none() && self.either.is_some();
        match self.values {
            0 if self.marks.is_some() => return (Type::Text, None),
            0 => return (Type::Null, None),
            all if self.booleans == all => return (Type::Boolean, None),
            all if numbers.all == all && !is_unclear => {
                return (if numbers.have_decimals { Type::Float } else { Type::Integer }, None);
            }
            all if self.dates == all => return (Type::Date, None),
            all if times == all => return (Type::Timestamp(self.decimals_of_second), None),
            _ => {}
        }
        (Type::Text, self.why_text(numbers, others, times, is_unclear))
    }

    fn why_text(
        &self,
        numbers: &Numbers,
        others: &Numbers,
        times: usize,
        is_unclear: bool,
    ) -> Option<String> {
        let name = &self.name;
        let because = |example: &Example, more: &str| {
            format!(
                "{}: {name} is text because of line {}: '{}'{more}",
                example.file,
                example.line,
                shown(&example.value)
            )
        };
        if is_unclear && numbers.all == self.values {
            let either = self.either.as_ref()?;
            return Some(because(
                either,
                "; its comma may stand before decimals, OPTIONS ('format.decimal' ','), or between thousands, '.'",
            ));
        }
        if self.slashed.len() == self.values {
            let format = dates::slashed(self.slashed.iter().map(String::as_str))?;
            let first = self.first[3].as_ref()?;
            return Some(because(
                first,
                &format!("; for dates say how they are written: OPTIONS ('format.date_format' '{format}')"),
            ));
        }
        if let Some((unit, count)) = &self.unit
            && count * 3 >= self.values * 2
        {
            let first = self.first[3].as_ref()?;
            return Some(because(
                first,
                &format!("; for numbers: CAST(replace({name}, '{unit}', '') AS DOUBLE)"),
            ));
        }
        // A few that do not fit are worth a word; a column of names with some numbers is not.
        let (usual, count) =
            [(0, self.booleans), (1, numbers.all), (2, times)].into_iter().max_by_key(|(_, count)| *count)?;
        if count * 3 < self.values * 2 {
            return None;
        }
        let odd = self
            .first
            .iter()
            .enumerate()
            .filter(|(class, _)| *class != usual)
            .find_map(|(_, first)| first.as_ref());
        Some(because(odd.or(others.first.as_ref())?, ""))
    }
}

impl Numbers {
    fn add(&mut self, this: Option<bool>, other: Option<bool>, example: impl Fn() -> Example) {
        let Some(has_decimals) = this else { return };
        self.all += 1;
        if other.is_none() {
            self.only += 1;
            self.first.get_or_insert_with(example);
        }
        self.have_decimals |= has_decimals;
    }
}
