//! Values whose type is hidden from the code that passes them on, so that it is compiled only once.

use std::any::Any;

use super::BoxFuture;

/// A value of any type. Only the function that created it may [`restore`](Self::restore) it.
pub(crate) struct Erased(Box<dyn Any + Send>);

impl Erased {
    pub(crate) fn new(value: impl Any + Send) -> Self {
        Self(Box::new(value))
    }

    /// Erases the types of `future` and of its output.
    pub(super) fn future<'a>(
        future: impl Future<Output: Any + Send> + Send + 'a,
    ) -> BoxFuture<'a, Self> {
        Box::pin(async move { Self::new(future.await) })
    }

    /// Returns the value.
    ///
    /// # Panics
    ///
    /// Panics if it is not a `T`.
    pub(crate) fn restore<T: Any>(self) -> T {
        let Ok(value) = self.0.downcast() else { unreachable!("the value has another type") };
        *value
    }
}
