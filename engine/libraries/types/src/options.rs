//! The options of a source or a table. Spark compares their names whatever their case, so ours are in lower case.

pub type Options = std::collections::BTreeMap<String, String>;

/// Lists the names as they were written, a line for each, where a JDBC driver gets them. No user's option has a blank in its name.
pub const SPELLINGS: &str = "spelled as";
/// Chooses the jar's driver for a database whose protocol the engine speaks itself.
pub const USE_DRIVER: &str = "usedriver";
const SCHEMES_WITHOUT_DRIVER: [&str; 5] = ["postgresql", "postgres", "mysql", "mariadb", "sqlite"];

pub fn from_pairs(pairs: impl IntoIterator<Item = (String, String)>) -> Options {
    let mut spelled = Vec::new();
    let mut options = Options::new();
    for (name, value) in pairs {
        options.insert(name.to_lowercase(), value);
        spelled.extend(name.contains(char::is_uppercase).then_some(name));
    }
    if !spelled.is_empty() && needs_jdbc_driver(&options) {
        options.insert(SPELLINGS.to_owned(), spelled.join("\n"));
    }
    options
}

pub fn needs_jdbc_driver(options: &Options) -> bool {
    let scheme = options.get("url").and_then(|url| url.trim().strip_prefix("jdbc:")?.split(':').next());
    let is_asked_for = options.get(USE_DRIVER).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"));
    scheme.is_some_and(|scheme| {
        is_asked_for || !SCHEMES_WITHOUT_DRIVER.contains(&scheme.to_lowercase().as_str())
    })
}
