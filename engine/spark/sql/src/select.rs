//! `SELECT … FROM … WHERE … GROUP BY … HAVING … QUALIFY …`

use firesteel_spark_tree::tokens::Kind;
use firesteel_spark_tree::{Condition, Expression, Generator, Node, Relation};

use crate::parser::Parser;

type Result<T> = std::result::Result<T, Condition>;

/// A column that only `QUALIFY` sees.
const QUALIFIES: &str = "__qualify";

impl Parser<'_> {
    /// From `SELECT` on; `input` is what a `FROM` before it gave.
    pub fn select(&mut self, input: Option<Relation>) -> Result<Relation> {
        self.windows_ahead()?;
        self.expect("SELECT")?;
        let hints = self.hints()?;
        let distinct = self.sees("DISTINCT") && !self.ends_at(1);
        if distinct || (self.sees("ALL") && !self.ends_at(1)) {
            self.advance();
        }
        if self.sees_all(&["TRANSFORM", "("]) && self.sees_at(self.closes_at(1) + 1, "USING") {
            return Err(self.unsupported("TRANSFORM … USING a program").instead("a function in Python"));
        }
        let mut items = self.items(Self::named_expression)?;
        let mut read = match input {
            Some(input) => input,
            None if self.sees("FROM") && !self.ends_at(1) => self.sources()?,
            None => Node::OneRow.into(),
        };
        read = self.lateral_views(read)?;
        if self.sees("WHERE") && !self.ends_at(1) {
            self.advance();
            read = Node::Filter { input: Box::new(read), condition: self.expression()? }.into();
        }
        let group = self.group_by()?;
        let mut having = self.clause("HAVING")?;
        if group.is_none()
            && self.conf().flag("spark.sql.legacy.parser.havingWithoutGroupByAsWhere", false)
            && let Some(condition) = having.take()
        {
            read = Node::Filter { input: Box::new(read), condition }.into();
        }
        let qualify = self.clause("QUALIFY")?;
        if self.sees("WINDOW") && self.sees_at(2, "AS") {
            self.window_clause()?;
        }
        let qualified = qualify.is_some();
        items.extend(qualify.map(|condition| Expression::Alias {
            child: Box::new(condition),
            names: vec![QUALIFIES.to_owned()],
            metadata: None,
        }));
        read = match (group, &having) {
            (None, None) => Node::Project { input: Box::new(read), expressions: items }.into(),
            (group, _) => {
                let (kind, grouping) =
                    group.unwrap_or((firesteel_spark_tree::GroupKind::GroupBy, Vec::new()));
                let input = Box::new(read);
                Node::Aggregate { input, kind, grouping, aggregates: items, select_list: true, pivot: None }
                    .into()
            }
        };
        if let Some(condition) = having {
            read = Node::Having { input: Box::new(read), condition }.into();
        }
        if qualified {
            let condition = Expression::column(QUALIFIES);
            read = Node::Filter { input: Box::new(read), condition }.into();
            read =
                Node::Drop { input: Box::new(read), columns: Vec::new(), names: vec![QUALIFIES.to_owned()] }
                    .into();
        }
        if distinct {
            read = Node::Distinct(Box::new(read)).into();
        }
        for (name, parameters) in hints.into_iter().rev() {
            read = Node::Hint { input: Box::new(read), name, parameters }.into();
        }
        Ok(read)
    }

    fn clause(&mut self, word: &str) -> Result<Option<Expression>> {
        if !self.sees(word) || self.ends_at(1) {
            return Ok(None);
        }
        self.advance();
        self.expression().map(Some)
    }

    /// `/*+ BROADCAST(a), REPARTITION(3) */`
    fn hints(&mut self) -> Result<Vec<(String, Vec<Expression>)>> {
        let mut hints = Vec::new();
        while self.token().kind == Kind::HintStart {
            self.advance();
            while self.token().kind != Kind::HintEnd {
                let name = self.name()?;
                let parameters = if self.sees("(") && !self.sees_at(1, ")") {
                    self.in_brackets(|p| p.items(Self::primary))?
                } else {
                    if self.take("(") {
                        self.expect(")")?;
                    }
                    Vec::new()
                };
                hints.push((name, parameters));
                self.take(",");
            }
            self.advance();
        }
        Ok(hints)
    }

    /// `LATERAL VIEW [OUTER] explode(a) t AS x`
    pub fn lateral_views(&mut self, input: Relation) -> Result<Relation> {
        let mut read = input;
        while self.take_all(&["LATERAL", "VIEW"]) {
            let outer = self.sees("OUTER") && self.sees_at(2, "(") && self.take("OUTER");
            let name = self.qualified_name()?.join(".");
            let function = self.noted_call(name)?;
            let named =
                matches!(self.token().kind, Kind::Word | Kind::Quoted) && !self.sees_relation_clause();
            // `explode(a) AS x` names the column.
            let table =
                if named && (self.ends_at(1) || !self.sees("AS")) { Some(self.name()?) } else { None };
            let columns = match self.take("AS") || (table.is_some() && self.names_follow()) {
                true => self.items(|p| p.name())?,
                false => Vec::new(),
            };
            let generator = Generator { function, outer, table, columns };
            read = Node::Generate { input: Box::new(read), generator }.into();
        }
        Ok(read)
    }

    /// `explode(a) t x`: `AS` may be missing.
    fn names_follow(&self) -> bool {
        matches!(self.token().kind, Kind::Word | Kind::Quoted)
            && !self.sees_relation_clause()
            && !self.sees_join()
    }

    /// Whether a part of the query begins here that ends what was before: the word is no name.
    pub fn sees_clause(&self) -> bool {
        let first =
            self.sees_any(&["FROM", "WHERE", "HAVING", "QUALIFY", "LIMIT", "OFFSET"]) && !self.ends_at(1);
        let by = self.sees_any(&["GROUP", "ORDER", "SORT", "CLUSTER", "DISTRIBUTE"]) && self.sees_at(1, "BY");
        let window = self.sees("WINDOW") && self.sees_at(2, "AS");
        let view = self.sees_all(&["LATERAL", "VIEW"]);
        let insert = self.sees("INSERT") && self.sees_any_at(1, &["INTO", "OVERWRITE"]);
        first || by || window || view || insert || self.set_operator().is_some()
    }
}
