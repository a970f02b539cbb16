//! `submit usage`: what was granted, for how long, to whom.

use super::queues::setting;
use super::table;
use super::workers::fleet;
use crate::cli::{UsageByArg, UsageFormat};
use crate::display::{count, one_line};
use crate::exit::{Exit, Failure};
use crate::master::{Cluster, client};
use crate::output::print;
use firesteel_common::words::bytes;
use firesteel_proto::v1::{GetPricesRequest, GetUsageRequest, SetPricesRequest, UsageBy, UsageRow};
use firesteel_proto::{csv, json};

pub async fn run(
    cluster: &Cluster,
    by: UsageByArg,
    [from, to]: [String; 2],
    format: UsageFormat,
) -> Result<Exit, Failure> {
    let wire = match by {
        UsageByArg::User => UsageBy::User,
        UsageByArg::Application => UsageBy::Application,
        UsageByArg::Queue => UsageBy::Queue,
        UsageByArg::Day => UsageBy::Day,
    };
    let has_period = !(from.is_empty() && to.is_empty());
    let request = GetUsageRequest { by: wire.into(), from, to };
    let ask = async |leader| client(&leader).get_usage(request.clone()).await;
    let answer = cluster.request(ask).await.map_err(|error| error.failure("show the usage"))?.into_inner();
    if has_period && !answer.knows_periods {
        return Err(Failure::usage("the master is of a build that knows no --from and --to")
            .hint("--by day shows each day"));
    }
    print(&render(&answer.rows, by, format))?;
    Ok(Exit::Success)
}

/// Changes the list, if anything is said, and shows it.
pub async fn prices(cluster: &Cluster, settings: &[String]) -> Result<Exit, Failure> {
    let prices = settings.iter().map(|word| setting(word)).collect::<Result<_, _>>()?;
    let request = SetPricesRequest { prices, user: crate::user::name() };
    let ask = async |leader| match settings {
        [] => fleet(&leader).get_prices(GetPricesRequest {}).await,
        _ => fleet(&leader).set_prices(request.clone()).await,
    };
    let doing = if settings.is_empty() { "show the prices" } else { "set the prices" };
    let list = cluster.request(ask).await.map_err(|error| error.failure(doing))?.into_inner();
    print(
        &list
            .prices
            .iter()
            .map(|(key, value)| format!("{}\n", one_line(&format!("{key}={value}"))))
            .collect::<String>(),
    )?;
    Ok(Exit::Success)
}

fn render(rows: &[UsageRow], by: UsageByArg, format: UsageFormat) -> String {
    let is_application = by == UsageByArg::Application;
    match format {
        UsageFormat::Json => {
            let all: Vec<_> = rows.iter().map(json::usage_row).collect();
            format!("{:#}\n", serde_json::Value::from(all))
        }
        UsageFormat::Csv | UsageFormat::WideCsv => {
            let key = match by {
                UsageByArg::User => "user",
                UsageByArg::Application => "application",
                UsageByArg::Queue => "queue",
                UsageByArg::Day => "day",
            };
            csv::usage(key, is_application, format == UsageFormat::WideCsv, rows)
        }
        UsageFormat::Table => {
            let key = match by {
                UsageByArg::User => "USER",
                UsageByArg::Application => "ID",
                UsageByArg::Queue => "QUEUE",
                UsageByArg::Day => "DAY",
            };
            let mut header = vec![key, "APPLICATIONS", "CORE-SECONDS", "GIB-SECONDS", "SHUFFLED", "READ"];
            header.extend(rows.iter().any(|row| row.cost.is_some()).then_some("COST"));
            if is_application {
                header[1] = "NAME";
            }
            let row = |row: &UsageRow| {
                let second = match is_application {
                    true => one_line(&row.name),
                    false => count(row.applications.into()),
                };
                let whole = |seconds: f64| count(seconds.round() as u64);
                let mut cells = vec![
                    one_line(&row.key),
                    second,
                    whole(row.core_seconds),
                    whole(row.gib_seconds),
                    bytes(row.shuffle_bytes),
                    bytes(row.storage_bytes),
                ];
                cells.extend(row.cost.map(|cost| format!("{cost:.2} {}", one_line(&row.currency))));
                cells
            };
            let numbers = ["APPLICATIONS", "CORE-SECONDS", "GIB-SECONDS", "SHUFFLED", "READ", "COST"];
            table(&header, &numbers, rows.iter().map(row).collect())
        }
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
            shuffle_bytes: 7,
            ..UsageRow::default()
        }];
        let text = render(&rows, UsageByArg::Application, UsageFormat::Table);
        assert!(text.starts_with("ID     NAME") && !text.contains('\x1b'), "{text}");
        let text = render(&rows, UsageByArg::User, UsageFormat::Table);
        assert_eq!(
            text.lines().nth(1).unwrap().split_whitespace().collect::<Vec<_>>(),
            ["app-1", "1", "1,235", "0", "1", "KiB", "0", "KiB"]
        );
        let text = render(&rows[..], UsageByArg::Application, UsageFormat::WideCsv);
        assert_eq!(
            text,
            "application,name,applications,core_seconds,gib_seconds,shuffle_bytes,storage_bytes,cost,currency\r\n\
             app-1,\"'=evil(\"\"1,2\"\")\x1b[2J\",1,1234.568,0.250,7,0,,\r\n"
        );
        let json: serde_json::Value =
            serde_json::from_str(&render(&rows, UsageByArg::User, UsageFormat::Json)).unwrap();
        assert_eq!(json[0]["core_seconds"], 1234.5678);
    }
}
