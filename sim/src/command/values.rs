//! Parses the values of arguments.

use std::ops::Range;
use std::time::Duration;

pub(super) fn number(text: &str) -> Result<u64, String> {
    let parsed = match text.strip_prefix("0x") {
        Some(digits) => u64::from_str_radix(digits, 16),
        None => text.parse(),
    };
    parsed.map_err(|error| format!("{error}; use a decimal number, or 0x and hexadecimal digits"))
}

pub(super) fn seeds(text: &str) -> Result<Range<u64>, String> {
    let range = match text.split_once("..") {
        Some((first, end)) => number(first)?..number(end)?,
        None => 0..number(text)?,
    };
    if range.is_empty() { Err("the range is empty".to_owned()) } else { Ok(range) }
}

pub(super) fn shard(text: &str) -> Result<(u64, u64), String> {
    let (part, parts) = text.split_once('/').ok_or("use K/N, such as 2/8")?;
    let (part, parts) = (number(part)?, number(parts)?);
    if (1..=parts).contains(&part) {
        Ok((part - 1, parts))
    } else {
        Err(format!("part {part} of {parts} does not exist"))
    }
}

/// Returns parts per million. The text is such a number, or a percentage.
pub(super) fn rate(text: &str) -> Result<u32, String> {
    let ppm = match text.strip_suffix('%') {
        Some(percent) => percent_as_ppm(percent),
        None => text.parse().ok(),
    };
    ppm.filter(|ppm| *ppm <= 1_000_000).ok_or_else(|| {
        "use 0% to 100% with at most four decimals, or 0 to 1000000 parts per million".to_owned()
    })
}

fn percent_as_ppm(text: &str) -> Option<u32> {
    let (whole, decimals) = text.split_once('.').unwrap_or((text, ""));
    if decimals.len() > 4 || !text.ends_with(|last: char| last.is_ascii_digit()) {
        return None;
    }
    format!("0{whole}{decimals:0<4}").parse().ok()
}

pub(super) fn duration(text: &str) -> Result<Duration, String> {
    let digits = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let (count, unit) = text.split_at(digits);
    let count: u64 =
        count.parse().map_err(|_| "use a number and a unit, such as 90s".to_owned())?;
    let micros = match unit {
        "us" => 1,
        "ms" => 1_000,
        "" | "s" => 1_000_000,
        "m" => 60_000_000,
        "h" => 3_600_000_000,
        _ => return Err(format!("unknown unit {unit:?}; use us, ms, s, m or h")),
    };
    let whole = count.checked_mul(micros).ok_or("the time is too long")?;
    Ok(Duration::from_micros(whole))
}

pub(super) fn round_trip(text: &str) -> Result<Duration, String> {
    let time = duration(text)?;
    if time > Duration::from_secs(2) {
        return Err("use at most 2s, with a unit, such as 150ms".to_owned());
    }
    Ok(time)
}

/// A fault of a measurement lasts 10 s, and an election may take two timeouts.
pub(super) fn election_timeout(text: &str) -> Result<Duration, String> {
    let time = duration(text)?;
    if !(Duration::from_millis(200)..=Duration::from_secs(5)).contains(&time) {
        return Err("use 200ms to 5s, with a unit".to_owned());
    }
    Ok(time)
}

/// Returns the duration in microseconds.
pub(super) fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}
