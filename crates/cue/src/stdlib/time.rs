//! Package `time`. Times are RFC 3339 strings and durations are nanoseconds. There is no current time.

use super::{Package, Returned};
use crate::Kinds;
use crate::eval::{Call, Function, Outcome};
use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};

pub(super) const PACKAGE: Package = Package {
    path: "time",
    functions: &[
        Function::validator("time.Duration", 1, Kinds::STRING, |c| {
            c.result(goformat::duration::parse(c.string(0)?).map(|_| true))
        }),
        Function::validator("time.Format", 2, Kinds::STRING, |c| parse(c, c.string(1)?, 0).and(c.ok(true))),
        Function::validator("time.Time", 1, Kinds::STRING, |c| parse(c, RFC3339_NANO, 0).and(c.ok(true))),
        Function::new("time.FormatDuration", 1, |c| c.ok(gotime::duration_string(c.int(0)?))),
        Function::new("time.FormatString", 2, |c| {
            c.ok(gotime::format(&parse(c, RFC3339_NANO, 1)?, checked_layout(c, c.string(0)?)?))
        }),
        Function::new("time.Parse", 2, |c| c.ok(in_utc(parse(c, c.string(0)?, 1)?.timestamp()))),
        Function::new("time.ParseDuration", 1, |c| c.result(goformat::duration::parse(c.string(0)?))),
        Function::new("time.Split", 1, split),
        Function::new("time.Unix", 2, |c| {
            const SECOND: i64 = 1_000_000_000;
            let (seconds, nanos) = (c.int::<i64>(0)?, c.int::<i64>(1)?);
            c.result(Timestamp::new(seconds.saturating_add(nanos / SECOND), (nanos % SECOND) as i32).map(in_utc))
        }),
    ],
    constants: &[
        ("Nanosecond", "1"),
        ("Microsecond", "1000"),
        ("Millisecond", "1000000"),
        ("Second", "1000000000"),
        ("Minute", "60000000000"),
        ("Hour", "3600000000000"),
        ("ANSIC", "\"Mon Jan _2 15:04:05 2006\""),
        ("UnixDate", "\"Mon Jan _2 15:04:05 MST 2006\""),
        ("RubyDate", "\"Mon Jan 02 15:04:05 -0700 2006\""),
        ("RFC822", "\"02 Jan 06 15:04 MST\""),
        ("RFC822Z", "\"02 Jan 06 15:04 -0700\""),
        ("RFC850", "\"Monday, 02-Jan-06 15:04:05 MST\""),
        ("RFC1123", "\"Mon, 02 Jan 2006 15:04:05 MST\""),
        ("RFC1123Z", "\"Mon, 02 Jan 2006 15:04:05 -0700\""),
        ("RFC3339", "\"2006-01-02T15:04:05Z07:00\""),
        ("RFC3339Nano", "\"2006-01-02T15:04:05.999999999Z07:00\""),
        ("RFC3339Date", "\"2006-01-02\""),
        ("Kitchen", "\"3:04PM\""),
        ("Kitchen24", "\"15:04\""),
        ("January", "1"),
        ("February", "2"),
        ("March", "3"),
        ("April", "4"),
        ("May", "5"),
        ("June", "6"),
        ("July", "7"),
        ("August", "8"),
        ("September", "9"),
        ("October", "10"),
        ("November", "11"),
        ("December", "12"),
        ("Sunday", "0"),
        ("Monday", "1"),
        ("Tuesday", "2"),
        ("Wednesday", "3"),
        ("Thursday", "4"),
        ("Friday", "5"),
        ("Saturday", "6"),
    ],
};

const RFC3339_NANO: &str = "2006-01-02T15:04:05.999999999Z07:00";

fn checked_layout<'a>(c: &Call<'a, '_>, layout: &'a str) -> Outcome<'a, &'a str> {
    c.evaluator.charge(4 * layout.len()).map(|()| layout)
}

fn parse<'a>(c: &Call<'a, '_>, layout: &'a str, index: usize) -> Outcome<'a, ZonedDateTime> {
    gotime::parse(checked_layout(c, layout)?, c.string(index)?, &TimeZone::UTC).map_err(|error| c.error(error))
}

fn in_utc(time: Timestamp) -> String {
    gotime::format(&time.to_zoned_datetime(TimeZone::UTC), RFC3339_NANO)
}

fn split<'a>(c: &Call<'a, '_>) -> Returned<'a> {
    let time = parse(c, RFC3339_NANO, 0)?;
    c.structure([
        ("year", i64::from(time.year())),
        ("month", time.month().into()),
        ("day", time.day().into()),
        ("hour", time.hour().into()),
        ("minute", time.minute().into()),
        ("second", time.second().into()),
        ("nanosecond", time.subsec_nanosecond().into()),
    ])
}
