//! The types of the fields in a topic's JSON, for names that are none of the source's columns.

use firesteel_kafka::KafkaReadOptions;
use firesteel_spark_plans::MessageFields;
use firesteel_spark_tree::{Condition, DataType, Field};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

const SAMPLE_MESSAGES: u64 = 1000;

#[derive(Debug)]
pub struct SampledFields {
    options: Arc<KafkaReadOptions>,
    /// What `.schema(…)` has said.
    declared: Option<Vec<Field>>,
    /// `None` inside: the topic had no messages.
    sampled: OnceLock<Option<Vec<Field>>>,
    /// The types that queries have got without a `.schema(…)`.
    inferred: Mutex<BTreeMap<String, DataType>>,
}

impl SampledFields {
    pub fn new(options: Arc<KafkaReadOptions>, schema: Option<&DataType>) -> Self {
        let declared = if let Some(DataType::Struct(fields)) = schema { Some(fields.clone()) } else { None };
        Self { options, declared, sampled: OnceLock::new(), inferred: Mutex::default() }
    }

    pub fn inferred(&self) -> MutexGuard<'_, BTreeMap<String, DataType>> {
        self.inferred.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn sampled(&self) -> Result<Option<&[Field]>, Condition> {
        if let Some(fields) = self.sampled.get() {
            return Ok(fields.as_deref());
        }
        let values = self.options.sample(SAMPLE_MESSAGES)?;
        let texts = values.iter().filter_map(|value| str::from_utf8(value).ok());
        let fields = (!values.is_empty()).then(|| firesteel_spark_functions::json_fields(texts));
        Ok(self.sampled.get_or_init(|| fields).as_deref())
    }
}

impl MessageFields for SampledFields {
    fn find(
        &self,
        name: &str,
        is_it: &dyn Fn(&str) -> bool,
        notify: &dyn Fn(String),
    ) -> Result<Option<Field>, Condition> {
        let among = |fields: &[Field]| {
            let exact = fields.iter().find(|field| field.name == name);
            exact.or_else(|| fields.iter().find(|field| is_it(&field.name))).cloned()
        };
        if let Some(declared) = &self.declared {
            return Ok(among(declared));
        }
        let (field, why) = match self.sampled()? {
            Some(fields) => match among(fields) {
                // Any value can be read as text.
                text @ Some(Field { data_type: DataType::String, .. }) => {
                    (text, "as the newest messages have it")
                }
                other => (other, "as the newest messages have it; a value of another type is an error"),
            },
            None => (Some(Field::new(name, DataType::String, true)), "since there are no messages yet"),
        };
        if let Some(field) = &field
            && self.inferred().insert(field.name.clone(), field.data_type.clone()).is_none()
        {
            let (name, data_type) = (&field.name, field.data_type.sql());
            notify(format!(
                "Kafka has no column {name}, so it is read from the JSON in value, as {data_type} {why}. .schema(…) sets the type. \
                 Spark needs from_json(col(\"value\").cast(\"string\"), …)"
            ));
        }
        Ok(field)
    }

    fn are_inferred(&self) -> bool {
        self.declared.is_none()
    }
}
