//! Summaries of single runs and of campaigns.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// The result of one run.
#[derive(Clone, Debug)]
pub struct Report {
    pub seed: u64,
    /// The virtual time that the run has taken.
    pub elapsed: Duration,
    /// Event counts by name.
    pub counts: BTreeMap<&'static str, u64>,
    pub violations: Vec<String>,
    /// The trace. Empty unless the run was traced.
    pub trace: Vec<u8>,
}

impl Report {
    pub fn count(&self, name: &str) -> u64 {
        self.counts.get(name).copied().unwrap_or(0)
    }

    /// Returns the number of faults that were injected.
    pub fn faults(&self) -> u64 {
        self.counts.iter().filter(|(name, _)| name.starts_with("fault: ")).map(|(_, times)| times).sum()
    }

    /// Returns whether the run tested nothing, because no fault was injected or no write was acknowledged.
    pub fn is_vacuous(&self) -> bool {
        self.violations.is_empty() && (self.faults() == 0 || self.count("writes acknowledged") == 0)
    }
}

/// Totals over many runs.
#[derive(Clone, Debug, Default)]
pub struct Summary {
    pub seeds: u64,
    pub vacuous: u64,
    /// The number of runs replayed to check determinism.
    pub replayed: u64,
    pub elapsed: Duration,
    counts: BTreeMap<&'static str, u64>,
}

impl Summary {
    pub fn add(&mut self, report: &Report) {
        self.seeds += 1;
        self.vacuous += u64::from(report.is_vacuous());
        self.elapsed += report.elapsed;
        for (name, times) in &report.counts {
            *self.counts.entry(name).or_default() += times;
        }
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let minutes = self.elapsed.as_secs_f64() / 60.0;
        writeln!(f, "{} seeds, {minutes:.1} virtual minutes, {} run twice", self.seeds, self.replayed)?;
        if self.vacuous > 0 {
            writeln!(
                f,
                "{} seeds were vacuous: no fault was injected or no write was acknowledged",
                self.vacuous
            )?;
        }
        for (name, times) in &self.counts {
            writeln!(f, "  {times:>10}  {name}")?;
        }
        Ok(())
    }
}
