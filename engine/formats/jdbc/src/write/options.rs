//! The options of a write.

use crate::error::{Result, invalid};
use crate::options::Properties;
use crate::read::fields;
use firesteel_types::Field;

/// The option that marks an overwrite without rows as a `DELETE`. No user's option has a blank in its name.
pub const DELETE_ALL: &str = "delete all";

/// What becomes of a row whose key the table has already.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnConflict {
    Fail,
    Ignore,
    /// Columns that the rows lack get their defaults.
    Replace,
    /// Columns that the rows lack stay.
    Update,
}

#[derive(Debug, Clone)]
pub struct WriteOptions {
    pub keys: Vec<String>,
    pub on_conflict: OnConflict,
    pub update_where: Option<String>,
    pub update_columns: Vec<String>,
    pub increment: Vec<String>,
    pub sequence_by: Vec<String>,
    pub truncate: bool,
    pub cascade_truncate: bool,
    /// A `DELETE` of all rows, which fires triggers and follows policies as any other does.
    pub is_delete: bool,
    pub create_options: String,
    pub column_types: Vec<Field>,
    pub comment: Option<String>,
    pub write_id: Option<String>,
    pub resume: bool,
    pub is_atomic: bool,
}

impl WriteOptions {
    pub fn parse(properties: &mut Properties) -> Result<Self> {
        let (update_where, update_columns) =
            (properties.take("updateWhere"), properties.names("updateColumns"));
        let increment = properties.names("increment");
        let updates = update_where.is_some() || !update_columns.is_empty() || !increment.is_empty();
        let on_conflict =
            match properties.take("onConflict").map(|value| value.trim().to_lowercase()).as_deref() {
                None if updates => OnConflict::Update,
                None | Some("fail" | "error") => OnConflict::Fail,
                Some("ignore") => OnConflict::Ignore,
                Some("replace") => OnConflict::Replace,
                Some("update") => OnConflict::Update,
                Some(other) => {
                    return Err(invalid(format!(
                        "onConflict is {other:?}; use fail, ignore, replace or update"
                    )));
                }
            };
        if (updates && matches!(on_conflict, OnConflict::Fail | OnConflict::Ignore))
            || (!update_columns.is_empty() && on_conflict == OnConflict::Replace)
        {
            return Err(invalid("updateWhere, updateColumns and increment need onConflict=update"));
        }
        let write_id = match ["writeId", "txnAppId", "txnVersion"].map(|name| properties.take(name)) {
            [id, None, None] => id,
            [None, Some(application), Some(version)] => Some(format!("{application}/{version}")),
            _ => return Err(invalid("give either writeId, or both txnAppId and txnVersion")),
        };
        let truncate = properties.flag("truncate")?.unwrap_or(false);
        Ok(Self {
            keys: properties.names("keys"),
            sequence_by: properties.names("sequenceBy"),
            truncate,
            is_delete: properties.take(DELETE_ALL).is_some(),
            cascade_truncate: properties.flag("cascadeTruncate")?.unwrap_or(false) && truncate,
            create_options: properties.take("createTableOptions").unwrap_or_default(),
            column_types: fields(properties, "createTableColumnTypes")?,
            comment: properties.take("tableComment"),
            resume: properties.flag("resume")?.unwrap_or(false),
            is_atomic: properties.flag("atomic")?.unwrap_or(true),
            on_conflict,
            update_where,
            update_columns,
            increment,
            write_id,
        })
    }

    /// Whether a key may be in the rows more than once.
    pub fn merges_duplicates(&self) -> bool {
        self.on_conflict != OnConflict::Fail || !self.sequence_by.is_empty()
    }
}
