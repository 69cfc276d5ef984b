//! The functions of the WebAssembly module. Each instance of it contains one engine.
//!
//! TypeScript writes to the address that [`input`] returns, calls a function, and reads the buffer that
//! [`output`] and [`output_length`] describe. Times are in milliseconds.

#![expect(unsafe_code, reason = "only to name the symbols")]

use std::cell::RefCell;

use crate::engine::Engine;
use crate::error::Error;
use crate::list;
use crate::value::{Arguments, Value};

thread_local! {
    static ENGINE: RefCell<Option<Engine>> = const { RefCell::new(None) };
    static INPUT: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
    static OUTPUT: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// A larger buffer is not kept for the next call.
const MAX_KEPT: usize = 1 << 20;

#[unsafe(no_mangle)]
extern "C" fn input(length: usize) -> *mut u8 {
    INPUT.with_borrow_mut(|input| {
        input.resize(length, 0);
        input.shrink_to(MAX_KEPT);
        input.as_mut_ptr()
    })
}

#[unsafe(no_mangle)]
extern "C" fn output() -> *const u8 {
    OUTPUT.with_borrow(|output| output.as_ptr())
}

#[unsafe(no_mangle)]
extern "C" fn output_length() -> usize {
    OUTPUT.with_borrow(Vec::len)
}

/// Replaces the engine. Returns whether the output is a result, and not an error.
#[unsafe(no_mangle)]
extern "C" fn create() -> bool {
    // The module traps afterwards, and TypeScript then reads the message.
    std::panic::set_hook(Box::new(|panic| {
        OUTPUT.set(Vec::new());
        OUTPUT.with_borrow_mut(|output| list![panic.to_string()].write(output));
    }));
    respond(|arguments| {
        ENGINE.set(Some(Engine::new(arguments)?));
        Ok(Value::Nothing)
    })
}

/// Returns whether the output is the answer, and not an error.
#[unsafe(no_mangle)]
extern "C" fn ask(now: f64) -> bool {
    respond(|question| with_engine(|engine| engine.answer(micros(now), question)))
}

/// Like `ask`, but needs no engine.
#[unsafe(no_mangle)]
extern "C" fn inspect() -> bool {
    respond(crate::log_entries)
}

/// Returns the time until the next call.
#[unsafe(no_mangle)]
extern "C" fn run(now: f64) -> f64 {
    let mut output = empty_output();
    let wait = INPUT.with_borrow(|input| with_engine(|it| it.run(micros(now), input, &mut output)));
    OUTPUT.set(output);
    wait as f64 / 1000.0
}

fn respond(to: impl FnOnce(Arguments) -> Result<Value, Error>) -> bool {
    let mut output = empty_output();
    let question = INPUT.with_borrow(|input| Value::read(&mut input.as_slice()));
    let answer = Arguments::of(question.unwrap_or(Value::Nothing)).and_then(to);
    let is_ok = answer.is_ok();
    answer.unwrap_or_else(Value::from).write(&mut output);
    OUTPUT.set(output);
    is_ok
}

fn empty_output() -> Vec<u8> {
    let mut output = OUTPUT.take();
    output.clear();
    output.shrink_to(MAX_KEPT);
    output
}

fn with_engine<R>(action: impl FnOnce(&mut Engine) -> R) -> R {
    ENGINE.with_borrow_mut(|engine| action(engine.as_mut().expect("`create` comes first")))
}

fn micros(milliseconds: f64) -> u64 {
    (milliseconds * 1000.0) as u64
}
