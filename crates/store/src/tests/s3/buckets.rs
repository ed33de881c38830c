//! Tests the S3 client against the errors, limits and settings of real buckets.

use futures_util::StreamExt as _;

use super::*;
use crate::tests::backups::{ID, parts};

type Answer = Option<(&'static str, String)>;

fn ok(body: &str) -> (&'static str, String) {
    (OK, body.to_owned())
}

fn error(status: &'static str, code: &str) -> (&'static str, String) {
    (status, format!("<Error><Code>{code}</Code></Error>"))
}

/// Runs `work` against a server that answers as told. Returns its result and the heads of all requests.
async fn exchange<T>(
    amend: impl FnOnce(&mut StoreConfig),
    mut answer: impl FnMut(usize, &str) -> Answer,
    work: impl AsyncFnOnce(&Store) -> T,
) -> (T, Vec<String>) {
    let ((mut server, store), mut heads) = (Server::start_with(amend).await, Vec::new());
    let record = |head: &str| {
        heads.push(head.to_owned());
        answer(heads.len(), head)
    };
    let result = tokio::select! {
        result = work(&store) => result,
        never = server.serve_all(record) => match never {},
    };
    (result, heads)
}

#[tokio::test]
async fn each_page_of_a_listing_is_repeated_on_its_own_after_a_503_or_a_cut_connection() {
    let page = |graph: u32, more: &str| {
        let prefix =
            format!("<CommonPrefixes><Prefix>farm/{}/{graph}/</Prefix></CommonPrefixes>", keys::graphs(NAMESPACE));
        ok(&format!("<ListBucketResult>{prefix}{more}</ListBucketResult>"))
    };
    let answer = |number, _: &str| match number {
        1 => Some(page(1, "<NextContinuationToken>next</NextContinuationToken>")),
        2 => Some(error("503 Slow Down", "SlowDown")),
        3 => None,
        _ => Some(page(2, "")),
    };
    let (graphs, heads) = exchange(|_| {}, answer, async |store| store.graphs(NAMESPACE).await).await;
    assert_eq!(graphs, Ok(vec![GraphNo(1), GraphNo(2)]));
    assert_eq!(heads.iter().map(|head| head.contains("token=next")).collect::<Vec<_>>(), [false, true, true, true]);
}

#[tokio::test]
async fn writes_get_checksums_once_the_server_has_asked_for_one() {
    let has_checksum = |head: &str| head.contains("x-amz-checksum-sha256: ");
    let answer =
        |_, head: &str| Some(if has_checksum(head) { ok("") } else { error("400 Bad Request", "InvalidRequest") });
    let twice = async |store: &Store| store.write_marker(MARKER).await.and(store.write_marker(MARKER).await);
    let (result, heads) = exchange(|_| {}, answer, twice).await;
    assert_eq!((result, heads.iter().map(|head| has_checksum(head)).collect()), (Ok(()), vec![false, true, true]));
}

#[tokio::test]
async fn a_server_without_bulk_deletion_gets_one_request_per_object() {
    for status in ["400 Bad Request", "405 Method Not Allowed", "501 Not Implemented"] {
        let answer =
            |_, head: &str| Some(if head.starts_with("POST") { error(status, "NotImplemented") } else { ok("") });
        let keys = ["a".to_owned(), "b".to_owned()];
        let twice = async |store: &Store| store.delete(&keys).await.and(store.delete(&keys).await);
        let (result, heads) = exchange(|_| {}, answer, twice).await;
        let methods: Vec<_> = heads.iter().filter_map(|head| head.split(' ').next()).collect();
        assert_eq!((result, methods), (Ok(()), vec!["POST", "DELETE", "DELETE", "DELETE", "DELETE"]));
    }
}

#[tokio::test]
async fn a_large_object_repeats_only_the_part_that_failed_and_is_abandoned_if_one_is_refused() {
    for is_refused in [false, true] {
        let mut has_failed = false;
        let answer = |_, head: &str| match head.lines().next().unwrap_or_default() {
            line if line.contains("?uploads") => Some(ok("<R><UploadId>u</UploadId></R>")),
            line if line.contains("partNumber=3") && is_refused => Some(error("403 Forbidden", "AccessDenied")),
            line if line.contains("partNumber=2") && !std::mem::replace(&mut has_failed, true) => None,
            _ => Some(ok("<R><ETag>1</ETag></R>")),
        };
        let write = async |store: &Store| store.put("backup", vec![0; 2 * BLOCK + 1].into()).await;
        let (result, heads) = exchange(|_| {}, answer, write).await;
        let parts = [1, 2, 3].map(|part| heads.iter().filter(|it| it.contains(&format!("partNumber={part}"))).count());
        let last = heads.last().and_then(|head| head.split(' ').next());
        assert_eq!(
            (result.is_err(), parts, last),
            (is_refused, [1, 2, 1], Some(if is_refused { "DELETE" } else { "POST" }))
        );
    }
}

#[tokio::test]
async fn a_backup_is_produced_only_a_few_parts_ahead_of_the_server() {
    let (produced, mut stored) = (AtomicU64::new(0), 0);
    let answer = |_, head: &str| {
        assert!(produced.load(Relaxed) <= stored + 4, "{produced:?} parts after {stored} were stored");
        stored += u64::from(head.contains("partNumber"));
        Some(ok("<R><UploadId>u</UploadId><ETag>1</ETag></R>"))
    };
    let counted = parts(&["part"; 20]).inspect(|_| _ = produced.fetch_add(1, Relaxed)).boxed();
    let (written, _) = exchange(|_| {}, answer, async |store| store.put_backup_parts(ID, counted).await).await;
    assert_eq!((written.map(|parts| parts.len()), stored), (Ok(20), 20));
}

#[tokio::test]
async fn a_backup_in_parts_gets_checksums_or_is_written_whole_if_the_server_requires_that() {
    let lacks_checksum: fn(&str) -> bool = |head| head.contains("partNumber") && !head.contains("checksum-sha256: ");
    let is_multipart: fn(&str) -> bool = |head| head.contains("?uploads");
    for (is_refused, expected, last_has) in [
        (lacks_checksum, "POST PUT DELETE POST PUT PUT POST", "uploadId=u"),
        (is_multipart, "POST POST PUT", "content-length: 4\r"),
    ] {
        let accepted = || ok("<R><UploadId>u</UploadId><ETag>1</ETag></R>");
        let answer = |_, head: &str| Some(if is_refused(head) { error("400 Bad Request", "No") } else { accepted() });
        let write = async |store: &Store| store.put_backup_parts(ID, parts(&["ab", "cd"])).await.map(drop);
        let (result, heads) = exchange(|_| {}, answer, write).await;
        let methods: Vec<_> = heads.iter().filter_map(|head| head.split(' ').next()).collect();
        assert_eq!((result, methods.join(" ").as_str()), (Ok(()), expected));
        assert!(heads.last().is_some_and(|head| head.contains(last_has)), "{heads:?}");
    }
}

#[tokio::test]
async fn a_proxy_gets_the_whole_virtual_hosted_url_and_the_server_the_encryption_key() {
    let amend = |config: &mut StoreConfig| {
        config.proxy = config.endpoint.replace("http://store.invalid:9000".to_owned());
        (config.virtual_hosted, config.kms_key_id) = (Some(true), Some("alias/farm".to_owned()));
    };
    let (result, heads) = exchange(amend, |_, _| Some(ok("")), async |store| store.put("a", "x".into()).await).await;
    assert_eq!(result, Ok(()));
    for part in
        ["PUT http://ants.store.invalid:9000/farm/a ", "host: ants.store.invalid:9000", "kms-key-id: alias/farm"]
    {
        assert!(heads[0].contains(part), "{heads:?}");
    }
}

#[tokio::test]
async fn a_busy_proxy_is_asked_again_and_one_that_refuses_a_tunnel_is_named() {
    let amend = |config: &mut StoreConfig| {
        config.proxy = config.endpoint.replace("https://store.invalid".to_owned());
        config.ca = config.credentials_file.as_ref().map(|keys| keys.with_file_name("ca.pem"));
        let ca = antfarm_tls::Authority::generate("test", 0).expect("a CA");
        fs::write(config.ca.as_ref().expect("it was set"), ca.cert).expect("a file");
    };
    let answer = |count, _: &str| Some(error(if count < 3 { "503 Slow Down" } else { "403 Forbidden" }, ""));
    let (result, heads) = exchange(amend, answer, async |store| store.has_marker(MARKER).await).await;
    let error = result.expect_err("it is refused").to_string();
    assert!(error.contains("the proxy 127.0.0.1:") && error.ends_with("it returned 403 Forbidden"), "{error}");
    assert!(heads.len() == 3 && heads[0].starts_with("CONNECT store.invalid:443 "), "{heads:?}");
}
