//! `Config`: seven things to do with settings.

use crate::protocol::KeyValue;
use crate::protocol::config_request::operation::OpType;
use firesteel_spark_session::settings::Settings;
use firesteel_spark_tree::Condition;

/// Pairs, and warnings.
type Answer = (Vec<KeyValue>, Vec<String>);

pub fn answer(settings: &mut Settings, operation: OpType) -> Result<Answer, Condition> {
    let pair = |key: String, value: Option<String>| KeyValue { key, value };
    let mut warnings = Vec::new();
    let pairs = match operation {
        OpType::Set(set) => {
            let is_silent = set.silent();
            for KeyValue { key, value } in set.pairs {
                match settings.set(&key, value.as_deref().unwrap_or_default()) {
                    // A builder's options on a session that is there: what cannot change is told, and goes on as it was.
                    Err(condition) if is_silent => warnings.push(condition.message),
                    done => done?,
                }
            }
            warnings.extend(settings.take_warnings());
            Vec::new()
        }
        OpType::Get(get) => {
            let value = |key: String| settings.get(&key).map(|value| pair(key, value.map(str::to_owned)));
            get.keys.into_iter().map(value).collect::<Result<_, _>>()?
        }
        OpType::GetWithDefault(get) => {
            let value = |KeyValue { key, value }| {
                let value = settings.all().get(&key).cloned().or(value);
                pair(key, value)
            };
            get.pairs.into_iter().map(value).collect()
        }
        OpType::GetOption(get) => {
            let value = |key: String| {
                let value = settings.find(&key).map(str::to_owned);
                pair(key, value)
            };
            get.keys.into_iter().map(value).collect()
        }
        OpType::GetAll(get) => {
            let prefix = get.prefix();
            let all = settings.all().iter();
            all.filter_map(|(key, value)| {
                Some(pair(key.strip_prefix(prefix)?.to_owned(), Some(value.clone())))
            })
            .collect()
        }
        OpType::Unset(unset) => {
            for key in &unset.keys {
                settings.unset(key)?;
            }
            Vec::new()
        }
        OpType::IsModifiable(ask) => {
            let value = |key: String| {
                let value = settings.is_modifiable(&key).to_string();
                pair(key, Some(value))
            };
            ask.keys.into_iter().map(value).collect()
        }
    };
    Ok((pairs, warnings))
}
