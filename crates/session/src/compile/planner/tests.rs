//! Planner tests with a front end that never finishes certain queries.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::json;

use super::*;

/// Spins on queries starting with `endless` until interrupted, and compiles all others immediately.
#[derive(Default)]
struct BlockingFrontend {
    in_progress: Mutex<HashSet<u64>>,
    interrupted: Mutex<HashSet<u64>>,
}

impl Frontend for BlockingFrontend {
    fn compile(&self, id: u64, request: &CompileRequest) -> Result<Vec<u8>, CompileError> {
        if request.text.starts_with("panic") {
            panic!("injected panic");
        }
        if request.text.starts_with("endless") {
            self.in_progress.lock().insert(id);
            while !self.interrupted.lock().contains(&id) {
                // Short enough to use CPU time, and long enough to leave some to the other threads.
                std::thread::sleep(Duration::from_micros(50));
            }
            self.in_progress.lock().remove(&id);
            return Err(CompileError::internal("interrupted"));
        }
        let plan = json!({
            "version": 1, "kind": "r", "mode": "run", "slots": 1, "columns": [], "parameters": [],
            "root": {"op": "ProduceResults", "info": {}, "input": {"op": "Argument", "info": {}}, "slots": []},
        });
        Ok(rmp_serde::to_vec_named(&plan).expect("encode the plan"))
    }

    fn interrupt(&self, id: u64) {
        self.interrupted.lock().insert(id);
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
async fn one_user_cannot_occupy_all_slow_threads() {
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
        _ = &mut endless => panic!("the other query was blocked"),
        compiled = planner.compile(long("long", 30_000, "ada")) => assert!(compiled.is_ok()),
    }
    assert!(frontend.in_progress.lock().len() <= 1);
}

fn start() -> (Arc<BlockingFrontend>, Planner) {
    let frontend = Arc::new(BlockingFrontend::default());
    let planner = Planner::start(Arc::clone(&frontend) as Arc<dyn Frontend>).expect("threads start");
    (frontend, planner)
}

/// Submits queries that never finish, and waits until at least one of them is being compiled.
async fn submit_endless(
    frontend: &BlockingFrontend,
    planner: &Planner,
    count: usize,
) -> Vec<tokio::task::JoinHandle<bool>> {
    let requests = (0..count)
        .map(|id| {
            let planner = planner.clone();
            tokio::spawn(async move { planner.compile(request(&format!("endless {id}"))).await.is_ok() })
        })
        .collect();
    while frontend.in_progress.lock().is_empty() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    requests
}

#[tokio::test]
async fn slow_queries_do_not_block_quick_ones() {
    let (frontend, planner) = start();
    let requests = submit_endless(&frontend, &planner, 2 * THREADS_PER_QUEUE + 2).await;
    assert!(planner.compile(request("quick")).await.is_ok());
    assert!(requests.iter().all(|request| !request.is_finished()), "no slow compilation was abandoned");
    requests.iter().for_each(tokio::task::JoinHandle::abort);
}

#[tokio::test]
async fn an_abandoned_compilation_is_cancelled() {
    let (frontend, planner) = start();
    let requests = submit_endless(&frontend, &planner, 1).await;
    requests.iter().for_each(tokio::task::JoinHandle::abort);
    while !frontend.in_progress.lock().is_empty() || planner.queue_length() > 0 {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert!(planner.compile(request("quick")).await.is_ok());
}

#[tokio::test]
async fn a_panic_fails_only_its_query() {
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
        _ = planner.compile(request(&long)) => panic!("the compilation ended unexpectedly"),
        () = async {
            while frontend.in_progress.lock().is_empty() {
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
    let enqueue = || {
        let request = CompileRequest { user: Some("eve".into()), ..request(&format!("{:20000}", "endless")) };
        let guard = CancelOnDrop(Arc::default());
        planner.threads.0.enqueue(request, Arc::clone(&guard.0), oneshot::channel().0).ok().map(|()| guard)
    };
    let _running = enqueue();
    while frontend.in_progress.lock().is_empty() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let waiting: Vec<_> = std::iter::from_fn(enqueue).collect();
    assert_eq!(waiting.len(), COMPILATIONS_WAITING_MAX);
    assert!(planner.compile(request("quick")).await.is_ok());
}
