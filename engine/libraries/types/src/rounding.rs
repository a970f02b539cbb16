//! Which assignments may store another value without an error.

use crate::DataType;

impl DataType {
    pub fn may_round_to(&self, target: &Self) -> bool {
        use DataType as T;
        let scale = |data_type: &T| match data_type {
            T::Boolean | T::Byte | T::Short | T::Integer | T::Long => Some(0),
            T::Decimal { scale, .. } => Some(*scale),
            _ => None,
        };

        match (self, target) {
            (T::Array { element: from, .. }, T::Array { element: to, .. }) => from.may_round_to(to),
            // So many digits are read back as they were written.
            (T::Decimal { precision: ..=6, .. }, T::Float)
            | (T::Decimal { precision: ..=15, .. }, T::Double) => false,
            (_, T::Float) => !matches!(self, T::Byte | T::Short | T::Float),
            (_, T::Double) => !matches!(self, T::Byte | T::Short | T::Integer | T::Float | T::Double),
            (_, T::Date) => *self != T::Date,
            _ => scale(target).is_some_and(|kept| scale(self).is_none_or(|given| given > kept)),
        }
    }
}
