//! What a sandbox keeps from its user in a warehouse on a disk, by the owners and grants at the time of the launch.

use crate::sandbox::files::TableRules;
use firesteel_common::grants::{Acl, ApplicationUser, Privilege};
use firesteel_common::warehouse::{DATABASE, DATABASE_END, DROPPED, TABLES, is_past_undrop};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

const DESCRIPTION_BYTES_MAX: u64 = 16 << 20;

/// The part of a table's or database's description that matters here.
#[derive(serde::Deserialize)]
struct Description {
    owner: Option<String>,
    #[serde(default)]
    path: String,
    #[serde(default)]
    properties: BTreeMap<String, String>,
}

impl Description {
    fn acl(&self) -> Acl {
        Acl::of(self.owner.as_deref(), &self.properties)
    }
}

pub fn table_rules(user: &ApplicationUser, now_ms: u64) -> TableRules {
    let mut rules = TableRules::default();
    let location = user.guarded_warehouse.as_deref().unwrap_or_default().trim_start_matches("file://");
    if user.is_admin || !location.starts_with('/') {
        return rules;
    }

    add_database(&mut rules, user, Path::new(location), &Acl::default(), now_ms);
    for (_, directory) in entries(Path::new(location), DATABASE_END).filter(|(_, path)| is_directory(path)) {
        let description = directory.join(DATABASE);
        let acl = read(&description).map(|found| found.acl()).unwrap_or_default();
        if !user.may(Privilege::Manage, &[&acl]) {
            rules.read_only.push(description);
        }
        add_database(&mut rules, user, &directory, &acl, now_ms);
    }
    rules
}

fn add_database(
    rules: &mut TableRules,
    user: &ApplicationUser,
    directory: &Path,
    database: &Acl,
    now_ms: u64,
) {
    let is_table_name = |name: &str| !name.is_empty() && name != TABLES && !name.contains('.');
    for (name, description) in entries(&directory.join(TABLES), ".json") {
        let Some(found) = read(&description).filter(|_| is_table_name(&name)) else { continue };
        let table = found.acl();
        if user.may(Privilege::Modify, &[&table, database]) {
            continue;
        }

        // Not the location in the description: by that, a user could hide any directory from all others.
        let files = Some(directory.join(&name))
            .filter(|files| Path::new(&found.path).ends_with(&name) && is_directory(files));
        match user.may(Privilege::Select, &[&table, database]) {
            true => rules.read_only.extend(files),
            false => rules.hidden.extend(files),
        }
        rules.read_only.push(description);
    }

    // Those that are past their days are deleted by whoever drops a table next.
    for (name, description) in entries(&directory.join(DROPPED), ".json") {
        if is_table_name(&name)
            && !is_past_undrop(&name, now_ms)
            && read(&description).is_some_and(|table| !user.may(Privilege::Manage, &[&table.acl()]))
        {
            rules.hidden.extend(Some(description.with_file_name(name)).filter(|files| is_directory(files)));
            rules.hidden.push(description);
        }
    }
}

/// Users write in the warehouse, so no link is followed.
fn is_directory(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|found| found.is_dir())
}

/// Those with this ending, each with its name before that.
fn entries(directory: &Path, ending: &'static str) -> impl Iterator<Item = (String, PathBuf)> + use<> {
    let all = std::fs::read_dir(directory).into_iter().flatten().flatten();
    all.filter_map(move |entry| {
        Some((entry.file_name().to_str()?.strip_suffix(ending)?.to_owned(), entry.path()))
    })
}

fn read(file: &Path) -> Option<Description> {
    file.symlink_metadata().ok().filter(|found| found.is_file() && found.len() <= DESCRIPTION_BYTES_MAX)?;
    file.parent().filter(|directory| is_directory(directory))?;

    serde_json::from_slice(&std::fs::read(file).ok()?).ok()
}
