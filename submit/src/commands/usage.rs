//! `submit usage`: what was granted, for how long, to whom.

use super::table;
use crate::cli::{UsageByArg, UsageFormat};
use crate::display::{count, one_line};
use crate::exit::{Exit, Failure};
use crate::master::{Cluster, client};
use crate::output::print;
use firesteel_proto::json;
use firesteel_proto::v1::{GetUsageRequest, UsageBy, UsageRow};
use std::fmt::Write;

pub async fn run(cluster: &Cluster, by: UsageByArg, format: UsageFormat) -> Result<Exit, Failure> {
    let wire = match by {
        UsageByArg::User => UsageBy::User,
        UsageByArg::Application => UsageBy::Application,
        UsageByArg::Queue => UsageBy::Queue,
        UsageByArg::Day => UsageBy::Day,
    };
    let request = GetUsageRequest { by: wire.into() };
    let ask = async |leader| client(&leader).get_usage(request).await;
    let answer = cluster.request(ask).await.map_err(|error| error.failure("show the usage"))?;
    print(&render(&answer.into_inner().rows, by, format))?;
    Ok(Exit::Success)
}

fn render(rows: &[UsageRow], by: UsageByArg, format: UsageFormat) -> String {
    let is_application = by == UsageByArg::Application;
    match format {
        UsageFormat::Json => {
            let all: Vec<_> = rows.iter().map(json::usage_row).collect();
            format!("{:#}\n", serde_json::Value::from(all))
        }
        UsageFormat::Csv => {
            let mut text = match by {
                UsageByArg::User => "user",
                UsageByArg::Application => "application,name",
                UsageByArg::Queue => "queue",
                UsageByArg::Day => "day",
            }
            .to_owned();
            text.push_str(",applications,core_seconds,gib_seconds\r\n");
            for row in rows {
                text.push_str(&csv_field(&row.key));
                if is_application {
                    let _ = write!(text, ",{}", csv_field(&row.name));
                }
                let (cores, gib) = (row.core_seconds, row.gib_seconds);
                let _ = write!(text, ",{},{cores:.3},{gib:.3}\r\n", row.applications);
            }
            text
        }
        UsageFormat::Table => {
            let key = match by {
                UsageByArg::User => "USER",
                UsageByArg::Application => "ID",
                UsageByArg::Queue => "QUEUE",
                UsageByArg::Day => "DAY",
            };
            let mut header = vec![key, "APPLICATIONS", "CORE-SECONDS", "GIB-SECONDS"];
            if is_application {
                header[1] = "NAME";
            }
            let row = |row: &UsageRow| {
                let second = match is_application {
                    true => one_line(&row.name),
                    false => count(row.applications.into()),
                };
                let whole = |seconds: f64| count(seconds.round() as u64);
                vec![one_line(&row.key), second, whole(row.core_seconds), whole(row.gib_seconds)]
            };
            let numbers = ["APPLICATIONS", "CORE-SECONDS", "GIB-SECONDS"];
            table(&header, &numbers, rows.iter().map(row).collect())
        }
    }
}

/// RFC 4180. What a spreadsheet would take for a formula is kept from it by an apostrophe: names come from whoever submits.
fn csv_field(text: &str) -> String {
    let formula = text.starts_with(['=', '+', '-', '@', '\t', '\r']);
    let text = format!("{}{text}", if formula { "'" } else { "" });
    match text.contains(['"', ',', '\r', '\n']) {
        true => format!("\"{}\"", text.replace('"', "\"\"")),
        false => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_for_people_spreadsheets_and_programs() {
        let rows = [UsageRow {
            key: "app-1".into(),
            name: "=evil(\"1,2\")\x1b[2J".into(),
            applications: 1,
            core_seconds: 1234.5678,
            gib_seconds: 0.25,
        }];
        let text = render(&rows, UsageByArg::Application, UsageFormat::Table);
        assert!(text.starts_with("ID     NAME") && !text.contains('\x1b'), "{text}");
        let text = render(&rows, UsageByArg::User, UsageFormat::Table);
        assert_eq!(
            text.lines().nth(1).unwrap().split_whitespace().collect::<Vec<_>>(),
            ["app-1", "1", "1,235", "0"]
        );
        let text = render(&rows[..], UsageByArg::Application, UsageFormat::Csv);
        assert_eq!(
            text,
            "application,name,applications,core_seconds,gib_seconds\r\n\
             app-1,\"'=evil(\"\"1,2\"\")\x1b[2J\",1,1234.568,0.250\r\n"
        );
        let json: serde_json::Value =
            serde_json::from_str(&render(&rows, UsageByArg::User, UsageFormat::Json)).unwrap();
        assert_eq!(json[0]["core_seconds"], 1234.5678);
    }
}
