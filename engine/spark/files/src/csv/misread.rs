//! Signs that a file is not what its reader's options say. Its rows stay Spark's; the user gets a notice. Pure.

/// So many records are looked at.
pub const SAMPLE_RECORDS: usize = 20;
pub const USUAL_SEPARATORS: [char; 4] = [',', ';', '\t', '|'];

/// One of a file's first records.
pub struct SampledRecord {
    pub text: String,
    pub values: usize,
    pub filled_values: usize,
}

/// The notice, without the file's name. It shows none of the file's text.
pub fn notice(records: &[SampledRecord], separator: &str) -> Option<String> {
    let (first, rest) = records.split_first()?;

    let other_separator = |records: &[SampledRecord]| {
        let count = |record: &SampledRecord, other: char| record.text.matches(other).count();
        USUAL_SEPARATORS.into_iter().filter(|other| !separator.contains(*other)).find(|other| {
            let in_first = count(&records[0], *other);
            in_first > 0 && records.iter().all(|record| count(record, *other) == in_first)
        })
    };
    // A quoted value may hold any separator, and a single line shows no pattern.
    let is_one_quoted_value =
        |text: &str| text.starts_with('"') && text.matches('"').count() == 2 && text.ends_with('"');
    if first.values == 1
        && !rest.is_empty()
        && !is_one_quoted_value(&first.text)
        && let Some(other) = other_separator(records)
    {
        return Some(format!(
            "is read as one column, as Spark reads it, but its values look separated by {other:?}; pass sep={other:?}"
        ));
    }

    let width = rest.first()?.values;
    let has_table_below = rest.len() >= 2 && rest.iter().all(|record| record.values == width);
    // A spreadsheet pads its title with empty values. With two columns, that is as likely a missing value.
    let is_title =
        first.filled_values == 1 && rest[0].filled_values == width && (first.values == 1 || width > 2);
    (has_table_below && width > 1 && is_title).then(|| {
        format!(
            "seems to begin with a title: its first line has one value, and the next have {width}. As in Spark, \
             the first line decides the columns; remove it, or give a schema and filter it out"
        )
    })
}
