//! Package `math`. Powers and logarithms are decimal; the other transcendental functions use 64-bit floats, as in CUE.

use super::{Package, Returned};
use crate::Kinds;
use crate::eval::{Call, Function, Outcome};
use crate::number::{MAX_DIGITS, Number, PRECISION, round};
use bigdecimal::{BigDecimal, RoundingMode};
use num_bigint::BigInt;
use num_traits::{Euclid, One, Signed, ToPrimitive, Zero};

pub(super) const PACKAGE: Package = Package {
    path: "math",
    functions: &[
        Function::new("math.Ceil", 1, |c| to_int(c, RoundingMode::Ceiling)),
        Function::new("math.Floor", 1, |c| to_int(c, RoundingMode::Floor)),
        Function::new("math.Round", 1, |c| to_int(c, RoundingMode::HalfUp)),
        Function::new("math.RoundToEven", 1, |c| to_int(c, RoundingMode::HalfEven)),
        Function::new("math.Trunc", 1, |c| to_int(c, RoundingMode::Down)),
        Function::new("math.Abs", 1, |c| c.ok(Number::reduced(&c.number(0)?.value.abs()))),
        Function::new("math.Copysign", 2, |c| {
            let magnitude = c.number(0)?.value.abs();
            c.ok(Number::reduced(&if c.number(1)?.value.is_negative() { -magnitude } else { magnitude }))
        }),
        Function::new("math.Dim", 2, |c| {
            c.ok(Number::reduced(&c.number(0)?.subtract(&c.number(1)?).value.max(0.into())))
        }),
        Function::validator("math.Signbit", 1, Kinds::NUMBER, |c| c.ok(c.number(0)?.value.is_negative())),
        Function::validator("math.MultipleOf", 2, Kinds::NUMBER, |c| {
            let (x, y) = (c.number(0)?.value, c.number(1)?.value);
            if y.is_zero() { Err(c.error("division by zero")) } else { c.ok((x % y).is_zero()) }
        }),
        Function::new("math.Jacobi", 2, jacobi),
        Function::new("math.Cbrt", 1, |c| {
            c.evaluator.charge(SERIES_STEPS)?;
            c.ok(Number::reduced(&working(c.number(0)?.value).cbrt()))
        }),
        Function::new("math.Exp", 1, |c| c.ok(Number::reduced(&exp(c, &c.number(0)?.value)?))),
        Function::new("math.Exp2", 1, |c| power(c, &2.into(), &c.number(0)?.value)),
        Function::new("math.Pow", 2, |c| power(c, &c.number(0)?.value, &c.number(1)?.value)),
        Function::new("math.Pow10", 1, |c| power(c, &10.into(), &c.int::<i32>(0)?.into())),
        Function::new("math.Log", 1, |c| c.ok(Number::reduced(&ln(c, &c.number(0)?.value)?))),
        Function::new("math.Log2", 1, |c| logarithm(c, 2)),
        Function::new("math.Log10", 1, |c| logarithm(c, 10)),
        Function::new("math.Ilogb", 1, |c| c.ok(i64::from(libm::ilogb(c.float(0)?)))),
        Function::new("math.Logb", 1, |c| c.ok(c.float(0)?.abs().log2().floor())),
        Function::new("math.Ldexp", 2, |c| c.ok(libm::ldexp(c.float(0)?, c.int(1)?))),
        Function::new("math.Jn", 2, |c| c.ok(libm::jn(c.int::<i8>(0)?.into(), c.float(1)?))),
        Function::new("math.Yn", 2, |c| c.ok(libm::yn(c.int::<i8>(0)?.into(), c.float(1)?))),
        Function::new("math.Acos", 1, |c| c.ok(libm::acos(c.float(0)?))),
        Function::new("math.Acosh", 1, |c| c.ok(libm::acosh(c.float(0)?))),
        Function::new("math.Asin", 1, |c| c.ok(libm::asin(c.float(0)?))),
        Function::new("math.Asinh", 1, |c| c.ok(libm::asinh(c.float(0)?))),
        Function::new("math.Atan", 1, |c| c.ok(libm::atan(c.float(0)?))),
        Function::new("math.Atanh", 1, |c| c.ok(libm::atanh(c.float(0)?))),
        Function::new("math.Cos", 1, |c| c.ok(libm::cos(c.float(0)?))),
        Function::new("math.Cosh", 1, |c| c.ok(libm::cosh(c.float(0)?))),
        Function::new("math.Erf", 1, |c| c.ok(libm::erf(c.float(0)?))),
        Function::new("math.Erfc", 1, |c| c.ok(libm::erfc(c.float(0)?))),
        Function::new("math.Expm1", 1, |c| c.ok(libm::expm1(c.float(0)?))),
        Function::new("math.Gamma", 1, |c| c.ok(libm::tgamma(c.float(0)?))),
        Function::new("math.J0", 1, |c| c.ok(libm::j0(c.float(0)?))),
        Function::new("math.J1", 1, |c| c.ok(libm::j1(c.float(0)?))),
        Function::new("math.Log1p", 1, |c| c.ok(libm::log1p(c.float(0)?))),
        Function::new("math.Sin", 1, |c| c.ok(libm::sin(c.float(0)?))),
        Function::new("math.Sinh", 1, |c| c.ok(libm::sinh(c.float(0)?))),
        Function::new("math.Sqrt", 1, |c| c.ok(libm::sqrt(c.float(0)?))),
        Function::new("math.Tan", 1, |c| c.ok(libm::tan(c.float(0)?))),
        Function::new("math.Tanh", 1, |c| c.ok(libm::tanh(c.float(0)?))),
        Function::new("math.Y0", 1, |c| c.ok(libm::y0(c.float(0)?))),
        Function::new("math.Y1", 1, |c| c.ok(libm::y1(c.float(0)?))),
        Function::new("math.Atan2", 2, |c| c.ok(libm::atan2(c.float(0)?, c.float(1)?))),
        Function::new("math.Hypot", 2, |c| c.ok(libm::hypot(c.float(0)?, c.float(1)?))),
        Function::new("math.Mod", 2, |c| c.ok(libm::fmod(c.float(0)?, c.float(1)?))),
        Function::new("math.Remainder", 2, |c| c.ok(libm::remainder(c.float(0)?, c.float(1)?))),
    ],
    constants: &[
        ("Above", "1"),
        ("AwayFromZero", "3"),
        ("Below", "-1"),
        ("E", "2.71828182845904523536028747135266249775724709369995957496696763"),
        ("Exact", "0"),
        ("Ln10", "2.3025850929940456840179914546843642076011014886287729760333278"),
        ("Ln2", "0.693147180559945309417232121458176568075500134360255254120680009"),
        ("Log10E", "0.43429448190325182765112891891660508229439700580366656611445378"),
        ("Log2E", "1.442695040888963407359924681001892137426645954152985934135449408"),
        ("MaxBase", "62"),
        ("MaxExp", "2147483647"),
        ("MaxPrec", "4294967295"),
        ("MinExp", "-2147483648"),
        ("Phi", "1.61803398874989484820458683436563811772030917980576286213544861"),
        ("Pi", "3.14159265358979323846264338327950288419716939937510582097494459"),
        ("Sqrt2", "1.41421356237309504880168872420969807856967187537694807317667974"),
        ("SqrtE", "1.64872127070012814684865078781416357165377610071014801157507931"),
        ("SqrtPhi", "1.27201964951406896425242246173749149171560804184009624861664038"),
        ("SqrtPi", "1.77245385090551602729816748334114518279754945612238712821380779"),
        ("ToNearestAway", "1"),
        ("ToNearestEven", "0"),
        ("ToNegativeInf", "4"),
        ("ToPositiveInf", "5"),
        ("ToZero", "2"),
    ],
};

/// The cost of summing one power series.
const SERIES_STEPS: usize = 10_000;

fn to_int<'a>(c: &Call<'a, '_>, mode: RoundingMode) -> Returned<'a> {
    c.ok(Number { value: c.number(0)?.value.with_scale_round(0, mode), is_int: true })
}

/// Rounds an intermediate result, keeping enough digits for the final one to be exact.
fn working(value: BigDecimal) -> BigDecimal {
    round(value, 2 * PRECISION)
}

fn exp<'a>(c: &Call<'a, '_>, x: &BigDecimal) -> Outcome<'a, BigDecimal> {
    const HALVINGS: u32 = 24;
    c.evaluator.charge(SERIES_STEPS)?;
    if x.abs() > 2 * MAX_DIGITS {
        return Err(c.error("number is out of range"));
    }
    let small = (x / BigDecimal::from(1 << HALVINGS)).with_scale(2 * PRECISION as i64);
    let series = (1..20).rfold(BigDecimal::one(), |sum, n| working(sum * &small / BigDecimal::from(n) + 1));
    Ok((0..HALVINGS).fold(series, |value, _| working(value.square())))
}

/// Refines a 64-bit estimate by Halley's method, which triples the correct digits in each round.
fn ln<'a>(c: &Call<'a, '_>, x: &BigDecimal) -> Outcome<'a, BigDecimal> {
    if x.is_one() {
        return Ok(BigDecimal::zero());
    }
    let (digits, scale) = working(x.clone()).into_bigint_and_scale();
    let estimate =
        digits.to_f64().and_then(|digits| Number::from_f64(digits.ln() - scale as f64 * std::f64::consts::LN_10));
    let estimate = estimate.ok_or_else(|| c.error("the argument must be positive"))?;
    (0..2).try_fold(estimate.value, |y, _| {
        let power = exp(c, &y)?;
        Ok(working(y + working(x - &power).double() / working(x + &power)))
    })
}

fn logarithm<'a>(c: &Call<'a, '_>, base: i32) -> Returned<'a> {
    c.ok(Number::reduced(&(ln(c, &c.number(0)?.value)? / ln(c, &base.into())?)))
}

fn power<'a>(c: &Call<'a, '_>, base: &BigDecimal, exponent: &BigDecimal) -> Returned<'a> {
    let result = match exponent.to_i32().filter(|_| exponent.is_integer()) {
        _ if base.is_zero() && exponent.is_positive() => BigDecimal::zero(),
        _ if base.is_zero() => return Err(c.error("the exponent of zero must be positive")),
        Some(exponent) => {
            c.evaluator.charge(SERIES_STEPS / 20)?;
            let base = working(if exponent < 0 { BigDecimal::one() / working(base.clone()) } else { base.clone() });
            (0..32).rfold(BigDecimal::one(), |result, bit| {
                working(if exponent.unsigned_abs() >> bit & 1 == 1 { result.square() * &base } else { result.square() })
            })
        }
        None => exp(c, &working(ln(c, base)? * exponent))?,
    };
    c.ok(Number::reduced(&result))
}

fn jacobi<'a>(c: &Call<'a, '_>) -> Returned<'a> {
    let (mut a, mut n) = (c.big_int(0)?, c.big_int(1)?);
    if !n.bit(0) {
        return Err(c.error("the second argument must be odd"));
    }
    let mut is_negative = a.is_negative() && n.is_negative();
    n = n.abs();
    a = a.rem_euclid(&n);
    while let Some(twos) = a.trailing_zeros() {
        c.evaluator.charge(1 + n.bits() as usize / 64)?;
        a >>= twos;
        is_negative ^= (twos % 2 == 1 && n.bit(1) != n.bit(2)) ^ (a.bit(1) && n.bit(1));
        (a, n) = (n % &a, a);
    }
    c.ok(BigInt::from(n.is_one()) * if is_negative { -1_i64 } else { 1 })
}
