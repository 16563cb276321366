//! Reads a listing page by page.

use crate::runtime::BoxFuture;
use crate::values::SequenceName;

type Read<'a, C, T> = Box<dyn Fn(Option<C>) -> BoxFuture<'a, T> + Send + 'a>;

/// The pages of a listing, which ends with the first empty page. An error never ends it.
#[must_use = "nothing is read until a page is requested"]
pub struct Pages<'a, T, E, C = SequenceName> {
    cursor_of: fn(&T) -> &C,
    read: Read<'a, C, Result<Vec<T>, E>>,
    after: Option<C>,
    /// A page with fewer items is the last.
    full_size: usize,
    is_done: bool,
}

impl<'a, T, E, C: Clone> Pages<'a, T, E, C> {
    /// `read` returns the page that follows the cursor of an item, or the first page for `None`.
    pub fn new<F>(read: impl Fn(Option<C>) -> F + Send + 'a, cursor_of: fn(&T) -> &C) -> Self
    where
        F: Future<Output = Result<Vec<T>, E>> + Send + 'a,
    {
        let read = Box::new(move |after| Box::pin(read(after)) as _);
        Self { cursor_of, read, after: None, full_size: 1, is_done: false }
    }

    /// Saves the last request, for a source that fills every page but the last with `size` items.
    pub fn until_shorter_than(self, size: u32) -> Self {
        Self { full_size: size as usize, ..self }
    }

    /// Returns the next page, which is not empty. After an error, reads the same page again.
    pub async fn next(&mut self) -> Result<Option<Vec<T>>, E> {
        if self.is_done {
            return Ok(None);
        }

        let page = (self.read)(self.after.clone()).await?;
        self.is_done = page.len() < self.full_size;

        let Some(last) = page.last() else { return Ok(None) };
        self.after = Some((self.cursor_of)(last).clone());
        Ok(Some(page))
    }

    /// Returns the items of all remaining pages.
    pub async fn all(mut self) -> Result<Vec<T>, E> {
        let mut items = Vec::new();
        while let Some(page) = self.next().await? {
            items.extend(page);
        }
        Ok(items)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::future::ready;

    use super::*;

    type Page = Result<Vec<u8>, ()>;

    /// Expects requests with these cursors, and returns these pages.
    fn listing(script: Vec<(Option<u8>, Page)>) -> Pages<'static, u8, (), u8> {
        let script = RefCell::new(script.into_iter());
        let read = move |after| {
            let (expected, page) = script.borrow_mut().next().expect("the listing has ended");
            assert_eq!(after, expected);
            ready(page)
        };
        Pages::new(read, |item| item)
    }

    #[tokio::test]
    async fn a_short_page_ends_the_listing_only_on_request() {
        let script = vec![(None, Ok(vec![1, 2])), (Some(2), Ok(vec![3])), (Some(3), Err(()))];
        assert_eq!(listing(script.clone()).all().await, Err(()));
        assert_eq!(listing(script).until_shorter_than(2).all().await, Ok(vec![1, 2, 3]));
    }

    #[tokio::test]
    async fn a_failed_page_is_read_again() {
        let mut pages = listing(vec![(None, Err(())), (None, Ok(vec![1])), (Some(1), Ok(vec![]))]);
        assert_eq!(pages.next().await, Err(()));
        assert_eq!(pages.all().await, Ok(vec![1]));
    }
}
