//! What the handles of all kinds of collections have in common.

/// Implements the constructors, `with_timeout`, `Collection`, `Clone` and `Debug` for a handle.
///
/// Takes the type, which is named like its `CollectionKind`, its noun for the documentation, and the
/// defaults of its fields other than `handle` and `types`. `in field: Type` names a field that wraps
/// `handle` and those fields. `sim/src/command/usage/items.rs` reads the invocations.
macro_rules! handle_basics {
    (@new $handle:expr, [] $($option:tt)*) => {
        Self { handle: $handle, types: core::marker::PhantomData, $($option)* }
    };
    (@new $handle:expr, [$field:ident: $inner:ident] $($option:tt)*) => {
        Self { $field: $inner { handle: $handle, $($option)* }, types: core::marker::PhantomData }
    };
    (
        $kind:ident<$($type:ident),*> $(in $field:ident: $inner:ident)?,
        $noun:literal $(, $option:ident: $default:expr)*
    ) => {
        impl<$($type),*> $kind<$($type),*> {
            #[doc = concat!("Returns a handle of the ", $noun, " with this name.")]
            ///
            /// # Panics
            /// If the name is longer than 255 bytes. For a constant, this is a compile-time error.
            #[must_use]
            pub const fn new(name: &'static str) -> Self {
                let handle = $crate::collections::collection::Handle::new(name);
                handle_basics!(@new handle, [$($field: $inner)?] $($option: $default),*)
            }

            #[doc = concat!("Returns a handle of the ", $noun, " whose name is computed at run time.")]
            ///
            /// # Errors
            /// If the name is longer than 255 bytes.
            pub fn named(name: alloc::string::String) -> Result<Self, $crate::types::NameTooLong> {
                let handle = $crate::collections::collection::Handle::named(name)?;
                Ok(handle_basics!(@new handle, [$($field: $inner)?] $($option: $default),*))
            }

            /// Returns a handle whose calls have this timeout, instead of
            /// [`Config::request_timeout`](crate::Config).
            /// [`Call::with_timeout`](crate::Call::with_timeout) takes precedence.
            #[must_use]
            pub const fn with_timeout(mut self, timeout: $crate::types::Ticks) -> Self {
                self$(.$field)?.handle.set_timeout(timeout);
                self
            }
        }

        impl<$($type),*> $crate::collections::collection::sealed::Sealed for $kind<$($type),*> {
            const KIND: $crate::commands::CollectionKind = $crate::commands::CollectionKind::$kind;

            fn handle(&self) -> &$crate::collections::collection::Handle {
                &self$(.$field)?.handle
            }
        }

        impl<$($type),*> $crate::collections::collection::Collection for $kind<$($type),*> {}

        // Deriving would require these traits of the type parameters.
        impl<$($type),*> Clone for $kind<$($type),*> {
            fn clone(&self) -> Self {
                let handle = self$(.$field)?.handle.clone();
                handle_basics!(@new handle, [$($field: $inner)?] $($option: self.$option.clone()),*)
            }
        }

        impl<$($type),*> core::fmt::Debug for $kind<$($type),*> {
            fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
                let name = $crate::collections::collection::Collection::name(self);
                f.debug_tuple(stringify!($kind)).field(&name).finish()
            }
        }
    };
}

pub(super) use handle_basics;
