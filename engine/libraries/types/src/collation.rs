//! Collations other than `UTF8_BINARY`.
//!
//! A value of a query has its collation in its type. A field of a schema has it in its metadata, as in Spark's JSON, so that formats and
//! catalogs see plain strings.

use crate::{Condition, DataType, Field};
use serde_json::{Value, json};

/// The key in a field's metadata.
const COLLATIONS: &str = "__COLLATIONS";
const BINARY: &str = "UTF8_BINARY";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Collation {
    BinaryRtrim,
    Lcase,
    LcaseRtrim,
}

impl Collation {
    pub const ALL: [Self; 3] = [Self::BinaryRtrim, Self::Lcase, Self::LcaseRtrim];

    pub fn name(self) -> &'static str {
        match self {
            Self::BinaryRtrim => "UTF8_BINARY_RTRIM",
            Self::Lcase => "UTF8_LCASE",
            Self::LcaseRtrim => "UTF8_LCASE_RTRIM",
        }
    }

    pub fn ignores_case(self) -> bool {
        self != Self::BinaryRtrim
    }

    pub fn ignores_trailing_spaces(self) -> bool {
        self != Self::Lcase
    }

    /// Keys compare by their bytes as their texts do under this collation.
    pub fn key(self, text: &str) -> String {
        let text = if self.ignores_trailing_spaces() { text.trim_end_matches(' ') } else { text };
        if !self.ignores_case() {
            return text.to_owned();
        }
        // Letter by letter, so that a sigma is the same at the end of a word.
        text.chars()
            .flat_map(char::to_lowercase)
            .map(|letter| if letter == 'ς' { 'σ' } else { letter })
            .collect()
    }
}

impl DataType {
    /// `STRING COLLATE name`
    pub fn string_with_collation(name: &str) -> Result<Self, Condition> {
        let name = name.to_uppercase();
        let name = name.strip_prefix("SYSTEM.BUILTIN.").unwrap_or(&name);
        match Collation::ALL.into_iter().find(|collation| collation.name() == name) {
            Some(collation) => Ok(Self::Collated(collation)),
            None if name == BINARY => Ok(Self::String),
            None => Err(Condition::unsupported(format!("the collation {name}"))
                .instead("UTF8_BINARY or UTF8_LCASE, each also with _RTRIM")),
        }
    }

    pub fn collation(&self) -> Option<Collation> {
        if let Self::Collated(collation) = self { Some(*collation) } else { None }
    }

    /// Of a string.
    pub fn collation_name(&self) -> &'static str {
        self.collation().map_or(BINARY, Collation::name)
    }

    #[must_use]
    pub fn without_collation(self) -> Self {
        if self.collation().is_some() { Self::String } else { self }
    }

    /// For a type that is to stand inside an array, a map or a struct.
    pub fn check_nestable(self) -> Result<Self, Condition> {
        let has_collated_field =
            |part: &Self| matches!(part, Self::Struct(fields) if fields.iter().any(Field::has_collation));
        if self.collation().is_some() || self.contains(&has_collated_field) {
            return Err(Condition::unsupported("a collation inside an array, a map or a struct")
                .instead("COLLATE on the value that is taken from there"));
        }
        Ok(self)
    }
}

impl Field {
    /// A field that has been renamed still has it under its old name.
    fn collation_in_metadata(&self) -> Option<Collation> {
        self.metadata
            .as_ref()
            .filter(|metadata| self.data_type == DataType::String && metadata.contains(COLLATIONS))?;
        let entries = self.entries();
        let (_, name) = entries.get(COLLATIONS)?.as_object()?.values().next()?.as_str()?.split_once('.')?;
        DataType::string_with_collation(name).ok()?.collation()
    }

    /// Fails for a collation in the metadata of this field, or of one inside it, that queries would not follow.
    pub fn check_collations(&self) -> Result<(), Condition> {
        let names = |field: &Self| {
            let has_any = field.metadata.as_ref().is_some_and(|metadata| metadata.contains(COLLATIONS));
            let all = has_any.then(|| field.entries().remove(COLLATIONS)).flatten();
            let all = all
                .iter()
                .filter_map(Value::as_object)
                .flat_map(|all| all.values())
                .filter_map(Value::as_str);
            let names = all.map(|name| name.rsplit('.').next().unwrap_or(name).to_owned());
            Vec::from_iter(names.filter(|name| name != BINARY))
        };
        let has_collated_field = |part: &DataType| matches!(part, DataType::Struct(fields) if fields.iter().any(|own| !names(own).is_empty()));

        let what = match names(self).first() {
            Some(name) if self.collation_in_metadata().is_none() && self.data_type == DataType::String => {
                format!("the collation {name}")
            }
            Some(_) if self.data_type == DataType::String => return Ok(()),
            None if !self.data_type.contains(&has_collated_field) => return Ok(()),
            _ => "a collation inside an array, a map or a struct".to_owned(),
        };
        let message = format!(
            "the column {} has {what}, which is not supported; to compare it by its bytes, read it with a schema \
             that has no collation",
            self.name
        );
        Err(Condition { message, ..Condition::unsupported(what) })
    }

    pub fn has_collation(&self) -> bool {
        self.data_type.collation().or_else(|| self.collation_in_metadata()).is_some()
    }

    #[must_use]
    pub fn with_collation_in_metadata(self) -> Self {
        let Some(collation) = self.data_type.collation() else { return self };
        let mut entries = self.entries();
        entries.insert(COLLATIONS.to_owned(), json!({ &self.name: format!("spark.{}", collation.name()) }));
        Self { data_type: DataType::String, metadata: Some(Value::Object(entries).to_string()), ..self }
    }

    #[must_use]
    pub fn with_collation_in_type(self) -> Self {
        let Some(collation) = self.collation_in_metadata() else { return self };
        Self { data_type: DataType::Collated(collation), ..self }.with_entry(COLLATIONS, None)
    }
}
