//! Spark's `extraJavaOptions`, and the time zone that they give its JVMs.

use crate::settings::TIME_ZONE;
use std::collections::BTreeMap;

type Settings = BTreeMap<String, String>;

/// Which of Spark's JVMs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Jvm {
    Driver,
    Executor,
}

impl Jvm {
    /// In local mode Spark has no other JVM than the driver's.
    pub fn of_tasks(settings: &Settings) -> Self {
        let is_local = settings.get("spark.master").is_some_and(|master| master.starts_with("local"));
        if is_local { Self::Driver } else { Self::Executor }
    }

    /// Its options that begin with `-D`. Of two for one property the last counts.
    pub fn properties(self, settings: &Settings) -> Vec<String> {
        let role = if self == Self::Driver { "driver" } else { "executor" };
        let texts = ["default", "extra"].map(|kind| settings.get(&format!("spark.{role}.{kind}JavaOptions")));
        let options = texts.into_iter().flatten().flat_map(|text| split(text));
        options.filter(|option| option.starts_with("-D")).collect()
    }

    /// `-Duser.timezone`, else that of the submitting machine.
    pub fn time_zone(self, settings: &Settings) -> Option<String> {
        let properties = self.properties(settings);
        let named = properties.iter().rev().find_map(|property| property.strip_prefix("-Duser.timezone="));
        named.map(str::to_owned).or_else(|| settings.get(TIME_ZONE.about.name).cloned())
    }
}

/// As Spark splits them: at blanks outside of quotes.
pub fn split(options: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = String::new();
    let mut quote = None;

    let mut letters = options.chars();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' if quote != Some('\'') => word.extend(letters.next()),
            _ if quote == Some(letter) => quote = None,
            '"' | '\'' if quote.is_none() => quote = Some(letter),
            _ if quote.is_none() && letter.is_whitespace() => words.push(std::mem::take(&mut word)),
            _ => word.push(letter),
        }
    }
    words.push(word);
    words.retain(|word| !word.is_empty());
    words
}

/// The text of a file for `java @FILE`, which keeps passwords off the command line. Each option is quoted, because Java would take a
/// bare `#` for a comment.
pub fn argument_file<'a>(options: impl IntoIterator<Item = &'a str>) -> String {
    let escaped = |option: &str| {
        option.replace('\\', r"\\").replace('"', r#"\""#).replace('\n', r"\n").replace('\r', r"\r")
    };
    Vec::from_iter(options.into_iter().map(|option| format!("\"{}\"", escaped(option)))).join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_jvm_has_the_zone_of_its_last_option_or_the_machines() {
        let pairs = [
            (TIME_ZONE.about.name, "America/New_York"),
            ("spark.driver.defaultJavaOptions", "-Duser.timezone=PST -Xss4m"),
            ("spark.driver.extraJavaOptions", "-Dname='a b'  \"-Duser.timezone=UTC\""),
        ];
        let mut settings = Settings::from_iter(pairs.map(|(key, value)| (key.to_owned(), value.to_owned())));
        let of_tasks = |settings: &Settings| Jvm::of_tasks(settings).time_zone(settings).unwrap();

        assert_eq!(
            Jvm::Driver.properties(&settings),
            ["-Duser.timezone=PST", "-Dname=a b", "-Duser.timezone=UTC"]
        );
        assert_eq!(of_tasks(&settings), "America/New_York");
        settings.insert("spark.master".to_owned(), "local[2]".to_owned());
        assert_eq!(of_tasks(&settings), "UTC");
    }
}
