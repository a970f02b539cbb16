//! `WITH RECURSIVE`: the right side of a union runs over the rows that it gave last, until it gives none.

use crate::faults::{Fault, Result};
use crate::resolve::Resolver;
use crate::rows::{Rows, project};
use crate::scope::{by_id, new_id};
use arrow::datatypes::{Field as ArrowField, Schema};
use datafusion::catalog::cte_worktable::CteWorkTable;
use datafusion::common::tree_node::TreeNode;
use datafusion::datasource::provider_as_source;
use datafusion::logical_expr::{LogicalPlan, LogicalPlanBuilder};
use firesteel_spark_functions::arrow_type;
use firesteel_spark_tree::{CommonTable, Field, Node, SetOperator};
use std::sync::Arc;

impl Resolver<'_> {
    pub(super) fn common_table(&mut self, table: &CommonTable) -> Result<Rows> {
        let (true, Node::SetOperation { left, right, operator: SetOperator::Union, all, .. }) =
            (table.is_recursive, &table.relation.node)
        else {
            return self.relation(&table.relation);
        };
        let first = self.relation(left)?;
        let first = self.table_alias(first, &[], &table.columns)?;
        let fields: Vec<Field> =
            first.fields().into_iter().map(|field| Field { nullable: true, ..field }).collect();
        let columns: Vec<_> = fields
            .iter()
            .map(|field| ArrowField::new(new_id(&field.name), arrow_type(&field.data_type), true))
            .collect();
        let name = new_id(&table.name);
        let last =
            provider_as_source(Arc::new(CteWorkTable::new(&name, Arc::new(Schema::new(columns.clone())))));
        let last =
            LogicalPlanBuilder::scan(datafusion::common::TableReference::bare(name.clone()), last, None)?
                .build()?;
        self.common.push((table.name.clone(), Rows::of(last, &fields)?));
        let step = self.relation(right);
        self.common.pop();
        let step = step?;
        if !step.plan.exists(|node| {
            Ok(matches!(node, LogicalPlan::TableScan(scan) if scan.table_name.table() == name))
        })? {
            return self.set_operation(first, step, SetOperator::Union, *all);
        }
        let types = |rows: &Rows| {
            rows.fields().iter().map(|field| field.data_type.sql()).collect::<Vec<_>>().join(", ")
        };
        if types(&step) != types(&first) {
            let message = format!(
                "`{}` begins with ({}) and goes on with ({}); cast them alike",
                table.name,
                types(&first),
                types(&step)
            );
            return Err(Fault::new("CANNOT_MERGE_INCOMPATIBLE_DATA_TYPE", "42825", message));
        }
        let side = |rows: Rows| {
            let exprs = rows.scope.columns.iter().zip(&columns).map(|(own, column)| {
                datafusion::logical_expr::cast(by_id(&own.id), column.data_type().clone())
                    .alias(column.name())
            });
            project(rows.plan, exprs.collect())
        };
        Ok(Rows::of(
            LogicalPlanBuilder::from(side(first)?).to_recursive_query(name, side(step)?, !all)?.build()?,
            &fields,
        )?)
    }
}
