//! HAR files.

use hogwash_users::har::exchanges;
use serde_json::json;

#[test]
fn the_requests_to_the_host_with_most_writes_are_read_in_the_order_of_their_start() {
    let entry = |second: u8, url: &str| {
        let form = json!({"mimeType": "application/x-www-form-urlencoded", "params": [{"name": "a", "value": "b c"}]});
        json!({
            "startedDateTime": format!("2026-03-01T10:00:0{second}Z"),
            "request": {"method": "post", "url": url, "postData": form},
            "response": {"status": 201, "content": {"text": "aGk=", "encoding": "base64"}},
        })
    };
    let entries = [
        entry(1, "https://tracker.example/hit"),
        entry(3, "https://book.example/greetings?new=1"),
        entry(2, "https://book.example/login"),
    ];
    let read = exchanges(&json!({"log": {"entries": entries}}).to_string()).unwrap();
    assert_eq!(
        Vec::from_iter(read.iter().map(|(request, _)| &request.target)),
        ["/login", "/greetings?new=1"]
    );
    let (request, response) = &read[0];
    assert_eq!((request.method.as_str(), &request.body[..]), ("POST", &b"a=b+c"[..]));
    assert_eq!((response.status, &response.body[..]), (201, &b"hi"[..]));
}

#[test]
fn bad_recordings_are_refused() {
    let without_content = json!({"log": {"entries": [{"response": {"content": {"size": 9}}}]}});
    let cases = [
        ("<html>", "isn't JSON"),
        ("{}", "no list `log.entries`"),
        (&without_content.to_string(), "save it with content"),
    ];
    for (text, expected) in cases {
        let error = exchanges(text).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
