//! Results as sets of rows: floating point sums differ in the last digits with the order of addition.

use std::collections::VecDeque;

/// A CSV result: header and rows of cells.
#[derive(Debug, Clone, PartialEq)]
pub struct Table {
    pub header: Vec<String>,
    pub rows: Vec<Vec<String>>,
}

/// The results of a script. An empty line ends one if a header follows, and is a NULL otherwise.
pub fn results<'a>(text: &'a str, header_start: &str) -> Vec<&'a str> {
    let is_header =
        |rest: &str| rest.starts_with(header_start) && !rest.is_empty() && !rest.starts_with('\n');
    let is_end = |at: &usize| text[..*at].ends_with('\n') && is_header(&text[at + 1..]);
    let ends = text.match_indices('\n').map(|(at, _)| at).filter(is_end).chain([text.len()]);

    let mut start = 0;
    let result = |end| &text[std::mem::replace(&mut start, end + 1)..end];
    ends.map(result).filter(|result| !result.is_empty()).collect()
}

/// Parses RFC 4180 text with a header line.
pub fn parse(text: &str) -> Table {
    let mut rows = Vec::new();
    let (mut row, mut cell, mut quoted, mut begun) = (Vec::new(), String::new(), false, false);
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        begun = c != '\n' || quoted;
        match c {
            '"' if quoted && chars.peek() == Some(&'"') => {
                chars.next();
                cell.push('"');
            }
            '"' => quoted = !quoted,
            ',' if !quoted => row.push(std::mem::take(&mut cell)),
            '\r' if !quoted => {}
            '\n' if !quoted => {
                row.push(std::mem::take(&mut cell));
                rows.push(std::mem::take(&mut row));
            }
            c => cell.push(c),
        }
    }
    // The last line may lack its end.
    if begun {
        row.push(cell);
        rows.push(row);
    }
    let header = if rows.is_empty() { Vec::new() } else { rows.remove(0) };
    Table { header, rows }
}

/// `None` when both hold the same rows, whatever their order, with numbers as [`same`] sees them; else the difference.
pub fn difference(a: &Table, b: &Table) -> Option<String> {
    let sorted = |table: &Table| {
        let mut rows = table.rows.clone();
        rows.sort_by_cached_key(|row| row.iter().map(|cell| sort_key(cell)).collect::<Vec<_>>());
        Table { header: table.header.clone(), rows }
    };
    difference_in_order(&sorted(a), &sorted(b))
}

/// As [`difference`], of rows that must come in the same order as well.
pub fn difference_in_order(a: &Table, b: &Table) -> Option<String> {
    if a.header != b.header {
        return Some(format!("headers differ: {:?} and {:?}", a.header, b.header));
    }
    if a.rows.len() != b.rows.len() {
        return Some(format!("{} rows and {} rows", a.rows.len(), b.rows.len()));
    }
    let mut pairs = a.rows.iter().zip(&b.rows).enumerate();
    let unequal =
        |x: &[String], y: &[String]| x.len() != y.len() || !x.iter().zip(y).all(|(p, q)| same(p, q));
    let (i, (x, y)) = pairs.find(|(_, (x, y))| unequal(x, y))?;
    Some(format!("row {} of {}:\n{x:?}\n{y:?}\n", i + 1, a.rows.len()))
}

/// As [`difference`], whatever the columns are called. Where DuckDB has floating-point numbers (`floats`), ours may be decimals that are
/// cut after their last digit: it divides decimals so.
pub fn difference_from_duckdb(ours: &Table, theirs: &Table, floats: &[bool]) -> Option<String> {
    if ours.header.len() != floats.len() || ours.rows.len() != theirs.rows.len() {
        let size = |rows: usize, columns: usize| format!("{rows} rows of {columns} columns");
        return Some(
            size(ours.rows.len(), ours.header.len()) + " and " + &size(theirs.rows.len(), floats.len()),
        );
    }
    let is_same = |((a, b), is_float): ((&String, &String), &bool)| match (a.parse::<f64>(), b.parse::<f64>())
    {
        (Ok(x), Ok(y)) if *is_float => (x - y).abs() <= QUOTIENT_ERROR_MAX.max(1e-9 * y.abs()),
        _ => without_last_zeros(a) == without_last_zeros(b),
    };
    // Rows mostly come in the same order, so the search ends at once.
    let mut left: VecDeque<&Vec<String>> = theirs.rows.iter().collect();
    for row in &ours.rows {
        match left.iter().position(|other| row.iter().zip(*other).zip(floats).all(is_same)) {
            Some(at) => left.remove(at),
            None => return Some(format!("{row:?} is none of DuckDB's, which go on with {:?}", left[0])),
        };
    }
    None
}

/// A quotient of decimals has at least four digits after the point, and so has a percentage of prices.
const QUOTIENT_ERROR_MAX: f64 = 1e-4;

/// `1.50` becomes `1.5`, and `2.00` becomes `2`. What is no decimal stays.
pub fn without_last_zeros(cell: &str) -> &str {
    let is_decimal = cell.contains('.') && cell.chars().all(|c| c.is_ascii_digit() || "-.".contains(c));
    if is_decimal { cell.trim_end_matches('0').trim_end_matches('.') } else { cell }
}

/// Numbers are rounded for sorting, so that the last digits of sums do not reorder rows; others that differ stay apart.
fn sort_key(cell: &str) -> String {
    match cell.parse::<f64>() {
        Ok(number) => format!("{number:.9e}"),
        Err(_) => cell.to_owned(),
    }
}

/// Numbers may differ beyond the ninth digit, but only when one of them shows as many as a floating point sum does that
/// was added up in another order: counts and decimals are equal or they are not.
fn same(a: &str, b: &str) -> bool {
    if a == b {
        return true;
    }
    let digits = |text: &str| {
        let mantissa = text.split(['e', 'E']).next().unwrap_or_default();
        mantissa.chars().filter(char::is_ascii_digit).skip_while(|c| *c == '0').count()
    };
    match (a.parse::<f64>(), b.parse::<f64>()) {
        (Ok(x), Ok(y)) => {
            digits(a).max(digits(b)) >= FLOAT_DIGITS && (x - y).abs() <= 1e-9 * x.abs().max(y.abs())
        }
        _ => false,
    }
}

/// Fewer significant digits than a double that is not a round number is written with.
const FLOAT_DIGITS: usize = 14;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_and_order_do_not_matter_but_values_do() {
        let a = parse("n,t\n1,\"a,\"\"b\"\"\nc\"\n2,x\n");
        assert_eq!(a.rows[0], ["1", "a,\"b\"\nc"]);
        assert_eq!(difference(&a, &parse("n,t\n2,x\n1,\"a,\"\"b\"\"\nc\"\n")), None);
        assert!(difference(&a, &parse("n,t\n2,x\n1,y\n")).is_some());
        assert!(difference(&a, &parse("n,t\n2,x\n")).is_some());
        assert!(difference(&a, &parse("m,t\n")).is_some());
    }

    #[test]
    fn only_quotients_may_differ_from_duckdbs() {
        let ours = parse("sum,avg\n1.50,0.333333\n20.00,2.000000\n");
        let differs = |theirs| difference_from_duckdb(&ours, &parse(theirs), &[false, true]).is_some();
        assert!(!differs("a,b\n20,2.0\n1.5,0.3333333333333333\n"));
        assert!(differs("a,b\n20,2.0\n1.5,0.3335\n"));
        assert!(differs("a,b\n20,2.0\n1.501,0.333333\n"));
        assert!(differs("a,b\n2,2.0\n1.5,0.333333\n"));
        assert!(differs("a,b\n20,2.0\n20,2.0\n"));
        assert!(differs("a,b\n20,2.0\n"));
    }

    #[test]
    fn a_row_of_one_null_is_a_row() {
        assert_eq!(parse("s\n\"\"").rows, [[""]]);
        assert_eq!(parse("s\n\"\"\n").rows, [[""]]);
        assert_eq!(parse("s\n").rows.len(), 0);
        assert_eq!(parse("s").rows.len(), 0);
    }

    #[test]
    fn an_empty_line_is_a_null_unless_a_header_follows() {
        let found = results("c0\n\n1\n\n\nc0\n\nc0,c1\n,\n", "c0");
        assert_eq!(found, ["c0\n\n1\n\n", "c0\n", "c0,c1\n,\n"]);
        assert_eq!(parse(found[0]).rows, [[""], ["1"], [""]]);
    }

    #[test]
    fn the_order_matters_where_it_is_asked_about() {
        let (a, b) = (parse("n\n1\n2\n"), parse("n\n2\n1\n"));
        assert_eq!(difference(&a, &b), None);
        assert!(difference_in_order(&a, &b).is_some());
        assert_eq!(difference_in_order(&a, &a), None);
    }

    #[test]
    fn the_last_digits_of_floating_point_sums_may_differ() {
        assert_eq!(difference(&parse("s\n0.30000000000000004\n"), &parse("s\n0.3\n")), None);
        assert!(difference(&parse("s\n0.3001\n"), &parse("s\n0.3\n")).is_some());
        assert_eq!(
            difference(&parse("s\n1703894400\n1703923140\n"), &parse("s\n1703923140\n1703894400\n")),
            None
        );
        assert!(
            difference(&parse("s\n12345678901.01\n"), &parse("s\n12345678901.02\n")).is_some(),
            "decimals"
        );
        assert!(difference(&parse("s\n\"\"\n"), &parse("s\n0\n")).is_some(), "null is not zero");
    }
}
