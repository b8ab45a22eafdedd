//! The stabilization windows and rate limits, which turn a recommendation into a number of replicas.

use super::decide::Input;
use jiff::{SignedDuration, Timestamp};
use kinds::read::Read;
use object::Value;

/// The longest period of a scaling policy that validation accepts.
const LONGEST_PERIOD: SignedDuration = SignedDuration::from_secs(1800);

/// The reason and the message of a condition.
pub type Explanation = (&'static str, &'static str);

const READY: Explanation = ("ReadyForNewScale", "recommended size matches current size");
const HELD_UP: Explanation = (
    "ScaleDownStabilized",
    "recent recommendations were higher than current one, applying the highest recent recommendation",
);
const HELD_DOWN: Explanation = (
    "ScaleUpStabilized",
    "recent recommendations were lower than current one, applying the lowest recent recommendation",
);
const WITHIN_RANGE: Explanation = ("DesiredWithinRange", "the desired count is within the acceptable range");
const TOO_MANY: Explanation = ("TooManyReplicas", "the desired replica count is more than the maximum replica count");
const TOO_FEW: Explanation = ("TooFewReplicas", "the desired replica count is less than the minimum replica count");
const UP_LIMIT: Explanation =
    ("ScaleUpLimit", "the desired replica count is increasing faster than the maximum scale rate");
const DOWN_LIMIT: Explanation =
    ("ScaleDownLimit", "the desired replica count is decreasing faster than the maximum scale rate");

/// The recent past of one autoscaler.
#[derive(Clone, Debug, Default)]
pub struct History {
    recommendations: Vec<(Timestamp, i64)>,
    /// The numbers of replicas that were added, or removed if negative.
    changes: Vec<(Timestamp, i64)>,
}

impl History {
    /// Counts the current size as the first recommendation, so that a restart does not skip the stabilization.
    pub fn begin(&mut self, replicas: i64, now: Timestamp) {
        if self.recommendations.is_empty() {
            self.recommendations.push((now, replicas));
        }
    }

    pub fn record_change(&mut self, change: i64, now: Timestamp) {
        self.changes.retain(|(time, _)| now.duration_since(*time) < LONGEST_PERIOD);
        self.changes.push((now, change));
    }

    /// Records a recommendation, and returns the one that the stabilization windows allow.
    pub fn stabilize(&mut self, input: &Input<'_>, recommended: i64) -> (i64, Explanation) {
        let behavior = input.autoscaler.sub("spec").sub("behavior");
        let window = |direction: &str| {
            behavior.sub(direction).opt_int("stabilizationWindowSeconds").map(SignedDuration::from_secs)
        };
        let default = SignedDuration::try_from(input.settings.downscale_stabilization).unwrap_or(SignedDuration::MAX);
        let (up, down) = (window("scaleUp").unwrap_or_default(), window("scaleDown").unwrap_or(default));
        self.recommendations.retain(|(time, _)| input.now.duration_since(*time) < up.max(down));
        let within = |window: SignedDuration| {
            let recent = self.recommendations.iter().filter(move |(time, _)| input.now.duration_since(*time) < window);
            recent.map(|(_, replicas)| *replicas)
        };
        let (lowest, highest) = (within(up).fold(recommended, i64::min), within(down).fold(recommended, i64::max));
        self.recommendations.push((input.now, recommended));
        let stabilized = if behavior.is_null() { highest } else { input.replicas().clamp(lowest, highest) };
        let is_held_down = !behavior.is_null() && recommended >= input.replicas();
        (
            stabilized,
            if stabilized == recommended {
                READY
            } else if is_held_down {
                HELD_DOWN
            } else {
                HELD_UP
            },
        )
    }

    /// Returns the number of replicas that the bounds and the scaling policies allow.
    pub fn limit(&self, input: &Input<'_>, desired: i64) -> (i64, Explanation) {
        let (behavior, current) = (input.autoscaler.sub("spec").sub("behavior"), input.replicas());
        let (fewest, most) = match behavior.is_null() {
            true => (0, (2 * current).max(4)),
            false => (
                self.reach(input, behavior.sub("scaleDown"), -1).min(current),
                self.reach(input, behavior.sub("scaleUp"), 1).max(current),
            ),
        };
        let (min, max) = input.bounds();
        let upper = if most < max { (most, UP_LIMIT) } else { (max, TOO_MANY) };
        let lower = if fewest > min { (fewest, DOWN_LIMIT) } else { (min, TOO_FEW) };
        if desired < lower.0 {
            lower
        } else if desired > upper.0 {
            upper
        } else {
            (desired, WITHIN_RANGE)
        }
    }

    /// Returns the size that the policies of one direction allow now. `sign` is 1 for up and -1 for down.
    fn reach(&self, input: &Input<'_>, rules: &Value, sign: i64) -> i64 {
        let reach = |policy: &Value| {
            let period = SignedDuration::from_secs(policy.int("periodSeconds"));
            let recent = self.changes.iter().filter(|(time, _)| input.now.duration_since(*time) < period);
            let start = input.replicas() - recent.map(|(_, change)| change).sum::<i64>();
            let step = sign * policy.int("value");
            let scaled = start as f64 * (1.0 + step as f64 / 100.0);
            match policy.text("type") {
                "Pods" => start + step,
                _ if sign > 0 => scaled.ceil() as i64,
                _ => scaled as i64,
            }
        };
        let reaches = rules.list("policies").iter().map(reach);
        let selected = match rules.text("selectPolicy") {
            "Disabled" => None,
            "Min" => reaches.min_by_key(|reach| sign * reach),
            _ => reaches.max_by_key(|reach| sign * reach),
        };
        selected.unwrap_or(input.replicas())
    }
}
