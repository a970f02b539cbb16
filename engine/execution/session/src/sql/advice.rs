//! What people typed, and what they meant: Spark's spellings, names that are nearly right. Pure.

use firesteel_common::{nearest, split_hint, with_hint};

const SPARK: &str = "--dialect spark runs Spark's SQL as it is";

/// What Spark's SQL takes before a path.
const FORMATS: [&str; 11] =
    ["parquet", "csv", "json", "orc", "avro", "text", "binaryfile", "excel", "delta", "iceberg", "paimon"];

/// Spark's functions, each with what does the same here.
const FUNCTIONS: [(&str, &str); 24] = [
    ("year", "extract(year FROM d)"),
    ("quarter", "extract(quarter FROM d)"),
    ("month", "extract(month FROM d)"),
    ("weekofyear", "extract(week FROM d)"),
    ("day", "extract(day FROM d)"),
    ("dayofmonth", "extract(day FROM d)"),
    ("dayofweek", "extract(dow FROM d) + 1"),
    ("dayofyear", "extract(doy FROM d)"),
    ("hour", "extract(hour FROM d)"),
    ("minute", "extract(minute FROM d)"),
    ("second", "extract(second FROM d)"),
    ("date_add", "d + INTERVAL '7 days'"),
    ("date_sub", "d - INTERVAL '7 days'"),
    ("add_months", "d + INTERVAL '3 months'"),
    ("datediff", "later - earlier"),
    ("unix_timestamp", "to_unixtime(d)"),
    ("explode", "unnest(a)"),
    ("size", "cardinality(a)"),
    ("split", "string_to_array(s, ',')"),
    ("collect_list", "array_agg(x)"),
    ("collect_set", "array_agg(DISTINCT x)"),
    ("approx_count_distinct", "approx_distinct(x)"),
    ("count_if", "count(*) FILTER (WHERE c)"),
    ("if", "CASE WHEN c THEN a ELSE b END"),
];

/// The translation of a statement that only Spark has.
pub fn for_spelling(statement: &str) -> Option<String> {
    let upper = statement.to_ascii_uppercase();
    let (words, typed): (Vec<_>, Vec<_>) = upper.split_whitespace().zip(statement.split_whitespace()).unzip();
    let after = |word: &str| typed.get(words.iter().position(|other| *other == word)? + 1).copied();
    let here = match words.as_slice() {
        ["INSERT", "OVERWRITE", "DIRECTORY" | "LOCAL", ..] => {
            "COPY (SELECT …) TO 'directory/' STORED AS PARQUET".to_owned()
        }
        ["CREATE", ..] if after("USING").is_some_and(|format| format.starts_with(char::is_alphabetic)) => {
            format!(
                "CREATE EXTERNAL TABLE {} STORED AS {} LOCATION {}",
                after("EXISTS").or(after("TABLE")).or(after("VIEW"))?.split('(').next()?,
                after("USING")?.to_uppercase(),
                after("LOCATION").filter(|path| path.ends_with('\'')).unwrap_or("'…'"),
            )
        }
        ["CREATE", "TEMP" | "TEMPORARY", "VIEW", ..] | ["CREATE", _, _, "TEMP" | "TEMPORARY", "VIEW", ..] => {
            "CREATE VIEW".to_owned()
        }
        _ if words.windows(2).any(|pair| pair == ["LATERAL", "VIEW"]) => "SELECT unnest(a) FROM …".to_owned(),
        _ => return only_in_spark(&words).map(|what| format!("{what} belongs to Spark's SQL; {SPARK}")),
    };
    Some(format!("write {here}; {SPARK}"))
}

/// What has no translation. `words` are in capitals.
fn only_in_spark(words: &[&str]) -> Option<String> {
    let has = |phrase: &[&str]| words.windows(phrase.len()).any(|part| part == phrase);
    Some(match words {
        ["MERGE" | "USE" | "TRUNCATE" | "REFRESH" | "MSCK" | "ANALYZE" | "COMMENT", ..] => {
            words[0].to_owned()
        }
        ["ALTER", _, ..]
        | ["SHOW", "VIEWS" | "DATABASES" | "SCHEMAS" | "TBLPROPERTIES" | "PARTITIONS" | "CATALOGS", ..]
        | ["DESC" | "DESCRIBE", "EXTENDED" | "FORMATTED" | "DATABASE", ..]
        | ["DROP", "DATABASE", ..] => words[..2].join(" "),
        ["SHOW", "TABLE", "EXTENDED", ..] | ["SHOW", "TABLES", "IN" | "FROM" | "LIKE", ..] => {
            words[..3].join(" ")
        }
        ["INSERT", ..] if words.iter().any(|word| *word == "PARTITION" || word.starts_with("PARTITION(")) => {
            "INSERT … PARTITION".to_owned()
        }
        ["CREATE", ..] if !has(&["EXTERNAL"]) && has(&["PARTITIONED", "BY"]) => {
            "CREATE TABLE … PARTITIONED BY".to_owned()
        }
        ["CREATE", ..] if !has(&["EXTERNAL"]) && has(&["STORED", "AS"]) => {
            "CREATE TABLE … STORED AS".to_owned()
        }
        _ => {
            let word = ["VERSION", "TIMESTAMP", "SYSTEM_TIME", "SYSTEM_VERSION"]
                .into_iter()
                .find(|word| has(&[word, "AS", "OF"]))?;
            format!("{word} AS OF")
        }
    })
}

/// Whether [`for_plan`] may suggest a table for this message.
pub fn needs_names(message: &str) -> bool {
    message.contains("table 'datafusion.") && message.contains("' not found")
}

/// A better message for the planner's, if there is one. `names` gives the session's tables, and the files beside the script.
pub fn for_plan(
    message: &str,
    statement: &str,
    names: impl FnOnce() -> (Vec<String>, Vec<String>),
) -> Option<String> {
    let between = |from: &str, to: &str| Some(message.split_once(from)?.1.split_once(to)?.0);
    if !split_hint(message).1.is_empty() {
        return None;
    }
    if let Some(hint) = for_spelling(statement).filter(|_| {
        ["not implemented", "not supported", "not yet supported"].iter().any(|words| message.contains(words))
    }) {
        return Some(with_hint(message, &hint));
    }
    if let Some(name) = between("Invalid function '", "'") {
        let (_, here) = FUNCTIONS.iter().find(|(spark, _)| name.eq_ignore_ascii_case(spark))?;
        return Some(with_hint(format!("there is no function {name}"), &format!("write {here}; {SPARK}")));
    }
    if let Some(name) = between("No field named \"", "\"").or_else(|| between("No field named ", "."))
        && statement.contains(&format!("\"{name}\""))
    {
        return Some(with_hint(
            message,
            &format!("double quotes name a column; text stands in single quotes: '{name}'"),
        ));
    }
    if let Some(column) = between("column \"", "\" must appear in the GROUP BY") {
        let message = format!("{column} must be in GROUP BY or in an aggregate function");
        return Some(with_hint(message, &format!("add it to GROUP BY, or write max({column})")));
    }
    if let Some(name) = between("Function '", "' failed to match any signature")
        && let Some(given) = between("but received ", " (")
    {
        let message = format!("{name} does not take {}", given.replace("String", "text"));
        return Some(with_hint(
            message,
            "convert the argument, as in CAST(x AS DOUBLE); TRY_CAST gives NULL for what does not fit",
        ));
    }
    let name = between("table 'datafusion.", "' not found")?;
    if let Some((format, path)) = name.split_once('.').filter(|(format, _)| FORMATS.contains(format)) {
        let hint = format!("write FROM '{path}'; {format}.`…` belongs to Spark's SQL; {SPARK}");
        return Some(with_hint(format!("table '{name}' not found"), &hint));
    }
    let table = name.strip_prefix("public.").unwrap_or(name);
    let (tables, files) = names();
    let stem = |file: &str| file.split(['.', '/']).next().unwrap_or_default().to_owned();
    let file = nearest(table, files.iter().map(|file| stem(file)))
        .and_then(|near| files.iter().find(|file| stem(file) == near));
    let hint = match (nearest(table, tables.iter()), file) {
        (Some(table), _) => format!("did you mean {table}?"),
        (None, Some(file)) => format!("files stand in single quotes: FROM '{file}'"),
        (None, None) => {
            "FROM 'sales.csv' reads a file; CREATE EXTERNAL TABLE gives it a name; SHOW TABLES lists those"
                .to_owned()
        }
    };
    Some(with_hint(format!("table '{table}' not found"), &hint))
}
