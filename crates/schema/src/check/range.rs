//! The numbers that a type and its format can hold.

use crate::structural::Type;
use object::Value;
use object::internal::version::Behavior;
use std::fmt;

/// A numeric type with its format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NumberRange {
    Integer,
    Int32,
    Int64,
    Float,
    Double,
}

impl NumberRange {
    /// Returns the range that the selected Kubernetes version enforces for a schema, if any.
    pub(crate) fn of(ty: Option<Type>, format: Option<&str>) -> Option<Self> {
        match (ty.filter(|_| Behavior::NumericFormats.is_active())?, format) {
            (Type::Integer, Some("int32")) => Some(NumberRange::Int32),
            (Type::Integer, Some("int64")) => Some(NumberRange::Int64),
            (Type::Integer, _) => Some(NumberRange::Integer),
            (Type::Number, Some("float")) => Some(NumberRange::Float),
            (Type::Number, Some("double")) => Some(NumberRange::Double),
            _ => None,
        }
    }

    pub(crate) fn format(self) -> Option<&'static str> {
        match self {
            NumberRange::Integer => None,
            NumberRange::Int32 => Some("int32"),
            NumberRange::Int64 => Some("int64"),
            NumberRange::Float => Some("float"),
            NumberRange::Double => Some("double"),
        }
    }

    /// Returns whether the range holds a number.
    pub(crate) fn contains(self, number: &Value) -> bool {
        let integer = || match number {
            // Upstream parses the shortest decimal form, which for -2⁶³ is out of range.
            Value::Float(number) => number.to_string().parse::<i64>().ok(),
            other => other.as_int(),
        };
        match self {
            NumberRange::Integer | NumberRange::Int64 => integer().is_some(),
            NumberRange::Int32 => integer().is_some_and(|integer| i32::try_from(integer).is_ok()),
            NumberRange::Float => !matches!(number, Value::Float(number) if (*number as f32).is_infinite()),
            NumberRange::Double => true,
        }
    }
}

impl fmt::Display for NumberRange {
    /// Writes `integer with format int32`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ty = if matches!(self, NumberRange::Float | NumberRange::Double) { "number" } else { "integer" };
        match self.format() {
            Some(format) => write!(f, "{ty} with format {format}"),
            None => write!(f, "{ty} (default format)"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_end_at_the_limits_of_their_format() {
        for (range, inside, outside) in [
            (NumberRange::Int32, Value::Int(2_147_483_647), Value::Int(2_147_483_648)),
            (NumberRange::Int32, Value::Float(-2_147_483_648.0), Value::Float(4_294_967_295.0)),
            (NumberRange::Int64, Value::Int(i64::MAX), Value::Float(i64::MAX as f64)),
            (NumberRange::Int64, Value::Int(i64::MIN), Value::Float(i64::MIN as f64)),
            (NumberRange::Integer, Value::Float(2.0), Value::Float(0.5)),
            (NumberRange::Float, Value::Float(3.4e38), Value::Float(3.5e38)),
        ] {
            assert!(range.contains(&inside) && !range.contains(&outside), "{range}: {inside:?}, {outside:?}");
        }
    }
}
