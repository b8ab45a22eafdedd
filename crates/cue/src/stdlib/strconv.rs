//! Package `strconv`.

use super::{Package, Returned};
use crate::Kinds;
use crate::eval::{Atom, Call, Function, Outcome};
use crate::number::{MAX_DIGITS, Number};
use num_bigint::{BigInt, Sign};
use object::go::{is_print, quote, quote_char};

pub(super) const PACKAGE: Package = Package {
    path: "strconv",
    functions: &[
        Function::new("strconv.Atoi", 1, |c| c.ok(parse_int(c, 10)?)),
        Function::new("strconv.FormatBool", 1, |c| c.ok(c.bool(0)?.to_string())),
        Function::new("strconv.FormatFloat", 4, format_float),
        Function::new("strconv.FormatInt", 2, format_int),
        Function::new("strconv.FormatUint", 2, format_int),
        Function::validator("strconv.IsGraphic", 1, Kinds::INT, |c| c.ok(is_graphic(rune(c)?))),
        Function::validator("strconv.IsPrint", 1, Kinds::INT, |c| c.ok(is_print(rune(c)?))),
        Function::validator("strconv.ParseBool", 1, Kinds::STRING, |c| match c.string(0)? {
            "1" | "t" | "T" | "true" | "TRUE" | "True" => c.ok(true),
            "0" | "f" | "F" | "false" | "FALSE" | "False" => c.ok(false),
            _ => parsed(c, None),
        }),
        Function::new("strconv.ParseFloat", 2, |c| {
            let text = c.string(0)?;
            c.ok(parsed(
                c,
                if c.int::<i64>(1)? == 32 { text.parse::<f32>().map(f64::from) } else { text.parse() }.ok(),
            )?)
        }),
        Function::new("strconv.ParseInt", 3, |c| {
            let value = parse_int(c, c.int(1)?)?;
            let bits = if value.sign() == Sign::Minus { (!&value).bits() } else { value.bits() };
            sized(c, value, bits + 1)
        }),
        Function::new("strconv.ParseUint", 3, |c| {
            let value = parsed(c, Some(parse_int(c, c.int(1)?)?).filter(|value| value.sign() != Sign::Minus))?;
            let bits = value.bits();
            sized(c, value, bits)
        }),
        Function::new("strconv.ParseNumber", 1, |c| c.ok(parsed(c, Number::parse(c.string(0)?))?)),
        Function::new("strconv.Quote", 1, |c| c.ok(quote(c.string(0)?))),
        Function::new("strconv.QuoteToASCII", 1, |c| c.ok(to_ascii(&quote(c.string(0)?)))),
        Function::new("strconv.QuoteToGraphic", 1, |c| c.ok(quote_graphic(c.string(0)?))),
        Function::new("strconv.QuoteRune", 1, |c| c.ok(quote_char(rune(c)?))),
        Function::new("strconv.QuoteRuneToASCII", 1, |c| c.ok(to_ascii(&quote_char(rune(c)?)))),
        Function::new("strconv.QuoteRuneToGraphic", 1, |c| {
            let rune = rune(c)?;
            c.ok(if is_wide_space(rune) { format!("'{rune}'") } else { quote_char(rune) })
        }),
        Function::new("strconv.Unquote", 1, |c| c.ok(parsed(c, crate::syntax::unquote(c.string(0)?))?)),
    ],
    constants: &[("IntSize", "64")],
};

fn parsed<'a, T>(c: &Call<'a, '_>, value: Option<T>) -> Outcome<'a, T> {
    let text = c.string(0)?;
    value.ok_or_else(|| c.error(format_args!("parsing {text:?}: invalid syntax")))
}

fn sized<'a>(c: &Call<'a, '_>, value: BigInt, bits: u64) -> Returned<'a> {
    match c.int::<u64>(2)? {
        size if size == 0 || bits <= size => c.ok(value),
        size => Err(c.error(format_args!("{value} does not fit {size} bits"))),
    }
}

const DIGITS: &[u8] = b"0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";

fn checked_base<'a>(c: &Call<'a, '_>, base: u32) -> Outcome<'a, u32> {
    if (2..=DIGITS.len() as u32).contains(&base) { Ok(base) } else { Err(c.error(format_args!("invalid base {base}"))) }
}

/// Parses the first argument. With base 0, a prefix selects the base.
fn parse_int<'a>(c: &Call<'a, '_>, base: u32) -> Outcome<'a, BigInt> {
    let text = c.string(0)?;
    let mut digits = text.strip_prefix(['+', '-']).unwrap_or(text).as_bytes().to_vec();
    if base <= 36 {
        digits.make_ascii_lowercase();
    }
    digits.retain(|&digit| base != 0 || digit != b'_');
    let (base, digits) = match (base, &digits[..]) {
        (0, [b'0', b'x', digits @ ..]) => (16, digits),
        (0, [b'0', b'b', digits @ ..]) => (2, digits),
        (0, [b'0', b'o', digits @ ..] | digits @ [b'0', ..]) => (8, digits),
        (0, digits) => (10, digits),
        (_, digits) => (checked_base(c, base)?, digits),
    };
    let values: Option<Vec<_>> =
        digits.iter().map(|digit| Some(DIGITS.iter().position(|own| own == digit)? as u8)).collect();
    let values = values.filter(|values| (1..=MAX_DIGITS as usize).contains(&values.len()));
    let sign = if text.starts_with('-') { Sign::Minus } else { Sign::Plus };
    parsed(c, values.and_then(|values| BigInt::from_radix_be(sign, &values, base)))
}

fn format_int<'a>(c: &Call<'a, '_>) -> Returned<'a> {
    let (sign, values) = c.big_int(0)?.to_radix_be(checked_base(c, c.int(1)?)?);
    let digits = values.into_iter().map(|value| char::from(DIGITS[usize::from(value)]));
    c.ok((sign == Sign::Minus).then_some('-').into_iter().chain(digits).collect::<String>())
}

fn format_float<'a>(c: &Call<'a, '_>) -> Returned<'a> {
    let format = match c.atom(1, Kinds::INT | Kinds::STRING)? {
        Atom::String(letter) if letter.len() == 1 => letter.as_bytes()[0],
        _ => c.int(1)?,
    };
    let precision = usize::try_from(c.int::<i16>(2)?).ok();
    let text = match (c.int::<i64>(3)?, c.float(0)?) {
        (32, value) => float_text(value as f32, format.to_ascii_lowercase(), precision),
        (64, value) => float_text(value, format.to_ascii_lowercase(), precision),
        (size, _) => return Err(c.error(format_args!("invalid bit size {size}"))),
    };
    let text = text.ok_or_else(|| c.error("the supported formats are e, E, f, g and G"))?;
    c.ok(if format.is_ascii_uppercase() { text.to_uppercase() } else { text })
}

fn float_text(
    value: impl std::fmt::Display + std::fmt::LowerExp,
    format: u8,
    precision: Option<usize>,
) -> Option<String> {
    let fixed = |digits: Option<usize>| digits.map_or_else(|| format!("{value}"), |digits| format!("{value:.digits$}"));
    let fraction_digits = if format == b'g' { precision.map(|digits| digits.saturating_sub(1)) } else { precision };
    let scientific = fraction_digits.map_or_else(|| format!("{value:e}"), |digits| format!("{value:.digits$e}"));
    let (mantissa, exponent) = scientific.split_once('e')?;
    let exponent: i64 = exponent.parse().ok()?;
    let trimmed = |text: &str| {
        if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { text }.to_owned()
    };
    Some(match format {
        b'f' => fixed(precision),
        b'e' => format!("{mantissa}e{exponent:+03}"),
        b'g' if exponent < -4 || exponent > fraction_digits.unwrap_or(5) as i64 => {
            format!("{}e{exponent:+03}", trimmed(mantissa))
        }
        b'g' => trimmed(&fixed(fraction_digits.map(|digits| (digits as i64 - exponent) as usize))),
        _ => return None,
    })
}

fn rune<'a>(c: &Call<'a, '_>) -> Outcome<'a, char> {
    Ok(char::from_u32(c.int::<i32>(0)? as u32).unwrap_or(char::REPLACEMENT_CHARACTER))
}

/// Returns whether a character is graphic, but not printable.
fn is_wide_space(rune: char) -> bool {
    rune.is_whitespace() && !rune.is_control() && !matches!(rune, ' ' | '\u{2028}' | '\u{2029}')
}

fn is_graphic(rune: char) -> bool {
    is_print(rune) || is_wide_space(rune)
}

fn quote_graphic(text: &str) -> String {
    let mut out = String::from('"');
    for part in text.split_inclusive(is_wide_space) {
        let (plain, space) = part.split_at(part.trim_end_matches(is_wide_space).len());
        let quoted = quote(plain);
        out.extend([&quoted[1..quoted.len() - 1], space]);
    }
    out + "\""
}

fn to_ascii(quoted: &str) -> String {
    let mut out = String::new();
    for rune in quoted.chars() {
        match u32::from(rune) {
            ..0x80 => out.push(rune),
            code @ 0x80..0x1_0000 => out.push_str(&format!("\\u{code:04x}")),
            code => out.push_str(&format!("\\U{code:08x}")),
        }
    }
    out
}
