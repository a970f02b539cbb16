//! The files of events, and the messages that they are read as.

use super::position::Position;
use crate::statements::{define_view, select};
use firesteel_common::sync::SyncDefinition;
use firesteel_jdbc::error::condition;
use firesteel_jdbc::replication::{
    EventWriter, Identity, NUMBER_DIGITS, ReplicatedTable, Replication, TableReader,
};
use firesteel_spark_plans::Rows;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::directory::Directory;
use firesteel_spark_tree::{Condition, Options};
use firesteel_stream::Offset;

/// Of the directories that have events, each with its table's index.
pub fn messages(cx: &StatementContext<'_>, directories: &[(usize, Directory)]) -> Result<Rows, Condition> {
    let mut tables = Vec::new();
    for (index, directory) in directories {
        let scan = cx.read(Some("text"), None, &Options::new(), &[directory.address()])?;
        define_view(cx, &format!("__events_{index}__"), Rows::of(scan.with_files, &scan.schema)?)?;
        tables.push(format!("SELECT {index}, value FROM __events_{index}__"));
    }
    if tables.is_empty() {
        tables.push("SELECT 0, string(NULL) LIMIT 0".to_owned());
    }

    let query = format!(
        "SELECT table_index, binary(NULL) AS `key`, binary(substr(line, 2 * {NUMBER_DIGITS} + 1)) AS `value`, \
         0 AS `partition`, bigint(substr(line, 1, {NUMBER_DIGITS})) AS `offset`, \
         timestamp_micros(bigint(substr(line, {NUMBER_DIGITS} + 1, {NUMBER_DIGITS}))) AS `timestamp` \
         FROM ({}) AS lines (table_index, line)",
        tables.join(" UNION ALL ")
    );
    select(cx, &query)
}

/// `identities` are the catalog of the last batch, and the present one.
pub fn reader<'a>(
    table: &'a ReplicatedTable,
    sync: &SyncDefinition,
    identities: [&'a Identity; 2],
    directory: Directory,
    first_number: u64,
) -> TableReader<'a> {
    // Events may name a column that is left out otherwise than the catalog does now. So only known names are kept.
    let excluded: Vec<&String> = identities.into_iter().flat_map(Identity::excluded_names).collect();
    let names = table.fields.iter().flat_map(|(path, _)| &path.0).filter(|name| !excluded.contains(name));
    let kept = (!sync.except.is_empty()).then(|| names.cloned().collect());

    let events = EventWriter::new(directory.location.store, directory.location.root, first_number, kept);
    TableReader { table, known: identities[0], events, has_unexplained_events: false }
}

/// A snapshot of one table, followed by the changes in the slot. Also returns the number of the snapshot's rows.
pub fn rows_and_changes(
    cx: &StatementContext<'_>,
    mut server: Replication,
    index: usize,
    sync: &SyncDefinition,
    committed: &Offset,
    directory: &Directory,
) -> Result<(Rows, u64), Condition> {
    let position = Position::of(committed)?.unwrap_or_default();
    let known = position.identity(index);
    let reading = async move {
        let table = &server.describe().await?[index];
        let identity = server.identify(table, &sync.except, known).await?;
        let reader =
            |first| reader(table, sync, [known.unwrap_or(&identity), &identity], directory.clone(), first);

        let mut snapshot = reader(0).events;
        server.snapshot(table, false, &mut snapshot).await?;
        let rows = snapshot.finish().await?;

        let mut changes = reader(rows);
        server.changes(std::slice::from_mut(&mut changes), None).await?;
        Ok((rows, changes.events.finish().await?))
    };

    let (rows, events) = cx.wait(reading)?.map_err(condition)?;
    Ok((messages(cx, (events > 0).then(|| (index, directory.clone())).as_slice())?, rows))
}
