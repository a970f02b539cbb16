//! The `MERGE` of a batch of change data. Pure.
//!
//! It applies the last change of each key. A change is ignored if its key has had a later one, so a batch may come twice.

use super::sql::{self, Column, MESSAGES, listed, quoted, select_list};
use firesteel_common::sync::{ColumnMapping, ColumnType, SyncDefinition, UNAVAILABLE, quoted_text};

/// A lower position with a time that is so much later is of a new or restored server. If only its clock has jumped,
/// a change that is sent again counts until those behind it are sent again, too.
pub const CLOCK_SKEW_MS: u64 = 1000;

/// Orders the events of all keys and partitions.
const ORDER: &str = "concat_ws(' ', coalesce(m.position, ''), lpad(`offset`, 20, '0'), `partition`)";

pub struct Truncation {
    pub partition: u64,
    pub offset: u64,
    pub sent_ms: u64,
    pub position: Option<String>,
}

pub fn has_new_key(keys: &[usize]) -> String {
    let is_same = Vec::from_iter(keys.iter().map(|at| format!("m.c{at} = b.c{at}"))).join(" AND ");
    format!("m.op IN ('c', 'u') AND b.op IS NOT NULL AND NOT ({is_same})")
}

/// The milliseconds of a position.
pub fn time(position: &str) -> String {
    format!("try_cast(substring_index({position}, '@', -1) AS BIGINT)")
}

/// Whether one position is before the other in the same log. One of release 0.3 has no time, so `sent` stands in.
pub fn is_before(one: &str, other: &str, sent: &str) -> String {
    let is_newer =
        format!("{} - {CLOCK_SKEW_MS} > coalesce({}, unix_millis({sent}))", time(one), time(other));
    format!(
        "coalesce(substring_index({one}, '/', 1) = substring_index({other}, '/', 1) \
         AND {one} < substring_index({other}, '@', 1) AND ({is_newer}) IS NOT TRUE, false)"
    )
}

pub struct ChangeBatch<'a> {
    pub sync: &'a SyncDefinition,
    /// Quoted.
    pub table: String,
    pub mapping: &'a [ColumnMapping],
    pub keys: Vec<usize>,
    pub truncation: Option<&'a Truncation>,
    /// The position of an earlier batch's. A slow partition may still bring changes from before it.
    pub earlier_truncation: Option<&'a str>,
    pub has_moves: bool,
    pub has_new_keys: bool,
    pub has_unique_keys: bool,
    /// The batch replaces a table that has a key twice, as after a change of the primary key.
    pub replaces_duplicates: bool,
}

impl ChangeBatch<'_> {
    pub fn key_names(&self) -> impl Iterator<Item = String> {
        self.keys.iter().map(|at| quoted(&self.mapping[*at].name))
    }

    pub fn key_list(&self, prefix: &str) -> String {
        listed(self.key_names(), |name| format!("{prefix}{name}"))
    }

    /// Of the relations `s` and `t`.
    pub fn keys_match(&self) -> String {
        let is_same = |column: &ColumnMapping| {
            let name = quoted(&column.name);
            if sql::loses_empty_texts(self.sync, column) {
                format!("coalesce(t.{name}, '') = s.{name}")
            } else {
                format!("t.{name} = s.{name}")
            }
        };
        let mut conditions = Vec::from_iter(self.keys.iter().map(|at| is_same(&self.mapping[*at])));
        conditions.extend(self.replaces_duplicates.then(|| "t.__offset__ = s.__offset__".to_owned()));
        conditions.join(" AND ")
    }

    /// Has a row if the table has a key twice.
    pub fn duplicates(&self) -> String {
        format!("SELECT 1 FROM {} GROUP BY {} HAVING count(*) > 1 LIMIT 1", self.table, self.key_list(""))
    }

    /// All but the keys, with quoted names.
    fn value_columns(&self) -> Vec<Column> {
        let all = sql::columns(self.sync, self.mapping, "m").into_iter().enumerate();
        all.filter(|(at, _)| !self.keys.contains(at))
            .map(|(_, column)| Column { name: quoted(&column.name), ..column })
            .collect()
    }

    /// An update that changes the key also deletes the row of the old one.
    pub fn changes(&self) -> String {
        let mut counts = self.truncation.map_or("true".to_owned(), |Truncation { partition, offset, sent_ms, .. }| {
 format!(
                "CASE WHEN `partition` = {partition} THEN `offset` > {offset} WHEN {} THEN false WHEN {} THEN true \
                 ELSE unix_millis(`timestamp`) >= {sent_ms} END",
 is_before("m.position", &self.truncated_at(), "`timestamp`"),
 is_before(&self.truncated_at(), "m.position", "`timestamp`"))
 });

        if let Some(position) = self.earlier_truncation {
            counts += &format!(" AND NOT {}", is_before("m.position", &quoted_text(position), "`timestamp`"));
        }

        let mut columns = sql::columns(self.sync, self.mapping, "m");
        let mut from = MESSAGES.to_owned();
        if self.has_moves {
            from += &format!(" LEFT JOIN ({}) ON moved = {ORDER}", self.moved_values());
            for at in self.text_columns() {
                columns[at].value =
                    format!("if(m.c{at} <=> '{UNAVAILABLE}' AND moved IS NOT NULL, v{at}, m.c{at})");
            }
        }

        let new_rows = format!(
            "SELECT {}, m.op AS __op__ FROM {from} WHERE m.op <> 't' AND {counts}",
            select_list(&columns)
        );
        if !self.has_new_keys {
            return new_rows;
        }
        format!(
            "{new_rows} UNION ALL SELECT {}, 'd' AS __op__ FROM {MESSAGES} WHERE m.op = 'u' AND {} AND {counts}",
            select_list(&sql::columns(self.sync, self.mapping, "b")),
            has_new_key(&self.keys),
        )
    }

    fn text_columns(&self) -> impl Iterator<Item = usize> {
        (0..self.mapping.len()).filter(|at| self.mapping[*at].data_type == ColumnType::String)
    }

    /// For each event that gives a row a new key: the last texts that the row has had under its earlier keys.
    fn moved_values(&self) -> String {
        let key = |value: &dyn Fn(usize) -> String| {
            format!("to_json(array({}))", listed(&self.keys, |at| format!("string({})", value(*at))))
        };
        let in_table = |at: usize| format!("t.{}", quoted(&self.mapping[at].name));
        let new_key = key(&|at| format!("m.c{at}"));
        let old_key = key(&|at| format!("b.c{at}"));

        let moves = format!(
            "SELECT {ORDER} AS place, {new_key} AS new_key, {old_key} AS old_key FROM {MESSAGES} WHERE {}",
            has_new_key(&self.keys)
        );
        // `since` is the move that has given the row its old key.
        let links = "SELECT a.place, a.old_key, max(p.place) AS since FROM moves a \
                     LEFT JOIN moves p ON p.new_key = a.old_key AND p.place < a.place GROUP BY 1, 2";
        let chains = "SELECT place AS moved, * FROM links UNION ALL \
                      SELECT c.moved, l.* FROM chains c JOIN links l ON l.place = c.since";
        let of_batch = format!(
            "SELECT moved, {ORDER} AS seen, {} FROM chains JOIN {MESSAGES} ON {new_key} = chains.old_key \
             WHERE m.op IN ('c', 'r', 'u') AND {ORDER} < place AND {ORDER} >= coalesce(since, '')",
            listed(self.text_columns(), |at| format!("m.c{at} AS v{at}"))
        );
        // When a batch comes again, the old key may be another row's already.
        let of_table = format!(
            "SELECT c.moved, ' ', {} FROM chains c JOIN {} t ON {} = c.old_key WHERE c.since IS NULL AND NOT {}",
            listed(self.text_columns(), in_table),
            self.table,
            key(&in_table),
            is_before("substring_index(c.place, ' ', 1)", "t.__position__", "t.__timestamp__")
        );
        format!(
            "WITH RECURSIVE moves AS ({moves}), links AS ({links}), chains AS ({chains}) \
             SELECT moved, {} FROM ({of_batch} UNION ALL {of_table}) GROUP BY moved",
            listed(self.text_columns(), |at| format!(
                "max_by(v{at}, if(v{at} <=> '{UNAVAILABLE}', '', seen)) AS v{at}"
            ))
        )
    }

    /// The state of each key after the batch. `changes` are those of [`Self::changes`].
    pub fn last_changes(&self, changes: &str) -> String {
        let keys = self.key_list("");
        // A key is in several partitions when its topic has grown. Within one, offsets count even if a clock goes back.
        let timed = format!(
            "SELECT *, max(__timestamp__) OVER (PARTITION BY {keys}, __partition__ ORDER BY __offset__) AS __sent__ \
             FROM ({changes})"
        );
        let order = "ORDER BY __sent__, __partition__, __offset__";
        let by_key = format!("OVER (PARTITION BY {keys} {order})");
        let numbered = format!(
            "SELECT *, row_number() {by_key} AS __number__, lag(__op__) {by_key} AS __previous__, \
             max(__position__) OVER (PARTITION BY {keys}, substring_index(__position__, '/', 1) {order}) AS __newest__ \
             FROM ({timed})"
        );
        // A tombstone has no position. It counts where its delete was compacted away.
        let is_spare = "__op__ = 'k' AND __previous__ <=> 'd'";
        // A row that takes a deleted one's key does not get its values.
        let continues = "(__previous__ IN ('d', 'k')) IS NOT TRUE";
        let last = listed(self.value_columns(), |Column { name, data_type, .. }| match data_type {
            ColumnType::String => {
                format!(
                    "max_by({name}, if({name} <=> '{UNAVAILABLE}' AND {continues}, 0, __number__)) AS {name}"
                )
            }
            _ => format!("max_by({name}, __number__) AS {name}"),
        });
        format!(
            "SELECT {keys}, {last}, max_by(__op__, __number__) AS __op__ FROM ({numbered}) \
             WHERE NOT {} AND NOT ({is_spare}) GROUP BY {keys}",
            is_before("__position__", "__newest__", "__sent__")
        )
    }

    fn truncated_at(&self) -> String {
        self.truncation
            .and_then(|truncation| truncation.position.as_deref())
            .map_or("string(NULL)".to_owned(), quoted_text)
    }

    /// Counts the new rows for which neither the batch nor the table has a value.
    pub fn incomplete_rows(&self) -> String {
        format!(
            "SELECT count(*) FROM ({}) s LEFT ANTI JOIN {} t ON {} WHERE s.__op__ IN ('c', 'u') AND '{UNAVAILABLE}' IN ({})",
            self.last_changes(&self.changes()),
            self.table,
            self.keys_match(),
            listed(self.text_columns(), |at| format!("s.{}", quoted(&self.mapping[at].name)))
        )
    }

    /// Has a row if a change without a position is of a key that another partition has had, too.
    pub fn unordered_keys(&self) -> String {
        let keys = self.key_list("");
        format!(
            "SELECT 1 FROM (SELECT {keys}, __partition__, __position__ IS NULL AND __op__ IN ('c', 'u', 'd') \
             FROM ({}) UNION ALL SELECT {keys}, __partition__, false FROM {}) a ({keys}, __partition__, \
             __unsure__) GROUP BY {keys} HAVING min(__partition__) < max(__partition__) AND \
             bool_or(__unsure__) LIMIT 1",
            self.changes(),
            self.table
        )
    }

    /// One row for each key. A copy and most small batches have no more, and need no sorting.
    pub fn source(&self) -> String {
        if self.has_unique_keys && !self.has_new_keys {
            self.changes()
        } else {
            self.last_changes(&self.changes())
        }
    }

    /// `source` is a view of [`Self::source`].
    pub fn merge(&self, source: &str) -> String {
        let columns = self.value_columns();
        let value = |Column { name, data_type, .. }: &Column, before: &str| match data_type {
            ColumnType::String => format!("if(s.{name} <=> '{UNAVAILABLE}', {before}, s.{name})"),
            _ => format!("s.{name}"),
        };
        let is_past = |position: &str| is_before(position, "t.__position__", "t.__timestamp__");
        // Tombstones and the rows of a snapshot have no position.
        let is_overtaken = "s.__position__ IS NULL AND s.__partition__ <> t.__partition__ AND s.__timestamp__ < t.__timestamp__";
        let is_new = format!("NOT {} AND ({is_overtaken}) IS NOT TRUE", is_past("s.__position__"));

        let mut clauses = vec![
            format!("MATCHED AND s.__op__ IN ('d', 'k') AND {is_new} THEN DELETE"),
            format!(
                "MATCHED AND {is_new} THEN UPDATE SET {}",
                listed(&columns, |column| format!(
                    "{} = {}",
                    column.name,
                    value(column, &format!("t.{}", column.name))
                ))
            ),
            format!(
                "NOT MATCHED AND s.__op__ NOT IN ('d', 'k') THEN INSERT ({}, {}) VALUES ({}, {})",
                self.key_list(""),
                listed(&columns, |column| column.name.clone()),
                self.key_list("s."),
                listed(&columns, |column| value(column, "NULL"))
            ),
        ];
        if let Some(Truncation { partition, sent_ms, .. }) = self.truncation {
            let is_later = format!(
                "t.__position__ IS NULL AND t.__partition__ <> {partition} AND unix_millis(t.__timestamp__) >= {sent_ms}"
            );
            clauses.push(format!(
                "NOT MATCHED BY SOURCE AND NOT {} AND ({is_later}) IS NOT TRUE THEN DELETE",
                is_past(&self.truncated_at())
            ));
        }

        format!(
            "MERGE INTO {} t USING {source} s ON {} WHEN {}",
            self.table,
            self.keys_match(),
            clauses.join(" WHEN ")
        )
    }
}
