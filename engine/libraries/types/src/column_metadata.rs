//! What Spark keeps in the metadata of a column: defaults, and the lengths of `CHAR` and `VARCHAR`.

use crate::{DataType, Field};
use serde_json::{Map, Value};

/// What `INSERT` gives a column that it leaves out.
const CURRENT_DEFAULT: &str = "CURRENT_DEFAULT";
const DECLARED_TYPE: &str = "__CHAR_VARCHAR_TYPE_STRING";

impl Field {
    pub(crate) fn entries(&self) -> Map<String, Value> {
        self.metadata.as_deref().and_then(|metadata| serde_json::from_str(metadata).ok()).unwrap_or_default()
    }

    fn entry(&self, key: &str) -> Option<String> {
        self.metadata.as_ref().filter(|metadata| metadata.contains(key))?;
        self.entries().get(key)?.as_str().map(str::to_owned)
    }

    pub(crate) fn with_entry(self, key: &str, value: Option<&str>) -> Self {
        let mut entries = self.entries();
        entries.remove(key);
        entries.extend(value.map(|value| (key.to_owned(), value.into())));
        Self { metadata: (!entries.is_empty()).then(|| Value::Object(entries).to_string()), ..self }
    }

    /// The text behind `DEFAULT`.
    pub fn default_sql(&self) -> Option<String> {
        self.entry(CURRENT_DEFAULT)
    }

    #[must_use]
    pub fn with_default(self, sql: Option<&str>) -> Self {
        self.with_entry(CURRENT_DEFAULT, sql)
    }

    /// A table's column as queries see it: `CHAR(3)` is `STRING`, and only the metadata has the length.
    #[must_use]
    pub fn with_lengths_in_metadata(self) -> Self {
        if !self.data_type.has_lengths() {
            return self;
        }
        let declared = self.data_type.simple_string();
        Self { data_type: self.data_type.clone().without_lengths(), ..self }
            .with_entry(DECLARED_TYPE, Some(&declared))
    }

    /// The inverse of [`Self::with_lengths_in_metadata`].
    #[must_use]
    pub fn with_lengths_in_type(self) -> Self {
        let Some(declared) = self.entry(DECLARED_TYPE) else { return self };
        let fits = |declared: &DataType| {
            declared.clone().without_lengths().simple_string() == self.data_type.simple_string()
        };
        let data_type = DataType::from_ddl(&declared).ok().filter(fits).unwrap_or(self.data_type.clone());
        Self { data_type, ..self }.with_entry(DECLARED_TYPE, None)
    }
}

impl DataType {
    /// Whether this type or one inside it is such.
    pub fn contains(&self, is_it: &impl Fn(&Self) -> bool) -> bool {
        is_it(self)
            || match self {
                Self::Array { element, .. } => element.contains(is_it),
                Self::Map { key, value, .. } => key.contains(is_it) || value.contains(is_it),
                Self::Struct(fields) => fields.iter().any(|field| field.data_type.contains(is_it)),
                _ => false,
            }
    }

    pub fn has_lengths(&self) -> bool {
        self.contains(&|part| matches!(part, Self::Char(_) | Self::VarChar(_)))
    }

    /// `spark.sql.charAsVarchar`
    #[must_use]
    pub fn with_char_as_varchar(self) -> Self {
        self.replaced(&|part| if let Self::Char(length) = part { Self::VarChar(length) } else { part })
    }
}
