//! Other forms of what DataFusion knows: `FETCH FIRST n ROWS ONLY` is `LIMIT n`, `SEMI JOIN` is `LEFT SEMI JOIN`,
//! `GROUP BY a WITH ROLLUP` is `GROUP BY ROLLUP (a)`.

use super::visit;
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::{
    Expr, Fetch, GroupByExpr, GroupByWithModifier, JoinOperator, LimitClause, Query, Select, SelectFlavor,
    SelectItem, Value, VisitorMut,
};
use std::ops::ControlFlow;

pub fn as_known(statement: &mut Statement) {
    let _: ControlFlow<()> = visit(statement, &mut Forms);
}

struct Forms;

impl VisitorMut for Forms {
    type Break = ();

    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<()> {
        let Some(Fetch { with_ties: false, percent: false, quantity }) = &query.fetch else {
            return ControlFlow::Continue(());
        };
        let rows = quantity.clone().unwrap_or_else(|| Expr::value(Value::Number("1".to_owned(), false)));
        match &mut query.limit_clause {
            Some(LimitClause::LimitOffset { limit, .. }) if limit.is_none() => *limit = Some(rows),
            Some(_) => return ControlFlow::Continue(()),
            None => {
                let clause =
                    LimitClause::LimitOffset { limit: Some(rows), offset: None, limit_by: Vec::new() };
                query.limit_clause = Some(clause);
            }
        }
        query.fetch = None;
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<()> {
        // `FROM t` alone means all of its columns; DataFusion would take none.
        if select.flavor == SelectFlavor::FromFirstNoSelect {
            (select.flavor, select.projection) =
                (SelectFlavor::Standard, vec![SelectItem::Wildcard(Default::default())]);
        }
        if let GroupByExpr::Expressions(keys, modifiers) = &mut select.group_by
            && let Some(sets) = grouping_sets(keys, modifiers)
        {
            (*keys, *modifiers) = (vec![sets], Vec::new());
        }
        for join in select.from.iter_mut().flat_map(|tables| &mut tables.joins) {
            match &join.join_operator {
                JoinOperator::Semi(on) => join.join_operator = JoinOperator::LeftSemi(on.clone()),
                JoinOperator::Anti(on) => join.join_operator = JoinOperator::LeftAnti(on.clone()),
                _ => {}
            }
        }
        ControlFlow::Continue(())
    }
}

/// What `GROUP BY keys WITH …` stands for. A key that is a column's place means that only outside of such sets.
fn grouping_sets(keys: &[Expr], modifiers: &[GroupByWithModifier]) -> Option<Expr> {
    let each = || {
        keys.iter()
            .map(|key| (!matches!(key, Expr::Value(_))).then(|| vec![key.clone()]))
            .collect::<Option<_>>()
    };
    match modifiers {
        [GroupByWithModifier::Rollup] => each().map(Expr::Rollup),
        [GroupByWithModifier::Cube] => each().map(Expr::Cube),
        _ => None,
    }
}
