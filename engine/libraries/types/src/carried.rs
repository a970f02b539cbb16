//! Conditions that cross the cluster: an executor's error arrives as text, somewhere inside other text.

use serde_json::{Value, json};

use crate::Condition;

const MARK: &str = "spark:";

/// States of what fails while rows are made; others are told as the engine's own.
const STATES: [&str; 38] = [
    "0A000", "21000", "22000", "22003", "22004", "22006", "22007", "22008", "22009", "2200E", "2200F",
    "2200G", "22010", "22012", "22015", "22018", "22023", "22029", "22032", "2203G", "22546", "22P02",
    "22P03", "23505", "39000", "42000", "42836", "42846", "42K0B", "46121", "54000", "54006", "KD001",
    "P0001", "08001", "28000", "42501", "42P01",
];

/// Exceptions that functions name, because the condition alone does not say them.
const CLASSES: [&str; 8] = [
    "org.apache.spark.SparkException",
    "org.apache.spark.SparkArithmeticException",
    "org.apache.spark.SparkNumberFormatException",
    "org.apache.spark.SparkDateTimeException",
    "org.apache.spark.SparkRuntimeException",
    "org.apache.spark.SparkArrayIndexOutOfBoundsException",
    "org.apache.spark.SparkIllegalArgumentException",
    "java.lang.UnsupportedOperationException",
];

impl Condition {
    /// A store's address or settings are wrong. That is no `PATH_NOT_FOUND`, which scripts take for "no data yet".
    pub fn unopened_store(message: impl Into<String>) -> Self {
        Self::new("OBJECT_STORE_ERROR", "58030", message.into())
    }

    /// One line, to be a function's error: [`Self::found_in`] finds it wherever it is quoted.
    pub fn carried(&self) -> String {
        let value = json!({
            "condition": self.name,
            "state": self.state,
            "class": self.class,
            "parameters": self.parameters,
            "message": self.message,
            "place": self.place,
        });
        format!("{MARK}{value}")
    }

    /// The condition that some error's text holds.
    pub fn found_in(text: &str) -> Option<Self> {
        let (_, rest) = text.split_once(&format!("{MARK}{{"))?;
        let json = format!("{{{rest}");
        let value = serde_json::Deserializer::from_str(&json).into_iter::<Value>().next()?.ok()?;
        let part = |name: &str| value.get(name)?.as_str();
        let state = part("state")?;
        let state = STATES.into_iter().find(|known| *known == state).unwrap_or("XX000");
        let mut condition = Self::new(part("condition")?, state, part("message")?);
        for (name, value) in value.get("parameters")?.as_object()? {
            condition = condition.with(name, value.as_str()?);
        }
        condition.class = CLASSES.into_iter().find(|class| part("class") == Some(*class));
        Some(condition.at(part("place").unwrap_or_default()))
    }
}
