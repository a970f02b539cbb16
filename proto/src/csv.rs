//! CSV (RFC 4180), the same from `submit` and from the pages.

use crate::v1::UsageRow;
use std::fmt::Write;

/// `key` heads the first column. Bytes and costs come only on demand, because scripts count the columns that 0.1.0 had.
pub fn usage(key: &str, has_names: bool, has_all_columns: bool, rows: &[UsageRow]) -> String {
    let name = if has_names { ",name" } else { "" };
    let more = if has_all_columns { ",shuffle_bytes,storage_bytes,cost,currency" } else { "" };
    let mut text = format!("{key}{name},applications,core_seconds,gib_seconds{more}\r\n");
    for row in rows {
        let name = if has_names { format!(",{}", field(&row.name)) } else { String::new() };
        let _ = write!(
            text,
            "{}{name},{},{:.3},{:.3}",
            field(&row.key),
            row.applications,
            row.core_seconds,
            row.gib_seconds
        );
        if has_all_columns {
            let cost = row.cost.map(|cost| format!("{cost:.6}")).unwrap_or_default();
            let _ =
                write!(text, ",{},{},{cost},{}", row.shuffle_bytes, row.storage_bytes, field(&row.currency));
        }
        text.push_str("\r\n");
    }
    text
}

/// An apostrophe keeps a spreadsheet from taking a name for a formula: names come from whoever submits.
pub fn field(text: &str) -> String {
    let guard = if text.starts_with(['=', '+', '-', '@', '\t', '\r']) { "'" } else { "" };
    match text.contains(['"', ',', '\r', '\n']) {
        true => format!("\"{guard}{}\"", text.replace('"', "\"\"")),
        false => format!("{guard}{text}"),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn fields_are_quoted_and_are_no_formulas() {
        for (text, field) in [
            ("ana", "ana"),
            ("a,b", "\"a,b\""),
            ("a\"b", "\"a\"\"b\""),
            ("=1+1", "'=1+1"),
            ("a\r\nb", "\"a\r\nb\""),
        ] {
            assert_eq!(super::field(text), field);
        }
    }
}
