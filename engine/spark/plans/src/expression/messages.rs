//! A name that no column has is looked up in the JSON of Kafka's column `value`. In Spark it is an error.

use super::{Value, int, text};
use crate::Rows;
use crate::faults::Result;
use crate::resolve::Resolver;
use crate::scope::{Scope, same_name};
use firesteel_spark_functions::{self as functions, Session, Typed};
use firesteel_spark_tree::{Condition, DataType, Field};
use std::fmt::Debug;
use std::sync::Arc;

/// An error shows so much of a value.
const QUOTED_CHARACTERS: i32 = 100;

/// The fields that the JSON objects in a column have. Its calls may block.
pub trait MessageFields: Debug + Send + Sync {
    /// The field of this name, or else one whose name `is_it`. It is the same each time.
    fn find(
        &self,
        name: &str,
        is_it: &dyn Fn(&str) -> bool,
        notify: &dyn Fn(String),
    ) -> std::result::Result<Option<Field>, Condition>;

    /// Whether the types come from a sample, and not from the user.
    fn are_inferred(&self) -> bool;
}

impl PartialEq for dyn MessageFields {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::addr_eq(self, other)
    }
}

impl Rows {
    /// Says what its column `value` holds.
    pub fn with_message_fields(mut self, fields: Arc<dyn MessageFields>) -> Self {
        if let Some(column) = self.scope.columns.iter_mut().find(|column| column.name == "value") {
            Arc::make_mut(column).message_fields = Some(fields);
        }
        self
    }
}

impl Resolver<'_> {
    /// With the number of parts that have led to it. Of two topics' columns, a name needs its table's.
    pub(super) fn message_field(&self, parts: &[String], scope: &Scope) -> Result<Option<(Value, usize)>> {
        for (at, name) in parts.iter().enumerate().take(2).rev() {
            let columns = scope.columns.iter().filter(|column| column.is_of(&parts[..at], self.session));
            let mut columns = columns.filter_map(|column| Some((column, column.message_fields.as_ref()?)));
            let (Some((column, fields)), None) = (columns.next(), columns.next()) else { continue };
            let is_it = |own: &str| same_name(own, name, self.session);
            let Some(field) = fields.find(name, &is_it, &|notice| self.catalog.notify(notice))? else {
                continue;
            };
            let json = self.cast(column.typed(), &DataType::String)?;
            let path = path_within(&field, &parts[at + 1..], self.session);
            let mut value = self.parsed(&json, &field, &path)?;
            if fields.are_inferred() && value.data_type != DataType::String {
                value = self.or_refused(value, &json, &field, &path)?;
            }
            let used = at + 1 + path.len();
            return Ok(Some((Value::named(value, &parts[used - 1]), used)));
        }
        Ok(None)
    }

    /// `path` has the indexes of fields within `field`.
    fn parsed(&self, json: &Typed, field: &Field, path: &[usize]) -> Result<Typed> {
        let schema = text(&DataType::Struct(vec![field.clone()]).json());
        let object = self.call("from_json", [json.clone(), schema])?;
        Ok([0].iter().chain(path).try_fold(object, |value, at| functions::field(value, *at, self.session))?)
    }

    /// The value, or an error where the message has one that does not fit the inferred type.
    fn or_refused(&self, value: Typed, json: &Typed, field: &Field, path: &[usize]) -> Result<Typed> {
        let mut as_text = field.clone();
        let mut names = vec![field.name.clone()];
        let mut leaf = &mut as_text.data_type;
        for at in path {
            let DataType::Struct(fields) = leaf else { return Ok(value) };
            names.push(fields[*at].name.clone());
            leaf = &mut fields[*at].data_type;
        }
        *leaf = DataType::String;

        let found = self.parsed(json, &as_text, path)?;
        let message = format!(
            "the type of {} was inferred as {} from the newest messages. Set one with .schema(…), with which a value of \
             another type is NULL; a message has ",
            names.join("."),
            value.data_type.sql()
        );
        let beginning = self.call("left", [found.clone(), int(QUOTED_CHARACTERS)])?;
        let error = self.call("raise_error", [self.call("concat", [text(&message), beginning])?])?;
        let refused = self.call("when", [self.call("isnotnull", [found])?, error])?;
        self.call("coalesce", [value, refused])
    }
}

/// The indexes of the fields that the first names lead to, as far as these are structs.
fn path_within(field: &Field, names: &[String], session: &Session) -> Vec<usize> {
    let mut path = Vec::new();
    let mut data_type = &field.data_type;
    for name in names {
        let DataType::Struct(fields) = data_type else { break };
        let mut found = fields.iter().enumerate().filter(|(_, own)| same_name(&own.name, name, session));
        let (Some((at, inner)), None) = (found.next(), found.next()) else { break };
        path.push(at);
        data_type = &inner.data_type;
    }
    path
}
