use firesteel_lake::FileCache;
use std::time::{Duration, Instant};

#[tokio::test]
async fn files_that_nobody_reads_go_before_the_cache_is_full() {
    let cache = FileCache::new(1000);
    let start = Instant::now();
    let minute_of_load = async |path: &str, minute: u64| {
        let now = start + Duration::from_secs(60 * minute);
        cache.get_at(now, path, async { Ok(vec![minute]) }).await.unwrap()[0]
    };

    for minute in 0..10 {
        minute_of_load(&format!("commit-{minute}"), minute).await;
        assert_eq!(minute_of_load("live", minute).await, 0);
    }

    assert_eq!(minute_of_load("commit-0", 10).await, 10);
}
