//! Runs seeds, and prints any violations and how to reproduce them.

use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use samyama_sim::report::{Report, Summary};
use samyama_sim::run::{Options, run_seed};
use samyama_sim::world::Timestamp;
use tracing_subscriber::fmt::format::Writer;

const USAGE: &str = "samyama-sim: seeded simulation of whole clusters

  --seeds N      run N seeds (200)
  --first S      the first seed (1)
  --hours H      run for H hours of wall-clock time instead
  --seed S       run one seed, and print its statistics
  --trace FILE   with --seed: write everything that happened to FILE
  --log          with --seed: write the log output of the nodes to stderr
  --threads T    number of parallel runs (one per core)
  --replay K     run every Kth seed twice and compare the traces (20); 0: none

A failing seed prints the command that reproduces it.";

struct Arguments {
    seeds: u64,
    first: u64,
    limit: Option<Duration>,
    seed: Option<u64>,
    trace: Option<String>,
    threads: usize,
    replay: u64,
}

fn parse() -> Result<Arguments, String> {
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let mut arguments =
        Arguments { seeds: 200, first: 1, limit: None, seed: None, trace: None, threads, replay: 20 };
    let mut args = std::env::args().skip(1);
    while let Some(arg) = args.next() {
        let mut value = || args.next().ok_or_else(|| format!("{arg} needs a value"));
        let number = |text: String| text.parse::<u64>().map_err(|_| format!("{text} is not a number"));
        match arg.as_str() {
            "--seeds" => arguments.seeds = number(value()?)?,
            "--first" => arguments.first = number(value()?)?,
            "--seed" => arguments.seed = Some(number(value()?)?),
            "--trace" => arguments.trace = Some(value()?),
            "--log" => log_in_virtual_time(),
            "--threads" => arguments.threads = number(value()?)?.max(1) as usize,
            "--replay" => arguments.replay = number(value()?)?,
            "--hours" => {
                let hours: f64 = value()?.parse().map_err(|_| "--hours needs a number".to_owned())?;
                arguments.limit = Some(Duration::from_secs_f64(hours.max(0.0) * 3600.0));
            }
            "--help" | "-h" => return Err(USAGE.into()),
            _ => return Err(format!("unknown option {arg}\n\n{USAGE}")),
        }
    }
    Ok(arguments)
}

fn log_in_virtual_time() {
    let timer: fn(&mut Writer<'_>) -> std::fmt::Result = |out| write!(out, "{Timestamp}");
    _ = tracing_subscriber::fmt().with_timer(timer).with_ansi(false).with_writer(io::stderr).try_init();
}

fn main() -> ExitCode {
    let arguments = match parse() {
        Ok(arguments) => arguments,
        Err(message) => {
            eprintln!("{message}");
            return ExitCode::from(2);
        }
    };
    let passed = match arguments.seed {
        Some(seed) => run_single(seed, arguments.trace.as_deref()),
        None => campaign(&arguments),
    };
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Runs one seed and prints its counters. Returns whether it passed.
fn run_single(seed: u64, trace: Option<&str>) -> bool {
    let report = run_seed(seed, Options { defect: None, is_traced: trace.is_some() });
    if let Some(path) = trace
        && let Err(error) = File::create(path).and_then(|mut file| file.write_all(&report.trace))
    {
        eprintln!("{path}: {error}");
        return false;
    }
    let mut total = Summary::default();
    total.add(&report);
    print!("{total}");
    print_violations(&report);
    report.violations.is_empty()
}

fn print_violations(report: &Report) {
    for violation in &report.violations {
        println!("seed {}: {violation}", report.seed);
    }
    if !report.violations.is_empty() {
        println!("  reproduce: target/release/samyama-sim --seed {} --trace seed.trace", report.seed);
    }
}

/// Returns where two traces begin to differ, with the last line that they share. Returns None if they are
/// equal.
fn first_difference(left: &[u8], right: &[u8]) -> Option<String> {
    if left == right {
        return None;
    }
    let (mut left_lines, mut right_lines) =
        (left.split(|byte| *byte == b'\n'), right.split(|byte| *byte == b'\n'));
    let (mut number, mut before) = (0_u64, String::new());
    loop {
        number += 1;
        let (a, b) = (left_lines.next(), right_lines.next());
        let text = |line: Option<&[u8]>| {
            line.map_or("(end)".into(), |line| String::from_utf8_lossy(line).into_owned())
        };
        if a != b {
            return Some(format!("line {number}: after {before:?} {:?} versus {:?}", text(a), text(b)));
        }
        before = text(a);
    }
}

/// Runs many seeds, and some of them twice to compare the traces. Returns whether all passed.
fn campaign(arguments: &Arguments) -> bool {
    let started = Instant::now();
    let next = AtomicU64::new(arguments.first);
    let sum = Mutex::new((Summary::default(), 0_u64));
    std::thread::scope(|scope| {
        for _ in 0..arguments.threads {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    let is_done = match arguments.limit {
                        Some(limit) => started.elapsed() > limit,
                        None => seed >= arguments.first + arguments.seeds,
                    };
                    if is_done {
                        return;
                    }
                    let is_replayed = arguments.replay > 0 && seed.is_multiple_of(arguments.replay);
                    let options = Options { defect: None, is_traced: is_replayed };
                    let mut report = run_seed(seed, options);
                    if is_replayed {
                        let replay = run_seed(seed, options);
                        if let Some(difference) = first_difference(&report.trace, &replay.trace) {
                            report.violations.push(format!("nondeterministic run: {difference}"));
                        }
                    }
                    add_report(&sum, &report, is_replayed, started);
                }
            });
        }
    });
    let (total, failed) = match sum.into_inner() {
        Ok(sum) => sum,
        Err(poisoned) => poisoned.into_inner(),
    };
    if io::stderr().is_terminal() {
        eprintln!();
    }
    print!("{total}");
    println!("{:.0} s of wall-clock time", started.elapsed().as_secs_f64());
    if total.vacuous > 0 {
        println!("vacuous seeds test nothing: adjust the setup generator");
    }
    println!("{}", if failed == 0 { "no violations".into() } else { format!("{failed} seeds failed") });
    failed == 0 && total.vacuous == 0
}

fn add_report(sum: &Mutex<(Summary, u64)>, report: &Report, is_replayed: bool, started: Instant) {
    let mut sum = match sum.lock() {
        Ok(sum) => sum,
        Err(poisoned) => poisoned.into_inner(),
    };
    sum.0.add(report);
    sum.0.replayed += u64::from(is_replayed);
    if report.is_vacuous() {
        println!("seed {} was vacuous", report.seed);
    }
    if !report.violations.is_empty() {
        sum.1 += 1;
        print_violations(report);
    }
    if !io::stderr().is_terminal() {
        return;
    }
    let virtual_minutes = sum.0.elapsed.as_secs_f64() / 60.0;
    eprint!(
        "\r{} seeds, {virtual_minutes:.1} virtual minutes in {:.0} s, {} failed ",
        sum.0.seeds,
        started.elapsed().as_secs_f64(),
        sum.1
    );
    drop(io::stderr().flush());
}
