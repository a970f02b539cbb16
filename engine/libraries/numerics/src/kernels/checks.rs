//! What an algorithm demands of its features, labels and weights.

use crate::columns::{numbers, vectors};
use crate::{Result, invalid};
use arrow::array::ArrayRef;
use arrow::datatypes::DataType;
use serde::{Deserialize, Serialize};

/// For a number, or for each entry of a vector. None allows NULL.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub enum Rule {
    Finite,
    NonNegative,
    Positive,
    /// A whole number from 0 to before this.
    Class(usize),
    /// What fits 32 bits.
    Integer,
    /// Of a vector.
    Size(usize),
}

impl Rule {
    pub(super) fn is_class(value: f64, count: usize) -> bool {
        f64::from(value as u32) == value && value < count as f64
    }

    #[inline]
    fn allows(self, value: f64) -> bool {
        match self {
            Self::Finite => value.is_finite(),
            Self::NonNegative => value.is_finite() && value >= 0.0,
            Self::Positive => value.is_finite() && value > 0.0,
            Self::Class(count) => Self::is_class(value, count),
            Self::Integer => f64::from(value as i32) == value,
            Self::Size(_) => true,
        }
    }

    fn demand(self) -> String {
        match self {
            Self::Finite => "finite".to_owned(),
            Self::NonNegative => "finite and at least 0".to_owned(),
            Self::Positive => "finite and above 0".to_owned(),
            Self::Class(2) => "0 or 1".to_owned(),
            Self::Class(count) => {
                format!("a whole number from 0 to {} (StringIndexer makes such)", count.max(1) - 1)
            }
            Self::Integer => "a whole number that fits 32 bits".to_owned(),
            Self::Size(size) => format!("of size {size}"),
        }
    }

    pub(super) fn check(self, name: &str, column: &ArrayRef) -> Result<()> {
        let refuse =
            |found: String| invalid(format!("{name} has to be {}, and is {found} in a row", self.demand()));
        let check = |values: &[f64]| match values.iter().fold(true, |all, value| all & self.allows(*value)) {
            true => Ok(()),
            false => values
                .iter()
                .find(|value| !self.allows(**value))
                .map_or(Ok(()), |value| refuse(format!("{value:?}"))),
        };
        if column.logical_null_count() > 0 {
            return invalid(format!("{name} is NULL in a row; drop such rows, or fill them in"));
        } else if column.data_type() == &DataType::Float64 {
            return check(numbers(column)?.values());
        }
        vectors(column)?.into_iter().flatten().try_for_each(|vector| match self {
            Self::Size(size) if size != vector.size => refuse(format!("of size {}", vector.size)),
            _ => check(vector.values),
        })
    }
}
