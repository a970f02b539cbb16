//! What can be called by name at some point of a query.

use crate::faults::{Fault, Result, quoted};
use datafusion::common::Column as PlanColumn;
use datafusion::logical_expr::Expr;
use firesteel_spark_functions::{Session, Typed};
use firesteel_spark_tree::{DataType, Expression, Field};
use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Of the dropped columns with one name so many stay: a loop that replaces a column would widen each of its steps.
const DROPPED_PER_NAME: usize = 3;

/// A column as its user knows it, and where the plan has it.
#[derive(Debug, Clone, PartialEq)]
pub struct Column {
    pub name: String,
    pub data_type: DataType,
    pub nullable: bool,
    /// A JSON object.
    pub metadata: Option<String>,
    /// What may stand before the name: `spark_catalog.default.t`, or an alias.
    pub qualifiers: Vec<String>,
    /// DataFusion's name for it. Columns with one id have the same values.
    pub id: String,
    /// Of Kafka's `value`.
    pub message_fields: Option<Arc<dyn crate::MessageFields>>,
}

/// A name that no other column of any plan has, such as `amount#17`. Views bring their plans into later queries.
pub fn new_id(name: &str) -> String {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    let word: String = name.chars().take_while(|c| c.is_ascii_alphanumeric() || *c == '_').take(32).collect();
    format!("{}#{}", word.to_ascii_lowercase(), NEXT.fetch_add(1, Ordering::Relaxed))
}

pub fn by_id(id: &str) -> Expr {
    Expr::Column(PlanColumn::new_unqualified(id))
}

pub fn same_name(one: &str, other: &str, session: &Session) -> bool {
    // A name is often compared with all columns, and most differ at their end.
    let end = |name: &str| name.as_bytes().last().filter(|byte| byte.is_ascii()).map(u8::to_ascii_lowercase);
    match session.case_sensitive {
        _ if end(one).zip(end(other)).is_some_and(|(one, other)| one != other) => false,
        true => one == other,
        false if one.is_ascii() && other.is_ascii() => one.eq_ignore_ascii_case(other),
        false => one.to_lowercase() == other.to_lowercase(),
    }
}

impl Column {
    pub fn new(field: Field) -> Self {
        let Field { name, data_type, nullable, metadata } = field.with_collation_in_type();
        Self {
            id: new_id(&name),
            name,
            data_type,
            nullable,
            metadata,
            qualifiers: Vec::new(),
            message_fields: None,
        }
    }

    pub fn typed(&self) -> Typed {
        Typed { expr: by_id(&self.id), data_type: self.data_type.clone(), nullable: self.nullable }
    }

    pub fn field(&self) -> Field {
        Field {
            metadata: self.metadata.clone(),
            ..Field::new(&self.name, self.data_type.clone(), self.nullable)
        }
    }

    /// Whether its qualifiers end in these.
    pub fn is_of(&self, table: &[String], session: &Session) -> bool {
        let mut pairs = self.qualifiers.iter().rev().zip(table.iter().rev());
        table.len() <= self.qualifiers.len() && pairs.all(|(own, wanted)| same_name(own, wanted, session))
    }

    fn shown(&self) -> String {
        quoted(self.qualifiers.iter().chain([&self.name]))
    }
}

/// The output of a DataFrame somewhere below, where `df.x` looks.
#[derive(Debug, Clone)]
pub struct Frame {
    pub plan_id: i64,
    pub columns: Arc<[Arc<Column>]>,
    /// Keys that a join with `USING` has hidden, in it or since.
    pub hidden: Vec<Arc<Column>>,
    /// Whether it is an input of the node that is being resolved.
    pub is_input: bool,
}

impl Frame {
    /// In Spark, all queries of a temporary view have the very same columns.
    pub fn of_temporary_view(name: &str, columns: &[Arc<Column>]) -> Self {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(name.to_lowercase());
        // No DataFrame has a negative number.
        let plan_id = hash.cast_signed() | i64::MIN;
        Self { plan_id, columns: columns.into(), hidden: Vec::new(), is_input: false }
    }
}

#[derive(Debug, Clone, Default)]
pub struct Scope {
    /// The output, in order.
    pub columns: Vec<Arc<Column>>,
    /// Both sides' keys of joins with `USING`: found by name, but not by a bare `*`.
    pub keys: Vec<Arc<Column>>,
    /// Columns that projections have left out, the latest first. They can still sort and filter.
    pub dropped: Vec<Arc<Column>>,
    /// `_metadata`: the file that a row is from.
    pub file: Option<Arc<Column>>,
    pub frames: Vec<Frame>,
    /// What the last projection or aggregate has computed, for `orderBy(sum("x"))` above it.
    pub computed: Vec<(Expression, Arc<Column>)>,
    /// Around a subquery of `HAVING` or `ORDER BY`: the select list. Such a subquery may read aliases and aggregates.
    pub selected: Option<Vec<crate::expression::Value>>,
    /// What it has read of them, and the id by which it does.
    pub outer_values: Vec<(Expr, String)>,
    /// See [`crate::filtered_nulls`].
    pub filtered: Vec<String>,
}

/// A column, and how many parts of the name have led to it. The others are fields.
pub type Found = Option<(Arc<Column>, usize)>;

impl Scope {
    /// The schema that a client is told.
    pub fn fields(&self) -> Vec<Field> {
        self.columns.iter().map(|column| column.field()).collect()
    }

    pub fn all(&self) -> impl Iterator<Item = &Arc<Column>> {
        self.columns.iter().chain(&self.keys).chain(&self.dropped).chain(&self.file)
    }

    pub fn change(&mut self, mut change: impl FnMut(&mut Column)) {
        let all =
            self.columns.iter_mut().chain(&mut self.keys).chain(&mut self.dropped).chain(&mut self.file);
        all.for_each(|column| change(Arc::make_mut(column)));
    }

    /// Makes these the output; the columns before them count as dropped.
    pub fn show(&mut self, columns: Vec<Arc<Column>>) {
        let before = std::mem::replace(&mut self.columns, columns);
        let shown: HashSet<&str> = self.columns.iter().map(|column| column.id.as_str()).collect();
        let mut names = HashMap::<String, usize>::new();
        let mut has_room = |column: &Arc<Column>| {
            let count = names.entry(column.shown()).or_default();
            *count += 1;
            *count <= DROPPED_PER_NAME
        };
        let earlier = std::mem::take(&mut self.dropped);
        let gone = before.into_iter().chain(earlier).filter(|column| !shown.contains(column.id.as_str()));
        self.dropped = gone.filter(|column| has_room(column)).collect();
        self.computed.clear();
    }

    /// Forgets all but the output.
    pub fn close(&mut self) {
        (self.keys, self.dropped, self.file) = (Vec::new(), Vec::new(), None);
    }

    pub fn find(&self, parts: &[String], with_dropped: bool, session: &Session) -> Result<Found> {
        if let Some(found) = find_in(&self.columns, parts, session)? {
            return Ok(Some(found));
        }
        let dropped = self.dropped.iter().filter(|_| with_dropped);
        let mut hidden = self.file.iter().chain(dropped);
        let hidden = hidden.find_map(|column| find_in(std::slice::from_ref(column), parts, session).ok()?);
        match hidden {
            // A key needs its table's name.
            None => Ok(find_in(&self.keys, parts, session).ok().flatten().filter(|(_, used)| *used > 1)),
            found => Ok(found),
        }
    }

    pub fn has_frame(&self, plan_id: i64) -> bool {
        self.frames.iter().any(|frame| frame.plan_id == plan_id)
    }

    /// The same column as it is here: an outer join may have made it nullable since.
    pub fn current(&self, column: &Column, with_dropped: bool) -> Option<Arc<Column>> {
        let dropped = self.dropped.iter().filter(|_| with_dropped);
        self.columns.iter().chain(&self.keys).chain(dropped).find(|own| own.id == column.id).cloned()
    }

    /// `df.x`: the column of that DataFrame, if it has come as far as here.
    pub fn find_of_frame(
        &self,
        plan_id: i64,
        parts: &[String],
        with_dropped: bool,
        session: &Session,
    ) -> Result<Found> {
        let mut found = Vec::new();
        for frame in self.frames.iter().filter(|frame| frame.plan_id == plan_id) {
            let hidden = || find_in(&frame.hidden, parts, session).ok()?.filter(|(_, used)| *used > 1);
            let Some((column, used)) = find_in(&frame.columns, parts, session)?.or_else(hidden) else {
                continue;
            };
            if let Some(column) = self.current(&column, with_dropped) {
                let is_it = |other: &Arc<Column>| other.id == column.id;
                let is_shown = self.columns.iter().any(is_it) && !frame.hidden.iter().any(is_it);
                found.push(((!is_shown, !frame.is_input), column, used));
            }
        }
        found.sort_by_key(|(rank, ..)| *rank);
        match found.as_slice() {
            [(first, one, _), (second, other, _), ..] if first == second && one.id != other.id => {
                let name = format!("\"{}\"", parts.join("."));
                let message = format!(
                    "the column {name} is in both sides of a join of a DataFrame with itself; give them names, as in \
                     df.alias(\"a\").join(df.alias(\"b\"), col(\"a.id\") > col(\"b.id\"))"
                );
                Err(Fault::new("AMBIGUOUS_COLUMN_REFERENCE", "42702", message).with("name", name))
            }
            _ => Ok(found.into_iter().next().map(|(_, column, used)| (column, used))),
        }
    }

    /// For a `df.x` that has not come as far as here: whether another column has its name now.
    pub fn has_replaced(&self, plan_id: i64, parts: &[String], session: &Session) -> bool {
        let has_it = |columns| matches!(find_in(columns, parts, session), Ok(Some(_)));
        has_it(&self.columns)
            && self.frames.iter().any(|frame| frame.plan_id == plan_id && has_it(&frame.columns))
    }

    /// Names the five columns that are nearest.
    pub fn unresolved(&self, parts: &[String]) -> Fault {
        let name = quoted(parts);
        let shown = |column: &Arc<Column>| match parts.len() {
            1 => quoted([&column.name]),
            _ => quoted(column.qualifiers.last().into_iter().chain([&column.name])),
        };
        let mut names: Vec<String> = self.columns.iter().map(shown).collect();
        names.sort_by_cached_key(|other| firesteel_common::edit_distance(other, &name));
        names.truncate(5);
        let fault = match names.join(", ") {
            none if none.is_empty() => Fault::new(
                "UNRESOLVED_COLUMN.WITHOUT_SUGGESTION",
                "42703",
                format!("the column {name} cannot be resolved"),
            ),
            nearest => {
                let message =
                    format!("the column {name} cannot be resolved. Did you mean one of [{nearest}]?");
                Fault::new("UNRESOLVED_COLUMN.WITH_SUGGESTION", "42703", message).with("proposal", nearest)
            }
        };
        fault.with("objectName", name)
    }
}

/// `a.b` is the column `b` of `a`, or else the field `b` of the column `a`.
pub fn find_in(columns: &[Arc<Column>], parts: &[String], session: &Session) -> Result<Found> {
    for at in (0..parts.len().min(4)).rev() {
        let fits = |column: &&Arc<Column>| {
            same_name(&column.name, &parts[at], session) && column.is_of(&parts[..at], session)
        };
        let found: Vec<_> = columns.iter().filter(fits).collect();
        let Some(first) = found.first() else { continue };
        if found.iter().all(|other| other.id == first.id) {
            return Ok(Some((Arc::clone(first), at + 1)));
        }
        let mut names: Vec<String> = found.iter().map(|column| column.shown()).collect();
        names.sort();
        let (name, names) = (quoted(parts), format!("[{}]", names.join(", ")));
        let message = format!("{name} could be any of {names}; name its table or DataFrame, too");
        return Err(Fault::new("AMBIGUOUS_REFERENCE", "42704", message)
            .with("name", name)
            .with("referenceNames", names));
    }
    Ok(None)
}
