//! What Spark makes of a broken JSON record: it leaves out a field with an error, and reads on behind it.

use super::bytes::lossy;
use super::json_tokens::{Token, Tokens};
use super::json_values::JsonRules;
use super::tape::Tape;
use super::variant::is_variant;
use arrow::datatypes::{DataType, Fields};

/// Says whether a plain value, as it is written, fits a type.
pub type Fits<'a> = dyn Fn(&str, &DataType) -> bool + 'a;

/// Sound JSON with the values that Spark reads of the record, if it reads any.
pub fn recovered(record: &[u8], root: &DataType, rules: &JsonRules, fits: &Fits<'_>) -> Option<String> {
    let mut walk = Walk { tokens: Tokens::new(record, rules.grammar, rules.is_of_bytes), rules, fits };
    match (walk.tokens.advance()??, root) {
        (Token::Name | Token::Text | Token::Null | Token::Plain, _) => None,
        // In a file, an array has several rows. For `from_json`, one object stands for an array of one.
        (Token::StartArray, DataType::Struct(_)) if !is_variant(root) => walk.array(root),
        (Token::StartObject, DataType::List(item)) => walk.value(item.data_type()),
        _ => walk.value(root),
    }
}

/// Each method gives `None` where Spark's conversion fails.
struct Walk<'a> {
    tokens: Tokens<'a>,
    rules: &'a JsonRules,
    fits: &'a Fits<'a>,
}

impl Walk<'_> {
    fn value(&mut self, data_type: &DataType) -> Option<String> {
        if self.tokens.current == Some(Token::Name) {
            self.tokens.advance()?;
        }

        let takes_anything = *data_type == DataType::Utf8 || is_variant(data_type);
        match (self.tokens.current, data_type) {
            (None | Some(Token::Null), _) => Some("null".to_owned()),
            (Some(Token::EndObject | Token::EndArray), _) => None,
            _ if takes_anything => Some(lossy(self.tokens.whole_value()?).into_owned()),
            (Some(Token::StartObject), DataType::Struct(fields)) => self.object(fields),
            (Some(Token::StartObject), DataType::Map(entry, _)) => match entry.data_type() {
                DataType::Struct(parts) => self.map(parts.last()?.data_type()),
                _ => None,
            },
            (Some(Token::StartArray), DataType::List(item)) => self.array(item.data_type()),
            (Some(Token::StartObject | Token::StartArray), _) => None,
            _ => Some(lossy(self.tokens.whole_value()?).into_owned())
                .filter(|text| (self.fits)(text, data_type)),
        }
    }

    /// Whether there is a further token before this one. An error here fails the whole object or array.
    fn goes_on(&mut self, end: Token) -> Option<bool> {
        Some(self.tokens.advance()?.is_some_and(|token| token != end))
    }

    /// The current member's name as it is written, and as it is meant.
    fn name(&self) -> Option<(String, String)> {
        let written = lossy(self.tokens.name()?).into_owned();
        let mut tape = Tape::default();
        let is_quoted = written.starts_with(['"', '\'']);
        let meant = match is_quoted.then(|| tape.read(written.as_bytes(), 0, self.rules.grammar)).flatten() {
            Some(_) => tape.str(&written, 0).into_owned(),
            None => written.clone(),
        };
        Some((written, meant))
    }

    fn object(&mut self, fields: &Fields) -> Option<String> {
        let mut members = Vec::new();
        while self.goes_on(Token::EndObject)? {
            let member = self.name().and_then(|(written, meant)| {
                Some(format!("{written}:{}", self.value(fields.find(&meant)?.1.data_type())?))
            });
            match member {
                Some(member) => members.push(member),
                None => self.tokens.skip_children()?,
            }
        }
        Some(format!("{{{}}}", members.join(",")))
    }

    /// A map is read to its end, and then fails if one of its values has.
    fn map(&mut self, data_type: &DataType) -> Option<String> {
        let mut entries = Vec::new();
        while self.goes_on(Token::EndObject)? {
            let (name, value) = (self.name(), self.value(data_type));
            if value.is_none() {
                self.tokens.skip_children()?;
            }
            entries.push(name.zip(value).map(|((written, _), value)| format!("{written}:{value}")));
        }
        Some(format!("{{{}}}", entries.into_iter().collect::<Option<Vec<_>>>()?.join(",")))
    }

    fn array(&mut self, data_type: &DataType) -> Option<String> {
        let mut elements = Vec::new();
        while self.goes_on(Token::EndArray)? {
            elements.push(self.value(data_type)?);
        }
        Some(format!("[{}]", elements.join(",")))
    }
}
