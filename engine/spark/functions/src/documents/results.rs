//! The column that `from_json` or `from_csv` gives, and what becomes of a record that does not fit it.

use super::options::DocumentOptions;
use crate::call::Call;
use crate::error::{Fault, Result, runtime};
use crate::formats::columns::Column;
use crate::formats::csv::without_break;
use arrow::array::ArrayRef;
use arrow::datatypes::DataType;

pub(super) fn malformed(record: &str) -> Fault {
    let message = format!("{record} does not fit this schema");
    let condition = runtime("MALFORMED_RECORD_IN_PARSING.WITHOUT_SUGGESTION", "22023", message);
    condition.with("badRecord", record).with("failFastMode", "FAILFAST").into()
}

/// The index of the field for malformed records.
pub(super) fn corrupt_field(result: &DataType, options: &DocumentOptions) -> Option<usize> {
    let DataType::Struct(fields) = result else { return None };
    fields.find(options.corrupt_column()).map(|(at, _)| at)
}

/// What a parser has done with a text.
pub(super) enum Added {
    Null,
    /// A value. Of a struct, only the fields other than that for malformed records have got theirs.
    Value {
        fits: bool,
    },
    /// The same of CSV, whose malformed record is kept without its line break.
    Line {
        fits: bool,
    },
    /// The NULLs of a text that holds no record. They do not fit, and there is no malformed record to keep.
    Blank,
}

/// The values of the texts in the first argument.
pub(super) fn each_record(
    call: &Call<'_>,
    options: &DocumentOptions,
    mut add: impl FnMut(&str, &mut Column) -> Result<Added>,
) -> Result<ArrayRef> {
    let texts = call.text(0)?;
    let (corrupt, fails_fast) = (corrupt_field(call.result, options), options.fails_fast());
    let mut column = Column::new(call.result)?;
    column.take_units(&mut options.units.iter().copied());

    for row in 0..call.rows {
        let added = texts.get(row).map(|text| add(text, &mut column).map(|added| (text, added)));
        let (text, fits, is_kept) = match added.transpose()? {
            Some((text, Added::Value { fits })) => (text, fits, !fits && !text.is_empty()),
            Some((text, Added::Line { fits })) => {
                (&text[..without_break(text.as_bytes()).len()], fits, !fits)
            }
            Some((text, Added::Blank)) => (text, false, false),
            Some((_, Added::Null)) | None => {
                column.null()?;
                continue;
            }
        };
        if fails_fast && !fits {
            return Err(malformed(text));
        }

        if let Column::Struct(row) = &mut column
            && !row.is_variant
        {
            match corrupt.map(|at| &mut row.fields.columns[at]) {
                Some(Column::Text(records)) => records.append_option(is_kept.then_some(text)),
                Some(other) => other.null()?,
                None => {}
            }
            row.close(true);
        }
    }
    Ok(column.finish())
}
