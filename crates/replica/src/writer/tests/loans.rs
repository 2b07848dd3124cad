//! A step of defragmentation replaces the head without losing a write.

use samyama_graph::{Census, Defragmentation, Occupancy, View};

use super::*;

fn defragmented(view: &View) -> Option<View> {
    let mut occupancy = Occupancy::default();
    assert!(Census::default().step(view, &mut occupancy, usize::MAX).is_none());
    Defragmentation::new(Arc::new(occupancy)).step(view, usize::MAX)
}

async fn borrow_head(fixture: &Fixture) -> crate::writer::loan::HeadLoan {
    let writer = fixture.writer.clone();
    let loan = tokio::task::spawn_blocking(move || writer.borrow_head());
    loan.await.expect("it does not panic").expect("the writer is open")
}

#[tokio::test(start_paused = true)]
async fn writes_in_flight_and_open_transactions_survive_a_step() {
    let fixture = Arc::new(Fixture::new(2).await);
    let transaction = fixture.exec(None, increment(1)).await.expect("it runs");
    fixture.next(&[ProposalScript::Hold]);
    let client = Arc::clone(&fixture);
    let in_flight = tokio::spawn(async move { client.write(increment(0)).await });
    fixture.wait_until("the proposal", |state| !state.held.is_empty()).await;
    let head = borrow_head(&fixture).await.replace(defragmented);
    fixture.log.state.lock().machine.rearrange(|_| Some(head));
    assert_eq!(fixture.counter(0), 0, "an uncommitted write must not be published");
    fixture.release();
    assert!(matches!(in_flight.await, Ok(Reply::Response(_))));
    fixture.commit(transaction).await.expect("it has no conflict");
    assert_eq!([fixture.counter(0), fixture.counter(1)], [1, 1]);
    fixture.check_replica();
}

#[tokio::test(start_paused = true)]
async fn a_stalled_step_does_not_block_or_undo_a_write() {
    let fixture = Fixture::new(1).await;
    let loan = borrow_head(&fixture).await;
    assert!(matches!(fixture.write(increment(0)).await, Reply::Response(_)));
    let head = loan.replace(defragmented);
    fixture.log.state.lock().machine.rearrange(|_| Some(head));
    assert!(matches!(fixture.write(increment(0)).await, Reply::Response(_)));
    assert_eq!(fixture.counter(0), 2);
    fixture.check_replica();
}
