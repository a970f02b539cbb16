//! `spark-submit`, `spark-sql`, `pyspark` and `spark-shell`: this program under Spark's names. Pure: their command lines become `submit`'s.

use crate::exit::Failure;
use firesteel_common::pyspark::{HIVE_VARIABLES, hive_setting};
use std::ffi::OsString;

/// Spark's flags that take no value.
const SWITCHES: [&str; 8] =
    ["-v", "--verbose", "-q", "--quiet", "-h", "--help", "--version", "--load-spark-defaults"];

pub const NAMES: [&str; 3] = ["spark-submit", "spark-sql", "pyspark"];
/// It needs the user's own Spark, whose command of this name may stay.
pub const SCALA_SHELL: &str = "spark-shell";

/// The arguments of `spark-shell` as those of `submit`. The files of `-i` and `-I` are for Scala's REPL.
pub fn scala_shell_arguments(arguments: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let mut arguments = arguments.into_iter();
    let mut own: Vec<OsString> = vec!["--conf".into(), "firesteel.engine=spark".into()];
    let mut of_repl: Vec<OsString> = vec!["--".into()];
    while let Some(argument) = arguments.next() {
        if argument == "-i" || argument == "-I" {
            of_repl.extend([argument].into_iter().chain(arguments.next()));
        } else {
            own.push(argument);
        }
    }
    [own, of_repl].concat()
}

/// The arguments of `spark-sql`, without the program's name, as those of `submit`.
pub fn sql_arguments(arguments: impl IntoIterator<Item = OsString>) -> Result<Vec<OsString>, Failure> {
    let (mut arguments, mut file) = (arguments.into_iter(), None);
    let mut translated: Vec<OsString> = Vec::new();
    while let Some(argument) = arguments.next() {
        let text = argument.to_string_lossy();
        let (flag, attached) = match text.split_once('=').filter(|_| text.starts_with("--")) {
            Some((flag, value)) => (flag, Some(OsString::from(value))),
            None => (&*text, None),
        };
        let mut value = || {
            let value = attached.clone().or_else(|| arguments.next());
            value.ok_or_else(|| Failure::usage(format!("{flag} needs a value")))
        };
        let setting = |prefix: &str, value: OsString| {
            ["--conf".into(), format!("{prefix}{}", value.to_string_lossy()).into()]
        };
        match flag {
            "-f" => file = Some(value()?),
            "-S" | "--silent" => translated.push("--quiet".into()),
            "-H" => translated.push("--help".into()),
            "-d" | "--define" | "--hivevar" => translated.extend(setting(HIVE_VARIABLES, value()?)),
            "--hiveconf" => {
                translated.extend(["--conf".into(), hive_setting(&value()?.to_string_lossy()).into()])
            }
            "--database" => translated.extend(setting("spark.cli.database=", value()?)),
            "-i" => {
                return Err(Failure::usage("-i is not supported")
                    .hint("cat INIT.sql SCRIPT.sql | spark-sql runs both"));
            }
            _ if SWITCHES.contains(&flag) => translated.push(flag.into()),
            _ if flag.starts_with('-') => translated.extend([flag.into(), value()?]),
            _ => {
                return Err(Failure::usage(format!("unexpected argument {flag:?}"))
                    .hint("spark-sql -f FILE runs a script"));
            }
        }
    }
    translated.extend(file.into_iter().flat_map(|file| ["--".into(), file]));
    Ok(translated)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn translated(line: &[&str]) -> Result<String, String> {
        let arguments = sql_arguments(line.iter().map(OsString::from)).map_err(|failure| failure.message)?;
        Ok(arguments.join(std::ffi::OsStr::new(" ")).to_string_lossy().into_owned())
    }

    #[test]
    fn the_flags_of_spark_sql_become_ours() {
        assert_eq!(
            translated(&["-f", "a.hql", "-S", "--hivevar", "day=1", "--master=local"]).unwrap(),
            "--quiet --conf spark.hivevar.day=1 --master local -- a.hql"
        );
        assert_eq!(translated(&["-e", "-f"]).unwrap(), "-e -f");
        assert_eq!(translated(&["-f"]).unwrap_err(), "-f needs a value");
        assert!(translated(&["a.sql"]).is_err() && translated(&["-i", "a.sql"]).is_err());
    }
}
