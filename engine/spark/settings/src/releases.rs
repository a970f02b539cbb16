//! The defaults of older releases of Spark, where they differ from those in `data/settings.tsv`.

type Release = (u32, u32);

const OLDEST: Release = (3, 5);

/// The last release with this default, the key, and the value.
const DEFAULTS: [(Release, &str, &str); 17] = [
    ((3, 5), "spark.sql.ansi.enabled", "false"),
    ((3, 5), "spark.sql.legacy.bangEqualsNot", "true"),
    ((3, 5), "spark.sql.legacy.codingErrorAction", "true"),
    ((3, 5), "spark.sql.legacy.consecutiveStringLiterals.enabled", "true"),
    ((3, 5), "spark.sql.legacy.createHiveTableByDefault", "true"),
    ((3, 5), "spark.sql.legacy.ctePrecedencePolicy", "EXCEPTION"),
    ((3, 5), "spark.sql.legacy.decimal.retainFractionDigitsOnTruncate", "true"),
    ((3, 5), "spark.sql.legacy.nullInEmptyListBehavior", "true"),
    ((3, 5), "spark.sql.legacy.timeParserPolicy", "EXCEPTION"),
    ((3, 5), "spark.sql.legacy.truncateForEmptyRegexSplit", "true"),
    ((3, 5), "spark.sql.legacy.viewSchemaCompensation", "false"),
    ((3, 5), "spark.sql.orc.compression.codec", "snappy"),
    ((4, 0), "spark.sql.execution.pandas.convertToArrowArraySafely", "false"),
    ((4, 0), "spark.sql.legacy.useLegacyXMLParser", "true"),
    ((4, 1), "spark.sql.execution.arrow.enabled", "false"),
    ((4, 1), "spark.sql.execution.pythonUDF.arrow.enabled", "false"),
    ((4, 1), "spark.sql.execution.pythonUDTF.arrow.enabled", "false"),
];

/// The keys and values for a version such as `3.5` or `4.0.1`. `None` if it is none, or too old.
pub fn release_defaults(version: &str) -> Option<Vec<(&'static str, &'static str)>> {
    let mut numbers = version.trim().split('.').map(|number| number.parse().ok());
    let release: Release = (numbers.next()??, numbers.next()??);

    let defaults = DEFAULTS.into_iter().filter(|(last, ..)| release <= *last);
    (release >= OLDEST).then(|| defaults.map(|(_, key, value)| (key, value)).collect())
}
