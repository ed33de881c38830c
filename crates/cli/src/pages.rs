//! Reads paginated lists from the API.

use antfarm_client::{ClientError, Page};

/// Collects the items of `page` and the following pages, until there are at least `enough` or the list ends.
///
/// `fetch` returns a page's items and its `next` value.
pub(crate) async fn collect<T>(
    mut page: Page,
    enough: usize,
    fetch: impl AsyncFn(&Page) -> Result<(Vec<T>, Option<String>), ClientError>,
) -> Result<Vec<T>, ClientError> {
    let mut items = Vec::new();
    loop {
        let (more, next) = fetch(&page).await?;
        items.extend(more);
        if next.is_none() || items.len() >= enough {
            return Ok(items);
        }
        page.after = next;
    }
}

/// Collects at most `limit` items with as few requests as possible, and also returns whether there are more.
pub(crate) async fn up_to<T>(
    page: Page,
    limit: usize,
    fetch: impl AsyncFn(&Page) -> Result<(Vec<T>, Option<String>), ClientError>,
) -> Result<(Vec<T>, bool), ClientError> {
    let enough = limit.saturating_add(1);
    let mut items = collect(Page { limit: Some(enough.min(Page::MAX_LIMIT)), ..page }, enough, fetch).await?;
    let has_more = items.len() > limit;
    items.truncate(limit);
    Ok((items, has_more))
}

/// Collects the items of `page` and all following pages.
pub(crate) async fn all<T>(
    page: Page,
    fetch: impl AsyncFn(&Page) -> Result<(Vec<T>, Option<String>), ClientError>,
) -> Result<Vec<T>, ClientError> {
    collect(page, usize::MAX, fetch).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn pages_are_read_until_the_list_ends_or_there_are_enough_items() {
        let fetch = async |page: &Page| {
            let from: u8 = page.after.as_ref().map_or(0, |after| after.parse().expect("a number"));
            Ok((vec![from, from + 1], (from < 4).then(|| (from + 2).to_string())))
        };
        assert_eq!(all(Page::default(), fetch).await, Ok(vec![0, 1, 2, 3, 4, 5]));
        assert_eq!(collect(Page::default(), 3, fetch).await, Ok(vec![0, 1, 2, 3]));
    }
}
