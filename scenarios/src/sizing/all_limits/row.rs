//! One row of the table of limits.

use crate::sizing::limit::SizedLimit;
use groundhog_core::words::count;
use groundhog_sim::protection::Usage;
use serde::Serialize;

pub const HEADINGS: [&str; 6] = ["key", "present", "peak", "needed", "recommended", "engine"];
pub const CSV_HEADINGS: [&str; 8] =
    ["key", "present", "peak", "needed", "recommended", "basis", "field", "group"];

const UNKNOWN: &str = "unknown";

/// What kind of number a peak is.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Basis {
    Measured,
    Estimate,
    UpperBound,
    LowerBound,
    /// It holds only for senders or relays that the simulator has invented.
    Invented,
}

/// The fields are those of docs/summary.schema.json.
#[derive(Serialize)]
pub struct Row {
    pub key: &'static str,
    pub field: Option<&'static str>,
    /// The group that has the peak.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<&'static str>,
    pub present: Option<u64>,
    pub peak: u64,
    needed: u64,
    pub recommended: Option<u64>,
    pub basis: Basis,
    pub missing_key: Option<&'static str>,
    pub peak_at_s: Option<f64>,
    pub exceeded_at_s: Option<f64>,
    /// The highest use in any run.
    #[serde(skip)]
    pub measured: u64,
    /// It is 0 if the peak says nothing about how close the load comes to a refusal.
    #[serde(skip)]
    pub share_used: f64,
    #[serde(skip)]
    pub lost_share: f64,
}

/// The limits that the load uses, tightest first.
pub fn all(limits: &[SizedLimit]) -> Vec<Row> {
    let is_used = |limit: &&SizedLimit| limit.peak() > 0 || limit.lost_share > 0.0 || limit.is_raised();
    let mut rows = Vec::from_iter(limits.iter().filter(is_used).map(Row::new));
    rows.sort_by(|left, right| right.share_used.total_cmp(&left.share_used));
    rows
}

impl Row {
    fn new(limit: &SizedLimit) -> Self {
        let &SizedLimit { path, present, recommended, measured, missing_key, lost_share, rise, .. } = limit;
        let basis = match limit.usage {
            _ if missing_key.is_some() => Basis::Invented,
            _ if limit.is_lower_bound() => Basis::LowerBound,
            _ if rise.is_some() => Basis::Estimate,
            Usage::AtMost(_) | Usage::Searched => Basis::UpperBound,
            _ => Basis::Measured,
        };
        let mut row = Self {
            key: path,
            field: limit.facts.field,
            group: limit.group,
            present,
            peak: limit.peak(),
            needed: limit.needed(),
            recommended,
            basis,
            missing_key,
            peak_at_s: None,
            exceeded_at_s: None,
            measured,
            share_used: 0.0,
            lost_share,
        };
        if basis == Basis::Invented || matches!(limit.usage, Usage::Evicts | Usage::Derived) {
            return row;
        }
        let first_above = |level| limit.history.as_ref()?.first_above(level);
        row.peak_at_s = rise.map(|rise| rise.until_s).or_else(|| first_above(measured.saturating_sub(1)));
        if let Some(present) = present {
            row.share_used = limit.mean_rate.unwrap_or(row.peak as f64) / present as f64;
            row.exceeded_at_s = match rise {
                // Runs cannot lift it any higher, so its gauge stops at the limit.
                _ if measured == present && present == limit.highest => first_above(present - 1),
                Some(rise) if (measured..row.peak).contains(&present) => Some(rise.time_of(present)),
                _ => first_above(present).or(limit.first_loss_s),
            };
        }
        row
    }

    /// Whether the user should change it, or cannot rely on it.
    pub fn needs_attention(&self) -> bool {
        self.recommended != self.present
            || self.share_used > 1.0
            || self.lost_share > 0.0
            || self.basis == Basis::Invented
            || (self.share_used > 0.0 && self.basis != Basis::LowerBound && Some(self.needed) > self.present)
    }

    pub fn cells(&self) -> Vec<String> {
        let limit = |value: Option<u64>| value.map_or_else(|| "unlimited".to_owned(), count);
        let [peak, needed] = [self.peak, self.needed].map(count);
        let [peak, needed] = match self.basis {
            Basis::Measured => [peak, needed],
            Basis::Estimate => [format!("~{peak}"), format!("~{needed}")],
            Basis::UpperBound => [format!("<={peak}"), needed],
            Basis::LowerBound => [format!(">={peak}"), UNKNOWN.to_owned()],
            Basis::Invented => [UNKNOWN.to_owned(), UNKNOWN.to_owned()],
        };
        let group = self.group.filter(|_| matches!(self.basis, Basis::Measured | Basis::Estimate));
        let peak = group.map_or_else(|| peak.clone(), |group| format!("{peak} in {group}"));
        let recommended = match self.missing_key {
            Some(_) if self.recommended == self.present => UNKNOWN.to_owned(),
            _ => limit(self.recommended),
        };
        let field = self.field.unwrap_or("-").to_owned();
        vec![self.key.to_owned(), limit(self.present), peak, needed, recommended, field]
    }

    pub fn csv_cells(&self) -> Vec<String> {
        let known = |value| (self.basis != Basis::Invented).then_some(value);
        let values = [self.present, known(self.peak), known(self.needed), self.recommended];
        let mut cells = vec![self.key.to_owned()];
        cells.extend(values.map(|value| value.map(|value| value.to_string()).unwrap_or_default()));
        cells.extend(serde_json::json!(self.basis).as_str().map(str::to_owned));
        cells.extend([self.field, self.group].map(|name| name.unwrap_or_default().to_owned()));
        cells
    }
}
