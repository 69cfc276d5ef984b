//! The return type of futures that do not borrow their handle. It is not part of hamok's stable API.
//!
//! From edition 2024 on, a returned `impl Future` borrows all arguments of its function. The future of
//! `node.work(&MAILS, …)` would then borrow a temporary copy of the constant, and no closure could return it.
//!
//! `use<…>` cannot prevent that for a function with an `impl Trait` argument. And to give that argument a named type
//! would break the programs that write `work::<_, _, _, MyError>`. So this crate writes the type in edition 2021.

#![no_std]

/// An `impl Future` with this output. Of the lifetimes of its function, it only borrows the given one.
#[macro_export]
macro_rules! future {
    ($lifetime:lifetime, $output:ty) => {
        impl $lifetime + ::core::future::Future<Output = $output>
    };
}
