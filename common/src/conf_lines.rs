//! `conf key=value;` before a script's SQL, as hosted Sparks take it.

use crate::settings::Property;

/// The cores of each size, which has 4 GiB for each.
const SIZES: [(&str, u32); 4] = [("small", 1), ("medium", 2), ("large", 4), ("xlarge", 8)];

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConfLines {
    /// As if given with `--conf`.
    pub properties: Vec<Property>,
    /// Settings of a hosted service, which mean nothing here.
    pub ignored: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {message}")]
pub struct InvalidConfLine {
    line: usize,
    message: &'static str,
}

/// Takes them out of the script, whose other lines keep their numbers. So a secret in one is not uploaded with the script.
pub fn take(script: &mut String) -> Result<ConfLines, InvalidConfLine> {
    let (mut lines, mut kept, mut rest) = (ConfLines::default(), String::new(), script.as_str());
    loop {
        let statement = crate::pyspark::after_comments(rest);
        let Some(setting) = statement.split_at_checked(4).and_then(|(word, setting)| {
            (word.eq_ignore_ascii_case("conf") && setting.starts_with(char::is_whitespace)).then_some(setting)
        }) else {
            break;
        };
        kept.push_str(&rest[..rest.len() - statement.len()]);
        let line = kept.matches('\n').count() + 1;
        let invalid = |message| InvalidConfLine { line, message };
        let (key, value, after) = split(setting).ok_or(invalid("expected conf key=value;"))?;
        let property = |key: &str, value: String| Property {
            key: key.to_owned(),
            value,
            origin: format!("line {line}"),
        };
        match key
            .strip_suffix(".resourceSpec")
            .filter(|role| ["spark.driver", "spark.executor"].contains(role))
        {
            Some(role) => {
                let size = SIZES.iter().find(|(name, _)| name.eq_ignore_ascii_case(value));
                let (_, cores) = size.ok_or(invalid("a resourceSpec is small, medium, large or xlarge"))?;
                lines.properties.push(property(&format!("{role}.cores"), cores.to_string()));
                lines.properties.push(property(&format!("{role}.memory"), format!("{}g", cores * 4)));
            }
            None if key.starts_with("spark.adb.") => lines.ignored.push(key.to_owned()),
            None => lines.properties.push(property(key, value.to_owned())),
        }
        kept.extend(setting[..setting.len() - after.len()].matches('\n'));
        rest = after;
    }
    if rest.len() < script.len() {
        *script = kept + rest;
    }
    Ok(lines)
}

/// The key, the value, and what follows the semicolon. A value with a semicolon stands in quotes.
fn split(setting: &str) -> Option<(&str, &str, &str)> {
    let (key, rest) = setting.split_once('=')?;
    let (key, rest) = (key.trim(), rest.trim_start());
    let (value, after) = match rest.chars().next().filter(|c| "'\"".contains(*c)) {
        Some(quote) => {
            let (value, after) = rest[1..].split_once(quote)?;
            (value, after.trim_start().strip_prefix(';')?)
        }
        None => rest.split_once(';').filter(|(value, _)| !value.trim_end().contains('\n'))?,
    };
    (!key.is_empty() && !key.contains(char::is_whitespace)).then_some((key, value.trim_end(), after))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn they_become_settings_and_leave_the_lines_as_they_are() {
        let mut script =
            "-- nightly\nCONF spark.executor.resourceSpec = medium;\nconf a.b='x;y'; conf spark.adb.c=1;\nSELECT 1; conf d=e;".to_owned();
        let lines = take(&mut script).unwrap();
        assert_eq!(script, "-- nightly\n\n \nSELECT 1; conf d=e;");
        let said: Vec<_> =
            lines.properties.iter().map(|said| format!("{}={}", said.key, said.value)).collect();
        assert_eq!(said, ["spark.executor.cores=2", "spark.executor.memory=8g", "a.b=x;y"]);
        assert_eq!(lines.ignored, ["spark.adb.c"]);
    }

    #[test]
    fn mistakes_name_their_line() {
        for script in ["\nconf a=1\nSELECT 1;", "\nconf a;", "\nconf spark.driver.resourceSpec=huge;"] {
            assert_eq!(take(&mut script.to_owned()).unwrap_err().line, 2, "{script}");
        }
        assert_eq!(take(&mut "confé".to_owned()), Ok(ConfLines::default()));
    }
}
