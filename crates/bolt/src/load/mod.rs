//! A load generator that repeats one statement over many connections and reports throughput and latency.
//!
//! Each connection has at most `depth` requests in flight, and refills the pipeline in one write once half
//! have completed. Refilling after every response would degenerate into one packet and one wakeup per
//! request.
//!
//! Each request has its own parameters. Only the message types of responses are decoded, to save CPU on cores
//! shared with the server. The report includes the generator's CPU time.
//!
//! Latency is measured from the socket write. The load is closed-loop, which hides stalls: compare the
//! percentiles with the maximum latency and `per_second`.
//!
//! The generator does not route: each connection uses a fixed address.

mod connect;
mod connection;
mod counters;
mod request;
mod spec;

use std::io;
use std::sync::{Arc, Barrier};
use std::thread;
use std::time::{Duration, Instant};

use thiserror::Error;
use tokio::runtime::Builder;
use tokio::task::LocalSet;

use self::connection::Driver;
use self::counters::LoadCounters;
use self::request::Requests;
use crate::client::{Client, ClientError, ClientOptions};
use crate::version::Version;

pub use self::connect::{Connect, Plain};
pub use self::counters::{Latency, Report};
pub use self::spec::{Generator, Spec};

#[derive(Debug, Error)]
pub enum LoadError {
    #[error("invalid workload specification: {0}")]
    Spec(String),
    #[error("{address}: {error}")]
    Connect { address: String, error: ClientError },
    #[error(transparent)]
    Io(#[from] io::Error),
}

#[derive(Clone, Copy, Debug)]
struct Window {
    from: Instant,
    until: Instant,
}

/// Runs a workload to completion. `connect` opens the connections.
pub fn run<C: Connect>(spec: &Spec, connect: &C) -> Result<Report, LoadError> {
    spec.check().map_err(LoadError::Spec)?;
    let requests = Arc::new(Requests::new(spec).map_err(LoadError::Spec)?);
    let ready = Barrier::new(spec.threads);
    let per_thread: Result<Vec<LoadCounters>, LoadError> = thread::scope(|scope| {
        let threads: Vec<_> = (0..spec.threads)
            .map(|number| {
                let (requests, ready) = (Arc::clone(&requests), &ready);
                scope.spawn(move || run_thread(spec, connect, number, requests, ready))
            })
            .collect();
        threads.into_iter().map(|thread| thread.join().unwrap_or_else(|_| Err(thread_panicked()))).collect()
    });
    Ok(LoadCounters::report(
        per_thread?,
        Duration::from_millis(spec.duration_ms),
        spec.requests_max.is_some(),
    ))
}

fn thread_panicked() -> LoadError {
    LoadError::Io(io::Error::other("a thread of the load generator panicked"))
}

fn run_thread<C: Connect>(
    spec: &Spec,
    connect: &C,
    number: usize,
    requests: Arc<Requests>,
    ready: &Barrier,
) -> Result<LoadCounters, LoadError> {
    let runtime = Builder::new_current_thread().enable_all().build();
    let connected = runtime.map(|runtime| {
        let connected = runtime.block_on(connect_all(spec, connect, number));
        (runtime, connected)
    });
    // A thread that could not connect must wait here too: the barrier opens only when all threads have
    // arrived.
    ready.wait();
    let (runtime, connected) = connected?;
    let from = Instant::now() + Duration::from_millis(spec.warmup_ms);
    let window = Window { from, until: from + Duration::from_millis(spec.duration_ms) };
    let streams = connected?;
    let local = LocalSet::new();
    local.block_on(&runtime, async move {
        let counters = counters::shared(window, spec.duration_ms);
        let drivers: Vec<_> = streams
            .into_iter()
            .map(|(number, stream)| {
                let driver = Driver::new(stream, Arc::clone(&requests), number, spec.depth, window);
                tokio::task::spawn_local(driver.run(std::rc::Rc::clone(&counters)))
            })
            .collect();
        let warm = tokio::task::spawn_local(async move {
            tokio::time::sleep_until(window.from.into()).await;
            counters::thread_cpu_ns()
        });
        for driver in drivers {
            if driver.await.is_err() {
                return Err(thread_panicked());
            }
        }
        let mut counters = LoadCounters::take_from(&counters);
        // There is no CPU time to report if all requests completed during warm-up.
        if warm.is_finished()
            && let Ok(cpu_before_ns) = warm.await
        {
            counters.cpu_ns = counters::thread_cpu_ns().saturating_sub(cpu_before_ns);
        }
        Ok(counters)
    })
}

/// Opens one thread's connections and returns them with their global indexes.
async fn connect_all<C: Connect>(
    spec: &Spec,
    connect: &C,
    thread: usize,
) -> Result<Vec<(usize, C::Stream)>, LoadError> {
    let mut streams = Vec::new();
    for number in (thread..spec.connections).step_by(spec.threads) {
        let address = &spec.addresses[number % spec.addresses.len()];
        let failed = |error| LoadError::Connect { address: address.clone(), error };
        let stream = connect.connect(address).await.map_err(|error| failed(error.into()))?;
        let client_config = ClientOptions {
            versions: vec![Version::new(5, 8)],
            user_agent: Arc::from("samyama-load/0.1"),
            utc_patch: false,
            auth: spec.auth(),
        };
        let client = Client::connect(stream, &client_config).await.map_err(failed)?;
        streams.push((number, client.into_stream()));
    }
    Ok(streams)
}
