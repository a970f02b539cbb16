//! `submit config list` and `submit config show`

use super::table;
use crate::display::one_line;
use crate::exit::{Exit, Failure};
use crate::output::print;
use crate::settings::Settings;
use firesteel_common::settings::{
    ALL, About, CONNECTION, Property, Reader, STORE, datafusion_options, tunes_queries,
};
use firesteel_common::{Redaction, property_line};

/// Every setting that a submission may have, with what it may be and what it means.
pub fn list() -> Result<Exit, Failure> {
    let row = |name: &str, default: &str, meaning: String| vec![name.to_owned(), default.to_owned(), meaning];
    let ours = ALL.iter().map(|setting| setting.about());
    let ours = ours.filter(|about| !about.is_hidden() && about.reader != Reader::SubmissionApi);
    let described = |about: &About| {
        // Those with flags say themselves what they may be.
        let values = if about.travels() { format!(": {}", about.values) } else { String::new() };
        row(about.name, about.default, format!("{}{values}", about.meaning))
    };
    let mut rows: Vec<_> = ours.map(described).collect();
    let store = "an option of the object store, such as aws_region".to_owned();
    rows.push(row(&format!("{STORE}NAME"), "", store));
    let connection =
        "an option of a named connection to a database, such as url, user or password".to_owned();
    rows.push(row(&format!("{CONNECTION}NAME.OPTION"), "", connection));
    // Apart: their names are long.
    let foreign = datafusion_options().map(|(name, values)| {
        let jobs = if tunes_queries(name) { "all jobs" } else { "Rust programs" };
        vec![name.to_owned(), values.to_string(), jobs.to_owned()]
    });
    let foreign = table(&["SETTING OF DATAFUSION", "VALUES", "FOR"], &[], foreign.collect());
    print(&format!("{}\n{foreign}", table(&["SETTING", "DEFAULT", "MEANING"], &[], rows)))?;
    Ok(Exit::Success)
}

/// What a submission of a script would be made with.
pub fn show(settings: &Settings, origin: bool) -> Result<Exit, Failure> {
    let all = settings.report.iter().chain(&settings.travelling);
    let redaction = Redaction::of(&settings.spec.conf);
    let redacted = |property: &Property| Property {
        value: redaction.value(&property.key, &property.value).into_owned(),
        ..property.clone()
    };
    let shown = all.map(|property| (redacted(property), property));
    print(&match origin {
        true => {
            let rows =
                shown.map(|(p, _)| vec![one_line(&p.key), one_line(&p.value), one_line(&p.origin)]).collect();
            table(&["SETTING", "VALUE", "ORIGIN"], &[], rows)
        }
        false => {
            // Lines for a properties file, where stars would be taken for the secret.
            let mark = |is_whole| if is_whole { "" } else { "# " };
            let line = |(p, all): (Property, &Property)| {
                format!(
                    "{}{}\n",
                    mark(p.value == all.value && !depends_on_script(&p)),
                    property_line(&p.key, &p.value)
                )
            };
            shown.map(line).collect()
        }
    })?;
    Ok(Exit::Success)
}

/// Such a default, read back from a file, would count for every script and program.
fn depends_on_script(property: &Property) -> bool {
    property.origin == "built-in" && property.key == firesteel_common::settings::NAME.about.name
}
