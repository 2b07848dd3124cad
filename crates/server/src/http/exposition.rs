//! Collects the metrics for one scrape and encodes them as OpenMetrics with `prometheus-client`.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, MetricEncoder, NoLabelSet, text};
use prometheus_client::metrics::MetricType;
use prometheus_client::registry::Registry;
use samyama_base::histogram::{BOUNDS_US, Histogram};

pub const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

pub type Label = (&'static str, String);

#[derive(Debug)]
pub enum Sample {
    Count(u64),
    Seconds(f64),
    Histogram { sum_s: f64, buckets: Vec<(f64, u64)> },
}

impl Sample {
    /// Returns the sum of zero or more histograms.
    pub fn histogram<'h>(parts: impl IntoIterator<Item = &'h Histogram>) -> Self {
        let bounds_s = BOUNDS_US.into_iter().map(|bound_us| bound_us as f64 / 1e6).chain([f64::INFINITY]);
        let (mut sum_us, mut buckets) = (0, bounds_s.map(|bound_s| (bound_s, 0)).collect::<Vec<_>>());
        for part in parts {
            sum_us += part.sum_us();
            buckets.iter_mut().zip(part.counts()).for_each(|((_, count), added)| *count += added);
        }
        Self::Histogram { sum_s: sum_us as f64 / 1e6, buckets }
    }

    fn encode(&self, is_counter: bool, encoder: &mut MetricEncoder<'_>) -> fmt::Result {
        match self {
            Self::Count(count) if is_counter => encoder.encode_counter::<NoLabelSet, _, u64>(count, None),
            Self::Seconds(time) if is_counter => encoder.encode_counter::<NoLabelSet, _, u64>(time, None),
            Self::Count(count) => encoder.encode_gauge(&i64::try_from(*count).unwrap_or(i64::MAX)),
            Self::Seconds(time) => encoder.encode_gauge(time),
            Self::Histogram { sum_s, buckets } => {
                let count = buckets.iter().map(|(_, count)| count).sum();
                encoder.encode_histogram::<NoLabelSet>(*sum_s, count, buckets, None)
            }
        }
    }
}

/// Metrics by unprefixed name. Names ending in `_total` are counters.
#[derive(Debug)]
pub struct Exposition {
    samples: BTreeMap<&'static str, Vec<(Vec<Label>, Sample)>>,
    help: Arc<BTreeMap<String, String>>,
}

impl Exposition {
    pub fn new(help: Arc<BTreeMap<String, String>>) -> Self {
        Self { samples: BTreeMap::new(), help }
    }

    /// Adds any number of values. A metric without values is still described.
    pub fn add(&mut self, name: &'static str, samples: impl IntoIterator<Item = (Vec<Label>, Sample)>) {
        self.samples.entry(name).or_default().extend(samples);
    }

    pub fn into_text(self) -> String {
        let (mut registry, mut page) = (Registry::with_prefix("samyama"), String::new());
        registry.register_collector(Box::new(self));
        // Writing to a string cannot fail.
        let _ = text::encode(&mut page, &registry);
        page
    }
}

impl Collector for Exposition {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        for (name, samples) in &self.samples {
            let counter = name.strip_suffix("_total");
            let kind = match samples.first() {
                _ if counter.is_some() => MetricType::Counter,
                Some((_, Sample::Histogram { .. })) => MetricType::Histogram,
                _ => MetricType::Gauge,
            };
            let help = self.help.get(*name).map_or("", String::as_str);
            let mut family = encoder.encode_descriptor(counter.unwrap_or(name), help, None, kind)?;
            for (labels, sample) in samples {
                if labels.is_empty() {
                    sample.encode(counter.is_some(), &mut family)?;
                } else {
                    sample.encode(counter.is_some(), &mut family.encode_family(labels)?)?;
                }
            }
        }
        Ok(())
    }
}
