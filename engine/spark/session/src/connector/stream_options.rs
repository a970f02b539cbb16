//! The options of a source or a sink. Each is taken out when it is read, so that what is left is known to be unread.

use crate::context::StatementContext;
use firesteel_spark_functions::formats::options::{self, invalid};
use firesteel_spark_tree::{Condition, Options, SqlConf};

pub struct StreamOptions(pub Options);

impl StreamOptions {
    pub fn text(&mut self, name: &str) -> Option<String> {
        self.0.remove(&name.to_lowercase())
    }

    pub fn flag(&mut self, name: &str, default: bool) -> Result<bool, Condition> {
        let flag = options::flag(&self.0, &name.to_lowercase(), default);
        self.text(name);
        flag
    }

    pub fn number(&mut self, name: &str, least: i64) -> Result<Option<i64>, Condition> {
        self.parsed(name, &format!("a whole number from {least} on"), |text| {
            text.parse().ok().filter(|number| *number >= least)
        })
    }

    pub fn bytes(&mut self, name: &str) -> Result<Option<u64>, Condition> {
        let parse = |text: &str| SqlConf::new([(String::new(), text.to_owned())].into()).bytes("", 0);
        self.parsed(name, "a size such as 512m", |text| Some(parse(text)).filter(|bytes| *bytes > 0))
    }

    pub fn milliseconds(&mut self, name: &str) -> Result<Option<i64>, Condition> {
        self.parsed(name, "a time such as 30s or 7d", milliseconds)
    }

    fn parsed<T>(
        &mut self,
        name: &str,
        wanted: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, Condition> {
        let parse = |text: String| {
            parse(text.trim()).ok_or_else(|| invalid(format!("{name} is {text:?}, and has to be {wanted}")))
        };
        self.text(name).map(parse).transpose()
    }

    /// Warns of the options that are left, as readers of files do.
    pub fn finish(self, cx: &StatementContext<'_>, format: &str) {
        for name in self.0.keys() {
            cx.engine.notify(format!("{format} has no option {name}, so it is ignored"));
        }
    }
}

/// A time as Spark's settings have it: `10ms`, `5s`, `7d`. A bare number is milliseconds.
pub fn milliseconds(text: &str) -> Option<i64> {
    let digits = text.trim_end_matches(char::is_alphabetic);
    let unit = match text[digits.len()..].to_ascii_lowercase().as_str() {
        "" | "ms" => 1,
        "s" => 1000,
        "m" | "min" => 60_000,
        "h" => 3_600_000,
        "d" => 86_400_000,
        _ => return None,
    };
    digits.trim().parse::<i64>().ok().filter(|number| *number >= 0)?.checked_mul(unit)
}
