//! The options and the columns of a [file literal](crate::literal), from a look at its files.

use super::{Content, Kind, Reader, failed};
use crate::csv::{self, CsvReadOptions, Records};
use crate::file_names::{file_name, is_foreign};
use crate::literal::columns::{ColumnSurvey, FileMark, Spelling, decimal_mark};
use crate::literal::csv::{CsvTable, Survey, TotalRows};
use crate::literal::layout::{self, SEPARATOR_LINE, SEPARATORS, Sample};
use crate::literal::numbers::DecimalMark;
use crate::literal::{DECIMAL, NOT_UTF8, TOTALS, shown, unclear};
use crate::options::{self, Mode, either, flag, invalid};
use crate::text::{self, Format};
use crate::{place, rows};
use datafusion::object_store::ObjectMeta;
use firesteel_spark_functions::formats::csv::Token;
use firesteel_spark_functions::formats::tape::{Grammar, Tape};
use firesteel_spark_tree::{Condition, DataType, Field, Options};
use std::sync::Arc;

/// The layout is guessed from at least so many bytes, and at most so many rows.
const SAMPLE_BYTES: usize = 256 << 10;
const SAMPLE_ROWS: usize = 100;

/// The first text of a file.
struct FileStart {
    name: String,
    text: Vec<u8>,
    is_whole: bool,
}

fn set_default(options: &mut Options, name: &str, value: &str) {
    options.entry(name.to_owned()).or_insert_with(|| value.to_owned());
}

impl Reader<'_> {
    pub(super) async fn literal(&self, kind: Kind) -> Result<(Content, Vec<Field>), Condition> {
        let mut options = self.options.clone();
        set_default(&mut options, "mode", "FAILFAST");
        match kind {
            Kind::Csv | Kind::Json => {
                let start = self.start(&mut options).await?;
                if kind == Kind::Csv {
                    let in_file = |error: Condition| match error.name.as_str() {
                        "UNCLEAR_FILE" => unclear(format!("{}: {}", start.name, error.message)),
                        _ => error,
                    };
                    return self.literal_csv(options, &start).await.map_err(in_file);
                }
                choose_json_options(&mut options, &start)?;
            }
            Kind::Excel => {
                for name in ["inferschema", "ignoreleadingwhitespace", "ignoretrailingwhitespace"] {
                    set_default(&mut options, name, "true");
                }
            }
            // A column that only some files have is a column, too.
            _ => set_default(&mut options, "mergeschema", "true"),
        }
        Reader { options: &options, ..*self }.content(kind, None).await
    }

    /// The start of the largest file. A byte-order mark of UTF-16 becomes the option `encoding`.
    async fn start(&self, options: &mut Options) -> Result<FileStart, Condition> {
        let files = self.found.files.iter().map(|(file, _)| file);
        let file = files.rev().max_by_key(|file| file.size).ok_or_else(place::no_path)?;
        let mut start = self.decoded_start(file, &options::encoding(options, "UTF-8")?).await?;
        let is_utf16 = matches!(start.text[..], [0xff, 0xfe, ..] | [0xfe, 0xff, ..]);
        if is_utf16 && either(options, &["encoding", "charset"]).is_none() {
            set_default(options, "encoding", "UTF-16");
            start = self.decoded_start(file, "UTF-16").await?;
        }

        match start.text[..] {
            _ if start.text.trim_ascii().is_empty() => {
                Err(unclear(format!("{} is empty, so nothing says which columns it has", start.name)))
            }
            // This is UTF-16 without a mark.
            [0, ..] | [_, 0, ..] => Err(unclear(format!("{} {NOT_UTF8}", start.name))),
            _ => Ok(start),
        }
    }

    async fn decoded_start(&self, file: &ObjectMeta, encoding: &str) -> Result<FileStart, Condition> {
        let store = place::store(self.files.state, &self.found.store)?;
        let enough =
            |text: &[u8], last: bool| (last || text.len() >= SAMPLE_BYTES).then(|| (text.to_vec(), last));
        let (text, is_whole) =
            text::begin(&store, file, encoding, enough).await.map_err(failed)?.unwrap_or_default();
        Ok(FileStart { name: file_name(file.location.as_ref()).to_owned(), text, is_whole })
    }

    async fn literal_csv(
        &self,
        mut options: Options,
        start: &FileStart,
    ) -> Result<(Content, Vec<Field>), Condition> {
        if Mode::of(&options) != Mode::FailFast {
            return Err(invalid("a quoted path keeps no malformed records; csv.`path` has the option mode"));
        }
        let mut table = self.guess_layout(&mut options, start)?;
        let (mut reading, mut columns) = self.survey(options.clone(), &mut table, start).await?;

        // A separator at the end of each row makes no column.
        while columns.len() > table.least_values && columns.pop_if(|column| !column.has_values).is_some() {}
        table.width = columns.len();
        let names = (0..table.width).map(|at| table.header.get(at).map_or("", String::as_str));
        let names =
            csv::header(names.map(|name| Token { text: name.as_bytes(), is_quoted: false }), &reading);

        let separator = &reading.dialect.separator;
        let mark = match options.get(DECIMAL).map(String::as_str) {
            None => decimal_mark(&columns, separator),
            Some(".") => FileMark::Given(DecimalMark::Point),
            Some(",") => FileMark::Given(DecimalMark::Comma),
            Some(other) => return Err(invalid(format!("decimal is {other}, and can be '.' or ','"))),
        };
        let infers_types = flag(&options, "inferschema", true)?;
        let mut fields = Vec::new();
        for (name, column) in names.into_iter().zip(&columns) {
            let typed = infers_types.then(|| column.decide(&name, mark, separator)).transpose()?;
            if let Some(notice) = typed.as_ref().and_then(|typed| typed.notice.as_ref()) {
                (self.files.notify)(format!("{}: {notice}", start.name));
            }
            table.spellings.push(typed.as_ref().map_or(Spelling::Text, |typed| typed.spelling));
            fields.push(Field::new(name, typed.map_or(DataType::String, |typed| typed.data_type), true));
        }

        reading.literal = Some(Arc::new(table));
        Ok((Content::Text(Format::Csv(Arc::new(reading))), fields))
    }

    /// Adds the separator and the defaults to the options, and finds the header.
    fn guess_layout(&self, options: &mut Options, start: &FileStart) -> Result<CsvTable, Condition> {
        let is_header_known = options.contains_key("header");
        for name in ["header", "ignoreleadingwhitespace", "ignoretrailingwhitespace"] {
            set_default(options, name, "true");
        }
        // The fallback would read `2026-01-15 08:30` as a date.
        set_default(options, "enabledatetimeparsingfallback", "false");

        if either(options, &["sep", "delimiter"]).is_none() {
            let separator = match layout::named_separator(&start.text) {
                Some(named) => named,
                None => {
                    let samples =
                        SEPARATORS.iter().map(|separator| self.sample(options, Some(*separator), start));
                    layout::separator(&samples.collect::<Result<Vec<_>, _>>()?)?
                }
            };
            options.insert("sep".to_owned(), separator.to_string());
        }

        let (sample, has_header) = (self.sample(options, None, start)?, flag(options, "header", true)?);
        if !is_header_known {
            sample.check_header()?;
            if !is_foreign(&start.name) && !sample.has_typed_value() {
                return Err(unclear(
                    "Spark writes such a file without a header unless it is asked to, and all its values are text; \
                     say WITH (header false) or WITH (header true)",
                ));
            }
        }
        let titles = if has_header { sample.title_rows() } else { 0 };
        let first = sample.rows.get(titles).ok_or_else(|| unclear("no record was found at its start"))?;
        if titles > 0 {
            let title = shown(sample.rows[0].join(" ").as_bytes());
            (self.files.notify)(format!("{}: the title above the header is left out: '{title}'", start.name));
        }

        let least_values = layout::used_width(first);
        Ok(CsvTable {
            header: if has_header { first[..least_values].to_vec() } else { Vec::new() },
            least_values,
            width: first.len(),
            totals: match options.get(TOTALS).map(|value| value.to_lowercase()).as_deref() {
                None => TotalRows::Refused,
                Some("keep") => TotalRows::Kept,
                Some("skip") => TotalRows::Skipped,
                Some(other) => {
                    return Err(invalid(format!("totals is {other}, and can be 'keep' or 'skip'")));
                }
            },
            spellings: Vec::new(),
            has_splits: titles == 0,
            is_of_tasks: !self.found.files.iter().any(|(file, _)| is_foreign(file.location.as_ref())),
            is_trial: false,
        })
    }

    /// The first rows under this separator, or else under that of the options.
    fn sample(
        &self,
        options: &Options,
        separator: Option<char>,
        start: &FileStart,
    ) -> Result<Sample, Condition> {
        let mut options = options.clone();
        options.extend(separator.map(|separator| ("sep".to_owned(), separator.to_string())));
        set_default(&mut options, "escape", usual_escape(start));
        allow_line_breaks(&mut options, start)?;

        let mut records = Records::new(Arc::new(CsvReadOptions::of(&options, self.files, None)?));
        let (mut rows, mut at) = (Vec::new(), 0);
        while rows.len() < SAMPLE_ROWS
            && let Some(record) = records.next(&start.text, at, start.is_whole)
        {
            at = record.next;
            let values = records
                .tokens
                .iter(&start.text)
                .map(|token| String::from_utf8_lossy(token.text).into_owned());
            let row = Vec::from_iter(values);
            if layout::used_width(&row) > 0 && row[0] != SEPARATOR_LINE {
                rows.push(row);
            }
        }
        Ok(Sample { separator: separator.unwrap_or(','), rows })
    }

    /// Surveys all records. It begins again where it meets a title, a quoted line break or an escaped quote.
    async fn survey(
        &self,
        mut options: Options,
        table: &mut CsvTable,
        start: &FileStart,
    ) -> Result<(CsvReadOptions, Vec<ColumnSurvey>), Condition> {
        let mut is_trial = true;
        loop {
            let mut tried = options.clone();
            set_default(&mut tried, "escape", usual_escape(start));
            let mut reading = CsvReadOptions::of(&tried, self.files, None)?;
            // Spark's default patterns do not count as given.
            reading.patterns.date = options.get("dateformat").cloned();
            reading.patterns.timestamp = options.get("timestampformat").cloned();
            reading.literal = Some(Arc::new(CsvTable { is_trial, ..table.clone() }));
            let format =
                Format::CsvTypes { reading: Arc::new(reading.clone()), first: None, width: table.width };
            let surveys: Vec<Survey> = self.look(format).await?;

            let flaws = Vec::from_iter(surveys.iter().filter_map(|survey| survey.flaw.as_ref()));
            if flaws.is_empty() {
                let mut columns = vec![ColumnSurvey::default(); table.width];
                for survey in surveys {
                    columns.iter_mut().zip(survey.columns).for_each(|(all, part)| all.merge(part));
                }
                return Ok((reading, columns));
            }

            if table.has_splits && flaws.iter().any(|flaw| flaw.is_above_header) {
                table.has_splits = false;
            } else if !options.contains_key("escape") && flaws.iter().any(|flaw| flaw.has_escaped_quote) {
                set_default(&mut options, "escape", "\\");
            } else if !options.contains_key("multiline") && flaws.iter().any(|flaw| flaw.has_open_quote) {
                allow_line_breaks(&mut options, start)?;
            } else {
                // The task then fails, and its error names the file.
                is_trial = false;
            }
        }
    }
}

/// Spark escapes a quote with a backslash, and everybody else doubles it.
fn usual_escape(start: &FileStart) -> &'static str {
    if is_foreign(&start.name) { "\"" } else { "\\" }
}

/// Lets quoted values have line breaks, unless the options say otherwise.
fn allow_line_breaks(options: &mut Options, start: &FileStart) -> Result<(), Condition> {
    set_default(options, "multiline", "true");
    // Spark's parser joins records whose line ends differ. Trimming takes a carriage return away instead.
    if flag(options, "ignoretrailingwhitespace", false)? && start.text.contains(&b'\n') {
        set_default(options, "linesep", "\n");
    }
    Ok(())
}

/// A file has a record in each line if its first line is a whole value.
fn choose_json_options(options: &mut Options, start: &FileStart) -> Result<(), Condition> {
    let (text, grammar) = (start.text.trim_ascii_start(), Grammar::of(options)?);
    let has_lines = match rows::line(text, 0, start.is_whole, None) {
        Some(line) => Tape::default().read(&text[..line.end], 0, grammar).is_some(),
        None => !text.starts_with(b"["),
    };
    set_default(options, "multiline", if has_lines { "false" } else { "true" });
    if either(options, &["encoding", "charset"]).is_some() {
        set_default(options, "linesep", "\n");
    }
    Ok(())
}
