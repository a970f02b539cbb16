//! The state without the free text of other users. An error or a setting may quote a row or a password in any form.

use crate::state::{Application, ClusterState};
use crate::syncs::Source;
use firesteel_common::{ApplicationKind, ApplicationSpec, ApplicationState, settings};
use std::sync::Arc;

const STARS: &str = "***";
const PRIVATE: &str = "only its owner sees the message";
/// Those of `pyspark.errors` that do not have Spark in their names.
const SPARK_EXCEPTIONS: [&str; 11] = [
    "Analysis",
    "Arithmetic",
    "ArrayIndexOutOfBounds",
    "DateTime",
    "IllegalArgument",
    "NumberFormat",
    "Parse",
    "QueryExecution",
    "StreamingQuery",
    "TempTableAlreadyExists",
    "UnsupportedOperation",
];

/// Leaves its condition, such as `[CAST_INVALID_INPUT]`. No error stays none.
pub fn hide_error(message: &mut String) {
    if !message.is_empty() {
        *message =
            condition(message).map_or_else(|| PRIVATE.to_owned(), |name| format!("[{name}] {PRIVATE}"));
    }
}

/// Brackets elsewhere in a message may be a value's.
fn condition(message: &str) -> Option<&str> {
    let (before, rest) = message.lines().next()?.split_once('[')?;
    let (name, _) = rest.split_once("] ")?;

    let is_at_start = before.is_empty() || before.ends_with(": ") && !before.contains(['\'', '"']);
    let is_name = name.contains('_') && name.chars().all(|c| c.is_ascii_uppercase() || "_.".contains(c));
    (is_at_start && is_name && !before.split(": ").any(ends_with_users_exception)).then_some(name)
}

/// All that follows the class of a user's exception is the user's text.
fn ends_with_users_exception(text: &str) -> bool {
    let class = text.rsplit(' ').next().unwrap_or_default();
    // A place in a script has a colon, as in `report.sql:3:7`.
    if class.contains('.') && !class.contains(':') {
        return !class.starts_with("org.apache.spark.") && !class.starts_with("pyspark.");
    }

    if class.contains('$') {
        return true;
    }

    let is_sparks = class.starts_with("Spark") && class.ends_with("Exception")
        || class.starts_with("PySpark")
        || class.strip_suffix("Exception").is_some_and(|name| SPARK_EXCEPTIONS.contains(&name));

    class.trim_start_matches('_').starts_with(char::is_uppercase) && !class.contains(':') && !is_sparks
}

fn hide_spec(spec: &mut Arc<ApplicationSpec>) {
    let spec = Arc::make_mut(spec);
    // Our own table has sizes, switches and names.
    let is_public = |key: &str| settings::find(key).is_some_and(|setting| !setting.about().is_hidden());
    for (_, value) in spec.conf.iter_mut().filter(|(key, _)| !is_public(key)) {
        STARS.clone_into(value);
    }

    // Whoever knows a file's hash can submit it as their own.
    spec.artifact.clear();
    if let ApplicationKind::Program(program) = &mut spec.kind {
        program.arguments.fill(STARS.to_owned());
        program.files.iter_mut().for_each(|file| file.sha256.clear());
    }
}

impl Application {
    pub fn without_private_text(&self) -> Self {
        let mut app = Self { is_private: true, submitted_spec: None, key: String::new(), ..self.clone() };
        hide_spec(&mut app.spec);
        hide_error(&mut app.failure);
        // The masters themselves say why one was killed.
        if app.state != ApplicationState::Killed {
            hide_error(&mut app.message);
        }
        app
    }
}

impl ClusterState {
    /// A copy to show. The functions say what the reader may see whole.
    pub fn without_private_text(
        &self,
        sees_application: impl Fn(&Application) -> bool,
        sees_standing: impl Fn(&ApplicationSpec) -> bool,
        sees_source: impl Fn(&Source) -> bool,
    ) -> Self {
        let mut state = self.clone();
        for app in state.applications.values_mut().filter(|app| !sees_application(app)) {
            *app = Arc::new(app.without_private_text());
        }
        for standing in state.standing.values_mut().filter(|standing| !sees_standing(&standing.spec)) {
            hide_spec(&mut Arc::make_mut(standing).spec);
        }
        for one in state.always.values_mut().filter(|one| !sees_standing(&one.spec)).map(Arc::make_mut) {
            hide_spec(&mut one.spec);
            hide_error(&mut one.failure);
            one.past_failures.iter_mut().for_each(|failure| hide_error(&mut failure.message));
        }
        for source in state.sources.values_mut().filter(|source| !sees_source(source)).map(Arc::make_mut) {
            source.definition.options.values_mut().for_each(|value| STARS.clone_into(value));
        }
        state
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_condition_is_left_of_an_error() {
        for (message, expected) in [
            ("[CAST_INVALID_INPUT] The value 'Ada'", Some("CAST_INVALID_INPUT")),
            ("line 1: [A_B.C] x", Some("A_B.C")),
            ("the value '[TOP_SECRET] x'", None),
            ("Cannot cast string 'ticket: [TOP_SECRET] x'", None),
            ("AnalysisException: [A_B] x", Some("A_B")),
            ("PythonException: shop.Refused: [ADA_LOVELACE] x", None),
            ("ValueError: [ADA_LOVELACE] x", None),
            ("ValueError: unknown customer: [ADA_LOVELACE] x", None),
            ("SparkJobError: [ADA_LOVELACE] x", None),
            ("java.lang.IllegalArgumentException: [ADA_LOVELACE] x", None),
            ("shop.errors$Refused: [ADA_LOVELACE] x", None),
            ("job$Refused: [ADA_LOVELACE] x", None),
            ("struct.error: [ADA_LOVELACE] x", None),
            ("org.apache.spark.sql.AnalysisException: [A_B] x", Some("A_B")),
            ("Report.sql:3:7: [A_B] x", Some("A_B")),
            ("[ADA] x", None),
            ("[DE_8937] x", None),
        ] {
            assert_eq!(condition(message), expected, "{message}");
        }
    }
}
