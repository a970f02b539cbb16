//! The console's form: what the reader has written, and the submission that comes of it.

use crate::View;
use firesteel_common::settings::{self, Property};
use firesteel_common::shell::CONSOLE_SCRIPT;
use firesteel_common::submission::Submission;
use firesteel_common::text::BYTE_ORDER_MARK;
use firesteel_common::{ApplicationKind, ApplicationSpec, Redaction, conf_lines, properties, property_line};
use firesteel_proto::v1::SyncStatementsRequest;
use maud::{Html, html};
use url::form_urlencoded;
use uuid::Uuid;

const EXAMPLE: &str = "SELECT region, sum(amount) FROM 'sales.csv' GROUP BY region";
const SCRIPT_BYTES_MAX: usize = 1 << 20;
/// As `submit` sends it.
const HADOOP_USER: &str = "spark.hadoop.user.name";

/// What stands in the form, as the reader has written it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Form {
    pub user: String,
    /// What relative paths start from.
    pub directory: String,
    pub script: String,
    /// The page sends none; one of release 0.5 that is still open does.
    dialect: String,
    name: String,
    executors: String,
    cores: String,
    memory: String,
    /// The page sends none; a program that posts the form may.
    output: String,
    /// `NAME=VALUE` lines.
    settings: String,
    /// Names the submission: sent twice, it runs once.
    pub key: String,
    /// See [`firesteel_master_core::Command::SubmitApplication`].
    pub ticket: u64,
    explain: bool,
}

impl Form {
    pub fn empty(view: &View, user: String) -> Self {
        Self {
            user,
            directory: String::new(),
            script: String::new(),
            dialect: String::new(),
            name: String::new(),
            executors: ApplicationKind::Sql.executors().to_string(),
            cores: settings::EXECUTOR_CORES.about.default.into(),
            memory: settings::EXECUTOR_MEMORY.about.default.into(),
            output: "json".into(),
            settings: String::new(),
            key: format!("console-{}", Uuid::new_v4()),
            ticket: view.published.committed,
            explain: false,
        }
    }

    /// Makes it another submission. One that has stood open for so long that it cannot be told from one that ran and was
    /// forgotten would be refused for ever; its reader has been told, and may say again that it shall run.
    pub fn renew(&mut self, view: &View) {
        let Self { key, ticket, .. } = Self::empty(view, String::new());
        (self.key, self.ticket) = (key, ticket);
    }

    /// Fields that are missing are as in an empty form.
    pub fn read(view: &View, user: String, body: &[u8]) -> Self {
        let mut form = Self::empty(view, user);
        for (name, value) in form_urlencoded::parse(body) {
            let value = value.into_owned();
            match &*name {
                "script" => form.script = value.trim_start_matches(BYTE_ORDER_MARK).replace("\r\n", "\n"),
                "user" if !view.has_logged_in() && !value.trim().is_empty() => {
                    form.user = value.trim().to_owned()
                }
                "directory" => form.directory = value,
                "dialect" => form.dialect = value,
                "name" => form.name = value,
                "executors" => form.executors = value,
                "cores" => form.cores = value,
                "memory" => form.memory = value,
                "output" => form.output = value,
                "settings" => form.settings = value,
                "key" => form.key = value,
                "ticket" => form.ticket = value.parse().unwrap_or(0),
                "act" => form.explain = value == "explain",
                _ => {}
            }
        }
        form
    }

    /// The script to run and what it is run with; or what is wrong, in words.
    pub fn submission(&self) -> Result<(String, ApplicationSpec), String> {
        if self.script.trim().is_empty() {
            return Err("There is no statement to run.".to_owned());
        }
        if self.script.len() > SCRIPT_BYTES_MAX {
            return Err(format!("The script is longer than {} MiB.", SCRIPT_BYTES_MAX >> 20));
        }
        let mut script = self.script.clone();
        let lines = conf_lines::take(&mut script).map_err(|error| error.to_string())?;
        let script = if self.explain { explained(&script)? } else { script };
        let submission = Submission {
            kind: ApplicationKind::Sql,
            resource: CONSOLE_SCRIPT.to_owned(),
            user: self.user.clone(),
            output: self.output.parse().unwrap_or_default(),
            layers: vec![lines.properties, self.fields(), self.settings()?],
        };
        let mut spec = submission.resolve().map_err(|error| error.to_string())?.spec;
        spec.conf.entry(HADOOP_USER.to_owned()).or_insert_with(|| self.user.clone());
        Ok((script, spec))
    }

    /// `None` unless the script is about sources and syncs. Explained, it is a dry run.
    pub fn sync_statements(&self) -> Option<Result<SyncStatementsRequest, String>> {
        let mut script = self.script.clone();
        let lines = conf_lines::take(&mut script).ok()?;
        let _ = firesteel_common::sync::parse_script(&script)?;
        Some(self.settings().map(|settings| SyncStatementsRequest {
            script,
            user: self.user.clone(),
            conf: settings.into_iter().chain(lines.properties).map(|said| (said.key, said.value)).collect(),
            is_dry_run: self.explain,
        }))
    }

    /// Goes on with an earlier run's settings, but for secrets.
    pub fn take_settings(&mut self, spec: &ApplicationSpec) {
        (self.executors, self.cores) = (spec.executor_target().to_string(), spec.executor.cores.to_string());
        self.memory = match spec.executor.memory_mib {
            mib if mib.is_multiple_of(1024) => format!("{}g", mib / 1024),
            mib => format!("{mib}m"),
        };
        let mut conf = spec.conf.clone();
        self.directory = conf.remove(settings::WORKING_DIRECTORY.about.name).unwrap_or_default();
        conf.remove(settings::DIALECT.about.name);
        conf.remove(HADOOP_USER);
        let redaction = Redaction::of(&spec.conf);
        conf.retain(|key, value| redaction.value(key, value) == *value);
        self.settings = conf.iter().map(|(key, value)| property_line(key, value) + "\n").collect();
    }

    pub fn editor(&self, view: &View) -> Html {
        let rows = (self.script.lines().count() + 1).clamp(6, 24);
        html! {
            form.console method="post" action="/sql" {
                label.hidden for="script" { "Statements, separated by semicolons" }
                div.editor {
                    // Browsers drop a first line break.
                    textarea #script name="script" rows=(rows) placeholder=(EXAMPLE) spellcheck="false" autocomplete="off" autocapitalize="off"
                        required autofocus { "\n" (self.script) }
                    div #completions {}
                }
                div.actions {
                    button.button.primary type="submit" name="act" value="run" aria-keyshortcuts="Control+Enter" { "Run" }
                    button.button type="submit" name="act" value="explain" { "Explain" }
                    span.quiet.keys { kbd { "Ctrl" } " " kbd { "Enter" } " runs, " kbd { "Tab" } " completes" }
                    label.directory { "Directory " input name="directory" value=(self.directory) placeholder="on the workers: /data"; }
                }
                details open[!self.settings.is_empty() || view.posted] {
                    summary { "Executors and settings" }
                    div.fields {
                        label { "Executors " input type="number" name="executors" min="1" max="100000" value=(self.executors); }
                        label { "Cores of each " input type="number" name="cores" min="1" max="1024" value=(self.cores); }
                        label { "Memory of each " input name="memory" value=(self.memory) size="6" maxlength="12"; }
                        label { "Name " input name="name" value=(self.name) size="12" maxlength="200" placeholder=(CONSOLE_SCRIPT); }
                        @if !view.has_logged_in() { label { "User " input name="user" value=(self.user) size="8" maxlength="200"; } }
                    }
                    label for="settings" { "One setting a line, like firesteel.execution.mode=staged; submit config list shows them" }
                    textarea #settings name="settings" rows="2" spellcheck="false" autocomplete="off" autocapitalize="off" { (self.settings) }
                }
                input type="hidden" name="key" value=(self.key);
                input type="hidden" name="ticket" value=(self.ticket);
            }
        }
    }

    /// The settings that have fields of their own.
    fn fields(&self) -> Vec<Property> {
        let said = [
            (settings::DIALECT.about.name, self.dialect.as_str(), "Dialect"),
            (settings::DEPLOY_MODE.about.name, "cluster", ""),
            (settings::NAME.about.name, self.name.trim(), "Name"),
            (settings::WORKING_DIRECTORY.about.name, self.directory.trim(), "Directory"),
            (settings::EXECUTORS.about.name, self.executors.trim(), "Executors"),
            (settings::EXECUTOR_CORES.about.name, self.cores.trim(), "Cores of each"),
            (settings::EXECUTOR_MEMORY.about.name, self.memory.trim(), "Memory of each"),
        ];
        let said = said.into_iter().filter(|(_, value, _)| !value.is_empty());
        said.map(|(key, value, origin)| Property {
            key: key.into(),
            value: value.into(),
            origin: origin.into(),
        })
        .collect()
    }

    /// The others, as in a properties file.
    fn settings(&self) -> Result<Vec<Property>, String> {
        let read = properties(&self.settings).map(|property| match property {
            Ok((line, key, value)) => Ok(Property { key, value, origin: format!("Settings, line {line}") }),
            Err(error) => Err(format!("Settings, line {}: {error}", error.line)),
        });
        read.collect()
    }
}

/// Only one statement: `EXPLAIN` in front of several would run all but the first.
fn explained(script: &str) -> Result<String, String> {
    let statement = script.trim().trim_end_matches(';').trim_end();
    match statement.contains(';') {
        true => Err("Only one statement can be explained, and no ; may be in it.".to_owned()),
        false if statement.to_uppercase().starts_with("EXPLAIN ") => Ok(statement.to_owned()),
        false => Ok(format!("EXPLAIN {statement}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use firesteel_common::{DeployMode, OutputFormat, Resources};

    fn form() -> Form {
        Form {
            user: "ana".into(),
            directory: String::new(),
            script: "SELECT 1".into(),
            dialect: String::new(),
            name: String::new(),
            executors: "2".into(),
            cores: "1".into(),
            memory: "1g".into(),
            output: "csv".into(),
            settings: "firesteel.execution.mode staged".into(),
            key: String::new(),
            ticket: 0,
            explain: false,
        }
    }

    #[test]
    fn a_form_becomes_a_submission() {
        let (script, spec) = form().submission().unwrap();
        assert_eq!(
            (script.as_str(), spec.user.as_str(), spec.name.as_str()),
            ("SELECT 1", "ana", CONSOLE_SCRIPT)
        );
        assert_eq!((spec.executor, spec.output), (Resources::new(1, 1024), OutputFormat::Csv));
        assert_eq!((spec.deploy_mode, spec.driver), (DeployMode::Cluster, Resources::new(0, 512)));
        assert_eq!(spec.conf["firesteel.execution.mode"], "staged");
    }

    #[test]
    fn nonsense_is_told_in_words() {
        let error = |change: fn(&mut Form)| {
            let mut form = form();
            change(&mut form);
            form.submission().unwrap_err()
        };
        assert!(error(|f| f.script = " \n".into()).contains("no statement"));
        assert!(error(|f| f.executors = "many".into()).contains("many"));
        assert!(error(|f| f.executors = "0".into()).contains("executor"));
        assert!(error(|f| f.memory = "much".into()).contains("much"));
        assert!(error(|f| f.memory = "1m".into()).contains("256 MiB"));
        let misspelt = error(|f| f.settings = "\nfiresteel.speculaton=false".into());
        assert!(
            misspelt.starts_with("Settings, line 2: ")
                && misspelt.contains("did you mean firesteel.speculation?")
        );
        assert!(error(|f| f.settings = "lonely".into()).starts_with("Settings, line 1: "));
        assert!(error(|f| f.script = "x".repeat(SCRIPT_BYTES_MAX + 1)).contains("longer"));
    }

    #[test]
    fn what_is_explained_is_not_run() {
        assert_eq!(explained(" SELECT 1 ;\n").unwrap(), "EXPLAIN SELECT 1");
        assert!(explained("SELECT 1; DROP TABLE t").is_err());
    }
}
