//! Sets up logging and crash reports.

use std::io::{self, IsTerminal};
use std::sync::Arc;

use samyama_base::fatal_signals;
use samyama_base::log_queue::{QueuedStderr, STDERR};
use samyama_config::Config;
use samyama_session::node::NodeContext;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::prelude::*;

pub fn init(config: &Config) {
    let level = config.log.level.parse().unwrap_or(LevelFilter::INFO);
    if level == LevelFilter::OFF {
        return;
    }
    // `crates/raft` logs the important consensus events. Show openraft's messages only at debug or trace
    // level, because it logs errors during a clean shutdown.
    let openraft = if level >= LevelFilter::DEBUG { LevelFilter::ERROR } else { LevelFilter::OFF };
    let subscriber = tracing_subscriber::registry()
        .with(Targets::new().with_default(level).with_target("openraft", openraft));
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(|| QueuedStderr)
        .with_target(false)
        .with_ansi(io::stderr().is_terminal() && std::env::var_os("NO_COLOR").is_none());
    // Keep the host application's subscriber, if it has one.
    let _already_set = if config.log.format == "json" {
        subscriber.with(lines.json()).try_init()
    } else {
        subscriber.with(lines).try_init()
    };
}

/// Writes the queued lines of all logs, unless their destinations are stalled.
pub fn flush(node_context: &NodeContext) {
    node_context.security.audit.queue().into_iter().chain([&**STDERR]).for_each(|queue| queue.flush());
}

pub fn report_fatal_signals(node_context: &Arc<NodeContext>) -> io::Result<()> {
    let node_context = Arc::downgrade(node_context);
    fatal_signals::report_with(move |signal| {
        if let Some(node_context) = node_context.upgrade() {
            node_context.report_crash(signal);
            flush(&node_context);
        }
    })
}
