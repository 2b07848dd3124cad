//! Planner tests with a front end that never finishes certain queries.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::json;

use super::*;

/// Spins on queries starting with `endless` until interrupted, and compiles all others immediately.
#[derive(Default)]
struct Endless {
    under_way: Mutex<HashSet<u64>>,
    interrupted: Mutex<HashSet<u64>>,
}

impl Frontend for Endless {
    fn compile(&self, number: u64, request: &CompileRequest) -> Result<Vec<u8>, CompileError> {
        if request.text.starts_with("panic") {
            panic!("as the text wants it");
        }
        if request.text.starts_with("endless") {
            self.under_way.lock().insert(number);
            while !self.interrupted.lock().contains(&number) {
                // Short enough to use CPU time, and long enough to leave some to the other threads.
                std::thread::sleep(Duration::from_micros(50));
            }
            self.under_way.lock().remove(&number);
            return Err(CompileError::internal("interrupted"));
        }
        let plan = json!({
            "version": 1, "kind": "r", "mode": "run", "slots": 1, "columns": [], "parameters": [],
            "root": {"op": "ProduceResults", "info": {}, "input": {"op": "Argument", "info": {}}, "slots": []},
        });
        Ok(rmp_serde::to_vec_named(&plan).expect("JSON fits into MessagePack"))
    }

    fn interrupt(&self, number: u64) {
        self.interrupted.lock().insert(number);
    }
}

fn request(text: &str) -> CompileRequest {
    CompileRequest {
        text: text.into(),
        user: None,
        literals: Vec::new(),
        parameter_types: Vec::new(),
        catalog: Arc::from([]),
        procedures: Arc::from([]),
        memory: Default::default(),
    }
}

#[tokio::test]
async fn one_user_leaves_a_thread_for_the_longer_texts_of_another() {
    let (frontend, planner) = start();
    let long = |text: &str, length, user: &str| CompileRequest {
        user: Some(user.into()),
        ..request(&format!("{text:length$}"))
    };
    let mut endless = std::pin::pin!(futures_util::future::join_all(
        (0..4).map(|_| planner.compile(long("endless", 20_000, "eve")))
    ));
    tokio::select! {
        biased;
        _ = &mut endless => panic!("the other text has waited for them"),
        compiled = planner.compile(long("long", 30_000, "ada")) => assert!(compiled.is_ok()),
    }
    assert!(frontend.under_way.lock().len() <= 1);
}

fn start() -> (Arc<Endless>, Planner) {
    let frontend = Arc::new(Endless::default());
    let planner = Planner::start(Arc::clone(&frontend) as Arc<dyn Frontend>).expect("threads start");
    (frontend, planner)
}

/// Submits queries that never finish, and waits until at least one of them is being compiled.
async fn ask_endlessly(
    frontend: &Endless,
    planner: &Planner,
    count: usize,
) -> Vec<tokio::task::JoinHandle<bool>> {
    let askers = (0..count)
        .map(|number| {
            let planner = planner.clone();
            tokio::spawn(async move { planner.compile(request(&format!("endless {number}"))).await.is_ok() })
        })
        .collect();
    while frontend.under_way.lock().is_empty() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    askers
}

#[tokio::test]
async fn a_quick_text_is_compiled_while_more_slow_ones_than_threads_never_end() {
    let (frontend, planner) = start();
    let askers = ask_endlessly(&frontend, &planner, 2 * THREADS_PER_QUEUE + 2).await;
    assert!(planner.compile(request("quick")).await.is_ok());
    assert!(askers.iter().all(|asker| !asker.is_finished()), "none of the slow ones has been given up");
    askers.iter().for_each(tokio::task::JoinHandle::abort);
}

#[tokio::test]
async fn a_compilation_ends_when_nobody_waits_for_it_any_more() {
    let (frontend, planner) = start();
    let askers = ask_endlessly(&frontend, &planner, 1).await;
    askers.iter().for_each(tokio::task::JoinHandle::abort);
    while !frontend.under_way.lock().is_empty() || planner.queue_length() > 0 {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert!(planner.compile(request("quick")).await.is_ok());
}

#[tokio::test]
async fn a_panic_is_an_error_of_its_text_alone() {
    let (_, planner) = start();
    for _ in 0..THREADS_PER_QUEUE + 1 {
        let error = planner.compile(request("panic")).await.err().expect("it does not compile");
        assert_eq!(&*error.code, "Neo.DatabaseError.General.UnknownError");
    }
    assert!(planner.compile(request("quick")).await.is_ok());
}

#[tokio::test]
async fn a_compilation_ends_when_the_planner_is_closed() {
    let (frontend, planner) = start();
    let long = format!("{:20000}", "endless");
    tokio::select! {
        _ = planner.compile(request(&long)) => panic!("it has ended by itself"),
        () = async {
            while frontend.under_way.lock().is_empty() {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        } => {}
    }
    drop(planner);
    // Each thread holds the front end until it ends.
    let ended = async {
        while Arc::strong_count(&frontend) > 1 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), ended).await.expect("all threads end");
}

#[tokio::test]
async fn a_full_queue_does_not_reject_an_administrator() {
    let (frontend, planner) = start();
    let ask = || {
        let request = CompileRequest { user: Some("eve".into()), ..request(&format!("{:20000}", "endless")) };
        let asker = Asker(Arc::default());
        planner.threads.0.ask(request, Arc::clone(&asker.0), oneshot::channel().0).ok().map(|()| asker)
    };
    let _running = ask();
    while frontend.under_way.lock().is_empty() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let waiting: Vec<_> = std::iter::from_fn(ask).collect();
    assert_eq!(waiting.len(), COMPILATIONS_WAITING_MAX);
    assert!(planner.compile(request("quick")).await.is_ok());
}
