//! The columns of `visits`. A value follows from its row's number and the table's size alone.

use crate::parquet::Value;
use firesteel_judge::choices::Random;

/// 2025-03-01, in days since 1970. Visits come in the order of their times, over `DAYS` days.
const FIRST_DAY: u64 = 20_148;
const DAYS: u64 = 30;
/// So many rows in a row have the same user and site.
const SESSION_ROWS: u64 = 4;

const SYLLABLES: [&str; 16] =
    ["ka", "lo", "mi", "ne", "sto", "ru", "bé", "dan", "fi", "gor", "ha", "pel", "qui", "tas", "vo", "zen"];

#[derive(Clone, Copy)]
pub struct Visit {
    pub row: u64,
    pub rows: u64,
}

pub struct Column {
    /// Its line in a Parquet schema.
    pub field: String,
    pub value: Box<dyn Fn(Visit) -> Option<Value>>,
}

/// Bits that follow from a subject, such as a row or a user, and what is asked about it.
fn draw(subject: u64, question: u64) -> u64 {
    Random(subject.wrapping_mul(1_000_003) ^ question << 56).bits()
}

/// One of `0..count`, each about as likely as the inverse of its rank (Zipf's law).
fn skewed(bits: u64, count: u64) -> u64 {
    let magnitude = (bits >> 40) % u64::from(count.ilog2() + 1);
    ((1 << magnitude) - 1 + bits % (1 << magnitude)) % count
}

/// Up to `most` words that follow from `subject`.
fn words(subject: u64, most: u64, between: &str) -> String {
    let word = |place| {
        let number = skewed(draw(subject, place), 1 << 15) + 16;
        (0..=number.ilog2() / 4).map(|at| SYLLABLES[(number >> (4 * at)) as usize % 16]).collect::<String>()
    };
    (1..=1 + draw(subject, 0) % most).map(word).collect::<Vec<_>>().join(between)
}

fn url(page: u64) -> String {
    let (host, path) = (words(skewed(draw(page, 20), 5000), 2, "-"), words(page, 8, "/"));
    format!("https://www.{host}.example/{path}?item={page}&from={:x}", draw(page, 21) >> (page % 60))
}

impl Visit {
    fn is(self, question: u64, percent: u64) -> bool {
        draw(self.row, question) % 100 < percent
    }

    fn seconds(self) -> u64 {
        FIRST_DAY * 86_400 + self.row * DAYS * 86_400 / self.rows
    }

    /// Most users come once or twice, some all the time.
    fn user(self) -> u64 {
        let (bits, users) = (draw(self.row / SESSION_ROWS, 1), self.rows / 4 + 1);
        if bits.is_multiple_of(5) { skewed(bits, users) } else { bits % users }
    }

    fn site(self) -> u64 {
        skewed(draw(self.row / SESSION_ROWS, 2), 5000)
    }

    fn page(self) -> u64 {
        skewed(draw(self.row, 3), self.rows * 4 + 1)
    }

    /// What a user's device or place is, of `count` kinds.
    fn of_user(self, question: u64, count: u64) -> u64 {
        skewed(draw(self.user(), question), count)
    }

    /// 0 but in so many of a hundred rows.
    fn seldom(self, question: u64, percent: u64, count: u64) -> u64 {
        if self.is(question, percent) { 1 + skewed(draw(self.row, question) >> 7, count) } else { 0 }
    }
}

#[derive(Default)]
struct Columns(Vec<Column>);

impl Columns {
    fn add(&mut self, field: String, value: impl Fn(Visit) -> Option<Value> + 'static) {
        self.0.push(Column { field, value: Box::new(value) });
    }

    fn int(&mut self, field: &str, value: impl Fn(Visit) -> u64 + 'static) {
        self.add(format!("required {field}"), move |visit| Some(Value::Int(value(visit).into())));
    }

    fn small(&mut self, name: &str, value: impl Fn(Visit) -> u64 + 'static) {
        self.int(&format!("int32 {name} (INTEGER(16,true))"), value);
    }

    /// NULL where `value` is 0.
    fn optional_int(&mut self, field: &str, value: impl Fn(Visit) -> u64 + 'static) {
        let value = move |visit| Some(value(visit)).filter(|number| *number > 0);
        self.add(format!("optional {field}"), move |visit| {
            value(visit).map(|number| Value::Int(number.into()))
        });
    }

    fn text(&mut self, name: &str, value: impl Fn(Visit) -> String + 'static) {
        self.add(format!("required binary {name} (STRING)"), move |visit| {
            Some(Value::Bytes(value(visit).into()))
        });
    }

    fn optional_text(&mut self, name: &str, value: impl Fn(Visit) -> Option<String> + 'static) {
        self.add(format!("optional binary {name} (STRING)"), move |visit| {
            Some(Value::Bytes(value(visit)?.into()))
        });
    }
}

pub fn all() -> Vec<Column> {
    let mut columns = Columns::default();
    who_and_when(&mut columns);
    texts(&mut columns);
    measurements(&mut columns);
    columns.0
}

fn who_and_when(columns: &mut Columns) {
    columns.int("int64 visit_id", |visit| draw(visit.row, 0) >> 1);
    columns.int("int64 event_time (TIMESTAMP(MICROS,false))", |visit| visit.seconds() * 1_000_000);
    columns.int("int32 event_date (DATE)", |visit| visit.seconds() / 86_400);
    columns.int("int64 user_id", |visit| draw(visit.user(), 4) >> 1);
    columns.int("int64 session_id", |visit| draw(visit.row / SESSION_ROWS, 5) >> 1);
    columns.int("int32 client_ip", |visit| draw(visit.user() / 2, 6) >> 33);
    columns.int("int32 site_id", Visit::site);
    columns.int("int32 region_id", |visit| visit.of_user(7, 4000));
    columns.int("int64 url_hash", |visit| draw(visit.page(), 8) >> 1);
    columns.small("screen_width", |visit| 320 + 16 * visit.of_user(9, 150));
    columns.small("screen_height", |visit| 480 + 12 * visit.of_user(9, 150));
    columns.small("browser_id", |visit| visit.of_user(10, 60));
    columns.small("system_id", |visit| visit.of_user(11, 30));
    columns.small("engine_id", |visit| visit.seldom(12, 14, 40));
    columns.small("ad_id", |visit| visit.seldom(13, 1, 20));
    columns.optional_int("int32 age (INTEGER(8,true))", |visit| {
        (draw(visit.user(), 14) % 140).checked_sub(70).map_or(0, |years| 14 + years)
    });
}

fn texts(columns: &mut Columns) {
    columns.text("url", |visit| url(visit.page()));
    columns.text("title", |visit| words(visit.page() / 2 + (1 << 40), 14, " "));
    columns.text("phrase", |visit| match visit.seldom(12, 14, visit.rows + 1) {
        0 => String::new(),
        phrase => words(phrase + (2 << 40), 6, " "),
    });
    columns.text("phone_model", |visit| match visit.of_user(15, 1 << 16).checked_sub(1 << 14) {
        None => String::new(),
        Some(model) => words(skewed(draw(model, 15), 150), 2, " "),
    });
    columns.text("language", |visit| SYLLABLES[visit.of_user(16, 16) as usize].to_owned());
    columns.text("country", |visit| words(visit.of_user(7, 4000) / 20, 1, ""));
    columns.optional_text("referrer", |visit| visit.seldom(17, 70, visit.rows + 1).checked_sub(1).map(url));
    for (question, name) in (22..).zip(["source", "medium", "campaign", "content", "term"]) {
        let tag = move |visit: Visit| visit.seldom(18, 6, 4 << (2 * (question - 22))).checked_sub(1);
        columns.optional_text(&format!("tag_{name}"), move |visit| {
            Some(words(draw(tag(visit)?, question), 3, "_"))
        });
    }
}

/// Most of a wide table is what no query reads: flags, small counts and times.
fn measurements(columns: &mut Columns) {
    columns.optional_int("int64 price (DECIMAL(12,2))", |visit| visit.seldom(30, 2, 500_000));
    columns.add("optional double scroll_depth".to_owned(), |visit| {
        visit.is(31, 60).then(|| Value::Float((draw(visit.row, 32) % 1025) as f64 / 1024.0))
    });
    for (question, (name, percent)) in
        (33..).zip([("mobile", 30), ("refresh", 7), ("bounce", 40), ("download", 1)])
    {
        columns.small(&format!("is_{name}"), move |visit| visit.is(question, percent).into());
    }
    for (question, name) in (40..).zip(["dns", "connect", "response", "fetch", "render", "load"]) {
        columns.optional_int(&format!("int32 {name}_ms"), move |visit| visit.seldom(question, 80, 30_000));
    }
    for number in 1..=30 {
        columns.small(&format!("flag_{number}"), move |visit| {
            visit.is(50 + number, number * number / 18).into()
        });
        columns.small(&format!("count_{number}"), move |visit| {
            visit.seldom(100 + number, 3 * number, 8 * number)
        });
    }
}
