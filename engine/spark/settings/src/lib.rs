//! Which of Spark's settings and options are followed, have no effect on results, or are unsupported. Pure; the tables are in `data/`.

mod guard;
mod lake_features;
mod options;
mod releases;
mod settings;
mod trigger;
mod values;

pub use guard::Guard;
pub use lake_features::{USE_DELTA, check_all_nullable, check_no_lake_options, check_no_lake_properties};
pub use options::{Direction, FORMATS, FormatOption, check_options, check_overwrite_options};
pub use releases::release_defaults;
pub use settings::{Setting, warning};
pub use trigger::{Feature, Triggers};

/// What Firesteel does with a setting or an option.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    Followed,
    /// Followed by PySpark's own client or worker.
    PySpark,
    NoEffect,
    /// Only some values are supported.
    Unsupported,
}

impl Class {
    fn parse(word: &str) -> Option<Self> {
        match word {
            "followed" => Some(Self::Followed),
            "pyspark" => Some(Self::PySpark),
            "no effect" => Some(Self::NoEffect),
            "unsupported" => Some(Self::Unsupported),
            _ => None,
        }
    }
}

/// The cells of a row. Empty ones at its end may be left out.
fn cells<const N: usize>(line: &str) -> [&str; N] {
    let mut cells = line.split('\t');
    std::array::from_fn(|_| cells.next().unwrap_or_default())
}

/// `a`, `a or b`, `a, b or c`.
fn any_of<T: AsRef<str>>(words: impl IntoIterator<Item = T>) -> String {
    let words: Vec<String> = words.into_iter().map(|word| word.as_ref().to_owned()).collect();
    match words.split_last() {
        Some((last, [])) => last.clone(),
        Some((last, others)) => format!("{} or {last}", others.join(", ")),
        None => String::new(),
    }
}

/// What follows the warning about a name that nobody knows.
fn suggestion<'a>(prefix: &str, name: &str, known: impl Iterator<Item = &'a str>) -> String {
    firesteel_common::nearest(name, known)
        .map_or_else(String::new, |near| format!("; did you mean {prefix}{near}?"))
}
