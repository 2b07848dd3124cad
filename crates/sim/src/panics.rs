//! Captures the panics of simulated nodes and their locations for the report, instead of printing them.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::sync::Once;

thread_local! {
    static IS_CAPTURING: Cell<bool> = const { Cell::new(false) };
    static LAST: RefCell<String> = const { RefCell::new(String::new()) };
}

static HOOK: Once = Once::new();

/// Captures this thread's last panic until dropped.
pub struct PanicCapture(());

impl PanicCapture {
    pub fn begin() -> PanicCapture {
        HOOK.call_once(|| {
            let before = std::panic::take_hook();
            std::panic::set_hook(Box::new(move |info| {
                if IS_CAPTURING.get() {
                    LAST.with(|last| *last.borrow_mut() = info.to_string());
                } else {
                    before(info);
                }
            }));
        });
        IS_CAPTURING.set(true);
        PanicCapture(())
    }
}

impl Drop for PanicCapture {
    fn drop(&mut self) {
        IS_CAPTURING.set(false);
    }
}

/// Returns an unreported panic. The node caught it, but it is still a bug.
pub fn unreported() -> Option<String> {
    let seen = LAST.with(|last| std::mem::take(&mut *last.borrow_mut()));
    (!seen.is_empty()).then_some(seen)
}

/// Returns a panic's message and location, or just its payload if it was not captured.
pub fn describe(payload: &(dyn Any + Send)) -> String {
    let seen = LAST.with(|last| std::mem::take(&mut *last.borrow_mut()));
    if !seen.is_empty() {
        return seen;
    }
    let text = payload.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| payload.downcast_ref::<String>().cloned()).unwrap_or_else(|| "no message".into())
}
