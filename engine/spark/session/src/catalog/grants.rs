//! The statements about owners, grants and dropped tables.

use super::commands::Arguments;
use super::{Answer, of_catalog};
use crate::context::StatementContext;
use firesteel_common::grants::{Acl, Privilege};
use firesteel_common::sync::EVERYBODY;
use firesteel_sources::authorization::is_enforced;
use firesteel_sources::catalog::CatalogError;
use firesteel_sources::warehouse::{AclChange, Securable, Warehouse};
use firesteel_spark_sql::parse_name;
use firesteel_spark_tree::{CatalogCommand, Condition};

const PUBLIC: &str = "PUBLIC";

pub fn run(
    cx: &StatementContext<'_>,
    command: CatalogCommand,
    arguments: &Arguments,
) -> Result<Answer, Condition> {
    let name = |kind: &str| arguments.get(kind).map(|name| parse_name(name)).transpose();
    let (catalog, object) = match name("table")? {
        Some(table) => {
            let table = cx.qualify(&table)?;
            (table.catalog, Securable { database: table.database, table: Some(table.name) })
        }
        None => {
            let (catalog, database) = cx.qualify_database(&name("database")?.unwrap_or_default())?;
            (catalog, Securable { database, table: None })
        }
    };
    let is_of_dropped = matches!(command, CatalogCommand::ShowDroppedTables | CatalogCommand::UndropTable);
    let warehouse = catalog
        .warehouse()
        .filter(|_| is_of_dropped || is_enforced())
        .ok_or_else(|| of_catalog(CatalogError::Unguarded))?;
    if !command.is_show_or_describe() {
        cx.check_no_transaction("a change of owners, grants or dropped tables")?;
    }

    let users = arguments.get("users").map_or("", String::as_str);
    let words = arguments.get("privileges").map_or("", String::as_str);
    let change = match command {
        CatalogCommand::ShowGrants => return Ok(shown(&cx.in_catalog(warehouse.acls(&object))?)),
        CatalogCommand::ShowDroppedTables => return dropped(cx, warehouse, &object.database),
        CatalogCommand::UndropTable => {
            cx.in_catalog(warehouse.undrop_table(&object.database, &object.table.unwrap_or_default()))?;
            return Ok(Answer::default());
        }
        CatalogCommand::Grant if object.table.is_none() => {
            AclChange::Grant(grants(users, words, "SELECT,MODIFY,CREATE"))
        }
        CatalogCommand::Grant if words.contains("CREATE") => {
            return Err(Condition::unsupported("CREATE on a table").instead("GRANT CREATE ON DATABASE"));
        }
        CatalogCommand::Grant => AclChange::Grant(grants(users, words, "SELECT,MODIFY")),
        CatalogCommand::Revoke => AclChange::Revoke(grants(users, words, "SELECT,MODIFY,CREATE,MANAGE")),
        _ if users.eq_ignore_ascii_case(PUBLIC) => {
            return Err(Condition::unsupported("PUBLIC as an owner").instead("GRANT MANAGE … TO PUBLIC"));
        }
        _ => AclChange::SetOwner(users.to_owned()),
    };
    match &change {
        AclChange::Revoke(revoked) => {
            let before = cx.in_catalog(warehouse.acls(&object))?;
            cx.in_catalog(warehouse.change_acl(&object, &change))?;
            let after = cx.in_catalog(warehouse.acls(&object))?;
            revoke_notices(&object, revoked, &before, &after)
                .into_iter()
                .for_each(|notice| cx.engine.notify(notice));
        }
        _ => cx.in_catalog(warehouse.change_acl(&object, &change))?,
    }
    Ok(Answer::default())
}

/// What a `REVOKE` has not achieved. A text may repeat.
fn revoke_notices(
    object: &Securable,
    revoked: &[(String, Privilege)],
    before: &[(Securable, Acl)],
    after: &[(Securable, Acl)],
) -> Vec<String> {
    let allow = |lists: &[(Securable, Acl)], user: &str, privilege: Privilege| {
        lists.iter().any(|(_, list)| list.allows(user, privilege))
    };

    let mut notices = Vec::new();
    for (user, privilege) in revoked {
        let name = principal(user);
        let had_any =
            revoked.iter().any(|(other, privilege)| other == user && allow(before, user, *privilege));
        if allow(after, user, *privilege) {
            notices
                .push(format!("{name} still has {} on {object}; SHOW GRANTS says why", privilege.as_str()));
        } else if !had_any {
            notices.push(format!(
                "{name} had no such privilege on {object}; SHOW GRANTS has the names, whose letter case counts"
            ));
        } else if allow(before, user, Privilege::Select) && !allow(after, user, Privilege::Select) {
            notices.push(format!(
                "running applications of {name} may go on reading the rows of {object} that they have cached, and files at a \
                 LOCATION outside the warehouse; `submit kill` ends them"
            ));
        }
    }
    notices
}

/// Each list has commas between its words. `all` is what `ALL` means.
fn grants(users: &str, privileges: &str, all: &str) -> Vec<(String, Privilege)> {
    let privileges = Vec::from_iter(privileges.replace("ALL", all).split(',').filter_map(Privilege::parse));
    let users = users.split(',').map(|user| if user.eq_ignore_ascii_case(PUBLIC) { EVERYBODY } else { user });
    users.flat_map(|user| privileges.iter().map(move |privilege| (user.to_owned(), *privilege))).collect()
}

fn principal(user: &str) -> &str {
    if user == EVERYBODY { PUBLIC } else { user }
}

fn shown(lists: &[(Securable, Acl)]) -> Answer {
    let mut rows = Vec::new();
    for (object, list) in lists {
        rows.extend(list.owner.iter().map(|owner| (owner.as_str(), "OWN", object)));
        rows.extend(
            list.grants.iter().map(|(user, privilege)| (principal(user), privilege.as_str(), object)),
        );
    }
    if let Some((object, _)) = lists.first().filter(|_| rows.is_empty()) {
        rows.push((PUBLIC, if object.table.is_some() { "MANAGE" } else { "CREATE" }, object));
    }

    let kind = |object: &Securable| if object.table.is_some() { "TABLE" } else { "DATABASE" };
    Answer::default()
        .text("principal", rows.iter().map(|(user, ..)| (*user).to_owned()))
        .text("actionType", rows.iter().map(|(_, action, _)| (*action).to_owned()))
        .text("objectType", rows.iter().map(|(.., object)| kind(object).to_owned()))
        .text("objectKey", rows.iter().map(|(.., object)| object.to_string()))
}

fn dropped(cx: &StatementContext<'_>, warehouse: &Warehouse, database: &str) -> Result<Answer, Condition> {
    let tables = cx.in_catalog(warehouse.dropped_tables(database))?;
    let time = |ms: u64| {
        arrow::temporal_conversions::timestamp_ms_to_datetime(ms.cast_signed())
            .map(|time| format!("{time} UTC"))
    };
    Ok(Answer::default()
        .text("namespace", tables.iter().map(|_| database.to_owned()))
        .text("tableName", tables.iter().map(|dropped| dropped.table.name.clone()))
        .perhaps("owner", tables.iter().map(|dropped| dropped.table.owner.clone()))
        .perhaps("deletedAt", tables.iter().map(|dropped| time(dropped.dropped_ms))))
}
