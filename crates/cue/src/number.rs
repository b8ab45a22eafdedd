//! Integers of arbitrary size and decimal floats.

use bigdecimal::{BigDecimal, RoundingMode};
use num_bigint::BigInt;
use num_traits::{Signed, ToPrimitive, Zero};
use std::fmt;
use std::num::NonZeroU64;

/// Significant digits in the result of a float operation.
pub const PRECISION: u64 = 34;
/// The limit for digits and exponents. It keeps every single operation short.
pub const MAX_DIGITS: u64 = 10_000;

/// A number and its type. Integers have scale 0.
#[derive(Clone, Debug)]
pub struct Number {
    pub value: BigDecimal,
    pub is_int: bool,
}

impl Number {
    pub fn int(value: impl Into<BigInt>) -> Self {
        Number { value: BigDecimal::new(value.into(), 0), is_int: true }
    }

    /// Returns a float, rounded to [`PRECISION`].
    pub fn float(value: BigDecimal) -> Self {
        Number { value: round(value, PRECISION), is_int: false }
    }

    /// Returns an integer if `value` is a whole number within [`PRECISION`], and a float otherwise.
    pub fn inferred(value: BigDecimal) -> Self {
        Some(Self::reduced(&value)).filter(|number| number.is_int).unwrap_or_else(|| Number::float(value))
    }

    /// Rounds to [`PRECISION`] and removes trailing zeros. A whole number that is exact becomes an integer.
    pub fn reduced(value: &BigDecimal) -> Self {
        let value = round(value.clone(), PRECISION).normalized();
        let scale = value.fractional_digit_count();
        let is_int = scale <= 0 && value.digits() + scale.unsigned_abs() <= PRECISION;
        Number { value: if is_int { value.with_scale(0) } else { value }, is_int }
    }

    /// Returns the shortest float that reads back as `value`, or `None` if it is not finite.
    pub fn from_f64(value: f64) -> Option<Self> {
        Some(Number { value: format!("{value:e}").parse().ok()?, is_int: false })
    }

    /// Parses a CUE number literal with an optional sign.
    pub fn parse(text: &str) -> Option<Self> {
        let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
        let is_plausible = digits.starts_with(|c: char| c.is_ascii_digit() || c == '.') && !digits.ends_with('_');
        if !is_plausible || digits.len() as u64 > MAX_DIGITS || digits.contains("__") {
            return None;
        }
        let mut number = Self::parse_unsigned(&digits.replace('_', ""))?;
        if text.starts_with('-') {
            number.value = -number.value;
        }
        number.is_in_range().then_some(number)
    }

    fn parse_unsigned(text: &str) -> Option<Self> {
        for (prefix, radix) in [("0x", 16), ("0X", 16), ("0o", 8), ("0b", 2)] {
            if let Some(digits) = text.strip_prefix(prefix) {
                return BigInt::parse_bytes(digits.as_bytes(), radix).map(Number::int);
            }
        }
        let (rest, base) = text.strip_suffix('i').map_or((text, 1000_i64), |rest| (rest, 1024));
        for (suffix, power) in "KMGTP".chars().zip(1..) {
            if let Some(digits) = rest.strip_suffix(suffix).filter(|digits| !digits.contains(['e', 'E'])) {
                let value = digits.parse::<BigDecimal>().ok()? * BigDecimal::from(base.pow(power));
                return value.is_integer().then(|| Number { value: value.with_scale(0), is_int: true });
            }
        }
        let is_int = !text.contains(['.', 'e', 'E']);
        if is_int && text.len() > 1 && text.starts_with('0') {
            return None;
        }
        Some(Number { value: text.parse().ok()?, is_int })
    }

    /// Returns about how many digits the number has when written without an exponent.
    pub fn size(&self) -> u64 {
        let (digits, scale) = self.value.as_bigint_and_scale();
        (digits.bits() * 3 / 10).max(scale.unsigned_abs())
    }

    pub fn is_in_range(&self) -> bool {
        self.size() <= MAX_DIGITS
    }

    /// Returns the value of an integer that fits 64 bits.
    pub fn small(&self) -> Option<i64> {
        if self.is_int { self.value.to_i64() } else { None }
    }

    pub fn truncated(&self) -> BigInt {
        self.value.with_scale(0).into_bigint_and_scale().0
    }

    pub fn to_f64(&self) -> f64 {
        self.to_string().parse().unwrap_or(f64::NAN)
    }

    pub fn add(&self, other: &Number) -> Number {
        self.sum(other, &self.value + &other.value)
    }

    pub fn subtract(&self, other: &Number) -> Number {
        self.sum(other, &self.value - &other.value)
    }

    fn sum(&self, other: &Number, value: BigDecimal) -> Number {
        let scale = self.value.fractional_digit_count().max(other.value.fractional_digit_count());
        self.result(other, value.with_scale(scale))
    }

    pub fn multiply(&self, other: &Number) -> Number {
        let ((a, a_scale), (b, b_scale)) = (self.value.as_bigint_and_scale(), other.value.as_bigint_and_scale());
        self.result(other, BigDecimal::new(&*a * &*b, a_scale + b_scale))
    }

    /// Returns the quotient as a float, or `None` if `other` is zero.
    pub fn divide(&self, other: &Number) -> Option<Number> {
        if other.value.is_zero() {
            return None;
        }
        let value = round(&self.value / &other.value, PRECISION).normalized();
        let scale = value.fractional_digit_count();
        Some(Number::float(if scale <= 0 && !value.is_zero() { value.with_scale(scale + 1) } else { value }))
    }

    fn result(&self, other: &Number, value: BigDecimal) -> Number {
        if self.is_int && other.is_int { Number { value, is_int: true } } else { Number::float(value) }
    }
}

/// Rounds to at most `digits` significant digits.
pub fn round(value: BigDecimal, digits: u64) -> BigDecimal {
    match NonZeroU64::new(digits) {
        Some(precision) if value.digits() > digits => value.with_precision_round(precision, RoundingMode::HalfUp),
        _ => value,
    }
}

/// The scientific string of the General Decimal Arithmetic specification.
impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (coefficient, scale) = self.value.as_bigint_and_scale();
        let digits = coefficient.magnitude().to_string();
        let sign = if coefficient.is_negative() { "-" } else { "" };
        let whole = digits.len() as i64 - scale;
        if scale == 0 {
            write!(f, "{sign}{digits}")
        } else if scale < 0 || whole < -5 {
            let (first, rest) = digits.split_at(1);
            write!(f, "{sign}{first}{}{rest}E{:+}", if rest.is_empty() { "" } else { "." }, whole - 1)
        } else if whole > 0 {
            let (whole, fraction) = digits.split_at(whole as usize);
            write!(f, "{sign}{whole}.{fraction}")
        } else {
            write!(f, "{sign}0.{}{digits}", "0".repeat(-whole as usize))
        }
    }
}
