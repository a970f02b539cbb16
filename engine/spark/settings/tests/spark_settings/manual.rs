//! Generates `docs/reference/spark-settings.md`.

use firesteel_spark_settings::{Class, FormatOption, Setting};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

const FILE: &str = "docs/reference/spark-settings.md";
const INTRODUCTION: &str = "\
<!-- Generated from engine/spark/settings/data. See the README there. -->
# Spark's settings and options

This page lists every `spark.sql.*` setting of Spark 4.3 and every option of its file formats, for [PySpark and Spark's SQL](../guide/pyspark.md).
A setting counts however it arrives: by `--conf`, the builder, `spark.conf.set` or `SET`.

| you give | what happens |
|---|---|
| a value of the wrong type | `INVALID_CONF_VALUE`, as in Spark. For `--conf`, the first query raises it |
| an unsupported value of a setting | one warning. The queries listed for it fail with `UNSUPPORTED_FEATURE` and its name; all others run |
| an unsupported value of an option | the read or write fails with `UNSUPPORTED_FEATURE` and its name |
| an unknown `spark.sql.*` key or option | one warning, with the nearest name |

Warnings appear in the terminal of `submit`. A client at `sc://` gets those about the builder and `spark.conf.set` as Python warnings; the others
go to the server's application.

Keys are shown without `spark.sql.`.
";

fn short(setting: &Setting) -> &'static str {
    setting.key.trim_start_matches("spark.sql.")
}

fn of_class(class: Class) -> impl Iterator<Item = &'static Setting> {
    Setting::all().filter(move |setting| setting.class == class && setting.key.starts_with("spark.sql."))
}

fn code<T: AsRef<str>>(words: impl IntoIterator<Item = T>) -> String {
    let words = words.into_iter().filter(|word| !word.as_ref().is_empty());
    words.map(|word| format!("`{}`", word.as_ref())).collect::<Vec<_>>().join(", ")
}

fn table<const N: usize>(title: &str, head: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let rows = rows.map(|row| format!("| {} |\n", row.map(|cell| cell.replace('|', "\\|")).join(" | ")));
    format!("\n## {title}\n\n| {} |\n{}|\n{}", head.join(" | "), "|---".repeat(N), rows.collect::<String>())
}

/// `adaptive.*` where all keys that begin so are alike.
fn family(setting: &Setting) -> String {
    let name = short(setting);
    let prefixes = name.match_indices('.').map(|(at, _)| &name[..=at]);
    let is_uniform = |prefix: &&str| {
        let members: Vec<_> = Setting::all().filter(|other| short(other).starts_with(prefix)).collect();
        members.len() > 1
            && members.iter().all(|other| (other.class, other.note) == (setting.class, setting.note))
    };
    prefixes.into_iter().find(is_uniform).map_or_else(|| name.to_owned(), |prefix| format!("{prefix}*"))
}

fn page() -> String {
    let followed = of_class(Class::Followed)
        .map(|row| [code([short(row)]), code(row.default(&BTreeMap::new())), row.note.to_owned()]);
    let unsupported = of_class(Class::Unsupported).map(|row| {
        let fails = if row.triggers.is_empty() { String::new() } else { row.triggers.to_string() };
        [code([short(row)]), code(row.supported_values()), row.note.to_owned(), fails]
    });
    let mut without_effect = BTreeMap::<_, BTreeSet<_>>::new();
    for row in of_class(Class::NoEffect) {
        without_effect.entry(row.note).or_default().insert(family(row));
    }
    let without_effect = without_effect.into_iter().map(|(note, keys)| [note.to_owned(), code(keys)]);
    let options = FormatOption::all().iter().map(|row| {
        let class = match row.class {
            Class::Followed | Class::PySpark => "followed".to_owned(),
            Class::NoEffect => "no effect".to_owned(),
            Class::Unsupported if row.supported_values.is_empty() => "**unsupported**".to_owned(),
            Class::Unsupported => format!("**only** {}", code(&row.supported_values)),
        };
        let list = |words: &str| words.replace(' ', ", ");
        [list(row.formats), code([row.name]), list(row.directions), class, row.note.to_owned()]
    });
    [
        INTRODUCTION.to_owned(),
        table("Options of readers and writers", ["formats", "option", "for", "here", "note"], options),
        table("Settings that are followed", ["key", "default", "decides"], followed),
        format!("\nPySpark follows these itself: {}.\n", code(of_class(Class::PySpark).map(short))),
        table(
            "Settings with unsupported values",
            ["key", "supported", "about", "another value fails"],
            unsupported,
        ),
        table("Settings without effect on results", ["about", "keys"], without_effect),
    ]
    .concat()
}

#[test]
fn the_manual_says_what_the_tables_say() {
    let (path, page) = (Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..").join(FILE), page());
    if std::env::var_os("FIRESTEEL_WRITE_DOCS").is_some() {
        std::fs::write(&path, &page).unwrap();
    }
    let written = std::fs::read_to_string(path).unwrap();
    assert!(written == page, "{FILE} is not what the tables say; run again with FIRESTEEL_WRITE_DOCS=1");
}
