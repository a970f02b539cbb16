//! From the bytes of an xlsx, xlsb, xls or ods file to one sheet's cells.

use super::address::CellRange;
use super::options::ExcelReadOptions;
use super::refusal;
use super::sheet::{CELLS_MAX, Sheet};
use super::surroundings::Extent;
use super::value::Value;
use bytes::Bytes;
use calamine::{
    Data, DataRef, Ods, OdsError, Reader, SheetType, SheetVisible, Sheets, Xls, XlsError, XlsOptions, Xlsb,
    Xlsx, XlsxError,
};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::object_store::ObjectMeta;
use firesteel_sources::files::error::{FileError, address};
use firesteel_spark_functions::time::parse;
use firesteel_spark_tree::Condition;
use std::collections::HashMap;
use std::fmt::Display;
use std::io::{Cursor, Read};

/// A workbook is read as a whole.
const FILE_MIB_MAX: u64 = 64;

type Workbook = Sheets<Cursor<Bytes>>;

pub fn check_size(store: &ObjectStoreUrl, file: &ObjectMeta) -> Result<(), Condition> {
    if file.size <= FILE_MIB_MAX << 20 {
        return Ok(());
    }
    let (name, mib) = (address(store, &file.location), file.size.div_ceil(1 << 20));
    let message = format!(
        "{name} has {mib} MiB, and a workbook may have {FILE_MIB_MAX} MiB; split it, or save it as CSV"
    );
    Err(Condition::new("FAILED_READ_FILE.NO_HINT", "KD001", message).with("path", name))
}

pub fn load(bytes: Bytes, file: String, options: &ExcelReadOptions) -> Result<Sheet> {
    let mut workbook = open(bytes.clone(), &file)?;
    let name = sheet_name(&workbook, &file, options.sheet.as_deref())?;
    let awaits_computing = matches!(workbook, Sheets::Xlsx(_)) && awaits_computing(bytes);
    let mut sheet = cells(&mut workbook, &file, &name, options, awaits_computing)?;
    if options.sheet.is_some() {
        return Ok(sheet);
    }

    let others = workbook.sheets_metadata().iter().filter(|other| other.name != name);
    let others =
        others.filter(|other| other.typ == SheetType::WorkSheet && other.visible == SheetVisible::Visible);
    sheet.passed_over = others.map(|other| other.name.clone()).collect();

    let own = Extent::of(&sheet);
    let is_open = own.may_be_cover() && options.range == CellRange::default();
    for other in sheet.passed_over.iter().filter(|_| is_open) {
        if own.is_cover_of(Extent::of(&cells(&mut workbook, &file, other, options, false)?)) {
            return Err(sheet.refusal(&format!(
                "it looks like a cover, and {other} has a table. Say which one to read with the option sheet: \
                 {other}, or {name} if it is this one"
            )));
        }
    }
    Ok(sheet)
}

/// A library that computes no formulas stores 0 for them, and asks the next program to compute them all.
fn awaits_computing(xlsx: Bytes) -> bool {
    let description = || {
        let (mut archive, mut text) = (zip::ZipArchive::new(Cursor::new(xlsx)).ok()?, String::new());
        archive.by_name("xl/workbook.xml").ok()?.take(FILE_MIB_MAX << 20).read_to_string(&mut text).ok()?;
        Some(text)
    };
    let is_on = |rest: &str| rest.trim_start_matches(['=', ' ', '"', '\'']).starts_with(['1', 't']);
    description().is_some_and(|text| text.split_once("fullCalcOnLoad").is_some_and(|(_, rest)| is_on(rest)))
}

fn cells(
    workbook: &mut Workbook,
    file: &str,
    name: &str,
    options: &ExcelReadOptions,
    awaits_computing: bool,
) -> Result<Sheet> {
    let padded = match workbook {
        Sheets::Xlsx(book) => padded_numbers(book, name, options).map_err(|error| damaged(file, error))?,
        _ => HashMap::new(),
    };

    let mut sheet = Sheet::new(file.to_owned(), name.to_owned());
    let mut add = |(row, column): (u32, u32), data: &DataRef<'_>, is_formula: bool| {
        if !options.range.contains(row, column) {
            return Ok(());
        }
        let shown;
        let value = match data {
            DataRef::Empty if is_formula => Value::Uncomputed,
            DataRef::Empty => return Ok(()),
            DataRef::Int(0) | DataRef::Float(0.0) if is_formula && awaits_computing => Value::Uncomputed,
            DataRef::Float(number) if let Some(width) = padded.get(&(row, column)) => {
                shown = format!("{number:0width$}", width = usize::from(*width));
                Value::Text(shown.as_str())
            }
            DataRef::Int(number) => Value::Number(*number as f64),
            DataRef::Float(number) => Value::Number(*number),
            DataRef::Bool(truth) => Value::Boolean(*truth),
            DataRef::String(text) => Value::Text(trimmed(text, options)),
            DataRef::SharedString(text) => Value::Text(trimmed(text, options)),
            DataRef::DateTime(serial) => Value::of_serial(serial),
            DataRef::DateTimeIso(text) => match parse::timestamp(text).filter(|moment| !moment.only_time) {
                Some(moment) => Value::Moment(moment.local),
                None => Value::Text(text.as_str()),
            },
            DataRef::DurationIso(text) => Value::of_iso_duration(text).unwrap_or(Value::Text(text.as_str())),
            DataRef::Error(kind) => {
                shown = kind.to_string();
                Value::Error(shown.as_str())
            }
        };
        if value == Value::Text("") && options.empty_is_null { Ok(()) } else { sheet.add(row, column, value) }
    };
    // Where it can, cell by cell: a range has room for all between its corners.
    match workbook {
        Sheets::Xlsx(book) => {
            let mut cells = book.worksheet_cells_reader(name).map_err(|error| damaged(file, error))?;
            while let Some(cell) =
                cells.next_cell_with_formula_metadata().map_err(|error| damaged(file, error))?
            {
                add(cell.pos, &cell.value, cell.formula.is_some())?;
            }
        }
        Sheets::Xlsb(book) => {
            let mut cells = book.worksheet_cells_reader(name).map_err(|error| damaged(file, error))?;
            while let Some(cell) = cells.next_cell().map_err(|error| damaged(file, error))? {
                add(cell.get_position(), cell.get_value(), false)?;
            }
        }
        book => {
            let range = book.worksheet_range(name).map_err(|error| damaged(file, error))?;
            let (top, left) = range.start().unwrap_or_default();
            for (row, column, data) in range.used_cells() {
                add((top + row as u32, left + column as u32), &borrowed(data), false)?;
            }
        }
    }
    Ok(sheet.sorted())
}

/// The numbers that a format such as `00000` shows with leading zeros, by their cells, with its width. They are codes.
/// It takes a pass of its own, and only if there is such a format: the library tells a cell's formula or its style.
fn padded_numbers(
    book: &mut Xlsx<Cursor<Bytes>>,
    name: &str,
    options: &ExcelReadOptions,
) -> Result<HashMap<(u32, u32), u8>, XlsxError> {
    let mut padded = HashMap::new();
    let mut cells = book.worksheet_cells_reader(name)?;
    let codes = cells
        .styles()
        .iter()
        .map(|style| style.number_format.as_ref().map_or("", |format| &format.format_code));
    let widths: Vec<usize> =
        codes.map(|code| if code.bytes().all(|byte| byte == b'0') { code.len() } else { 0 }).collect();
    if widths.iter().all(|width| *width < 2) {
        return Ok(padded);
    }

    while let Some((cell, style)) = cells.next_cell_with_style_id()? {
        let (row, column) = cell.get_position();
        if let (DataRef::Float(number), Some(width)) = (cell.get_value(), widths.get(style))
            && number.fract() == 0.0
            && number.to_string().len() < *width
            && padded.len() < CELLS_MAX
            && options.range.contains(row, column)
        {
            padded.insert((row, column), u8::try_from(*width).unwrap_or(u8::MAX));
        }
    }
    Ok(padded)
}

/// By its content: the endings of exported files are often wrong.
fn open(bytes: Bytes, file: &str) -> Result<Workbook> {
    const COMPOUND_FILE: &[u8] = b"\xd0\xcf\x11\xe0";
    let reader = || Cursor::new(bytes.clone());
    let locked = || refusal(format!("{file} is protected by a password; save it without one"));
    if bytes.starts_with(COMPOUND_FILE) {
        if matches!(Xlsx::new(reader()), Err(XlsxError::Password)) {
            return Err(locked());
        }
        let mut limits = XlsOptions::default();
        limits.max_cells = CELLS_MAX;
        return match Xls::new_with_options(reader(), limits) {
            Ok(book) => Ok(Sheets::Xls(book)),
            Err(XlsError::Password) => Err(locked()),
            Err(error @ XlsError::CellLimitExceeded { .. }) => Err(too_large(file, error)),
            Err(error) => Err(damaged(file, error)),
        };
    }
    if !bytes.starts_with(b"PK") {
        let why = "it is no xlsx, xlsb, xls or ods file; read text as csv, and choose a directory's workbooks with pathGlobFilter";
        return Err(FileError::new(file, None, why).into());
    }
    // A zip file ends with the names of its entries. Earlier ones may be those of an embedded workbook.
    let [xlsx, xlsb, ods] = ["xl/workbook.xml", "xl/workbook.bin", "META-INF/manifest.xml"]
        .map(|entry| memchr::memmem::rfind(&bytes, entry.as_bytes()));
    if xlsb > xlsx.max(ods) {
        Xlsb::new(reader()).map(Sheets::Xlsb).map_err(|error| damaged(file, error))
    } else if ods > xlsx {
        Ods::new(reader()).map(Sheets::Ods).map_err(|error| match error {
            OdsError::Password => locked(),
            OdsError::CellLimitExceeded { .. } => too_large(file, error),
            error => damaged(file, error),
        })
    } else {
        Xlsx::new(reader()).map(Sheets::Xlsx).map_err(|error| damaged(file, error))
    }
}

fn sheet_name(workbook: &Workbook, file: &str, wanted: Option<&str>) -> Result<String> {
    let sheets = workbook.sheets_metadata().iter().filter(|sheet| sheet.typ == SheetType::WorkSheet);
    let names: Vec<&str> = sheets.map(|sheet| sheet.name.as_str()).collect();
    let Some(wanted) = wanted else {
        return names.first().map(|name| (*name).to_owned()).ok_or_else(|| damaged(file, "it has no sheet"));
    };
    let named = names.iter().find(|name| name.to_lowercase() == wanted.to_lowercase());
    let found = named.or_else(|| names.get(wanted.parse::<usize>().ok()?));
    found
        .map(|name| (*name).to_owned())
        .ok_or_else(|| refusal(format!("{file} has no sheet {wanted}; its sheets are {}", names.join(", "))))
}

fn trimmed<'a>(text: &'a str, options: &ExcelReadOptions) -> &'a str {
    let text = if options.trims_start { text.trim_start() } else { text };
    if options.trims_end { text.trim_end() } else { text }
}

fn borrowed(data: &Data) -> DataRef<'_> {
    match data {
        Data::Int(number) => DataRef::Int(*number),
        Data::Float(number) => DataRef::Float(*number),
        Data::String(text) => DataRef::SharedString(text),
        Data::Bool(truth) => DataRef::Bool(*truth),
        Data::DateTime(serial) => DataRef::DateTime(*serial),
        Data::DateTimeIso(text) => DataRef::DateTimeIso(text.clone()),
        Data::DurationIso(text) => DataRef::DurationIso(text.clone()),
        Data::Error(kind) => DataRef::Error(kind.clone()),
        Data::Empty => DataRef::Empty,
    }
}

fn damaged(file: &str, why: impl Display) -> DataFusionError {
    FileError::new(file, None, format!("the workbook is damaged: {why}")).into()
}

fn too_large(file: &str, why: impl Display) -> DataFusionError {
    refusal(format!("{file} is too large; save it as xlsx or CSV: {why}"))
}
