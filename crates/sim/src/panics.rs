//! Captures the panics of simulated nodes and their locations for the report, instead of printing them.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::sync::Once;

thread_local! {
    static IS_WATCHED: Cell<bool> = const { Cell::new(false) };
    static LAST: RefCell<String> = const { RefCell::new(String::new()) };
}

static HOOK: Once = Once::new();

/// While this value exists, the last panic of this thread is kept.
pub struct Watch(());

impl Watch {
    pub fn begin() -> Watch {
        HOOK.call_once(|| {
            let before = std::panic::take_hook();
            std::panic::set_hook(Box::new(move |info| {
                if IS_WATCHED.get() {
                    LAST.with(|last| *last.borrow_mut() = info.to_string());
                } else {
                    before(info);
                }
            }));
        });
        IS_WATCHED.set(true);
        Watch(())
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        IS_WATCHED.set(false);
    }
}

/// Returns a panic that has not been described yet. The node has contained it, but it is a bug all the same.
pub fn unreported() -> Option<String> {
    let seen = LAST.with(|last| std::mem::take(&mut *last.borrow_mut()));
    (!seen.is_empty()).then_some(seen)
}

/// Returns the message of a panic with its location. If that was not kept, returns the text of the payload.
pub fn describe(payload: &(dyn Any + Send)) -> String {
    let seen = LAST.with(|last| std::mem::take(&mut *last.borrow_mut()));
    if !seen.is_empty() {
        return seen;
    }
    let text = payload.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| payload.downcast_ref::<String>().cloned()).unwrap_or_else(|| "without a message".into())
}
