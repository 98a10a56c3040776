use super::*;
use crate::requests::mail::Mail;

fn entries(text: &str) -> Result<Vec<Entry>, String> {
    parse(text, &|name| if name == "a.png" { Ok(vec![0xFF, 0]) } else { Err(format!("no {name}")) })
}

fn answer(headers: &[(&str, &str)], body: &str) -> HttpResponse {
    let headers = headers.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    HttpResponse { status: 200, headers, body: body.into() }
}

/// The requests of `text`, if they get `answers`.
fn play(text: &str, variables: &[(&str, &str)], answers: &[HttpResponse]) -> Vec<HttpRequest> {
    let mut session = Session::new(
        variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
    );
    let exchange = |(entry, answer): (&Entry, _)| {
        let request = session.request(entry).unwrap();
        session.receive(&request, answer);
        session.capture(entry, &request, answer).unwrap();
        request
    };
    entries(text).unwrap().iter().zip(answers).map(exchange).collect()
}

fn body(request: &HttpRequest) -> String {
    String::from_utf8_lossy(&request.body).into_owned()
}

#[test]
fn captures_fill_urls_headers_and_bodies() {
    let text = r#"
GET http://localhost:8000/a # a comment
HTTP 200
[Asserts]
jsonpath "$.items" count == 2
[Captures]
id: jsonpath "$.items[?(@.name == 'b')].id" nth 0
name: jsonpath "$..note" first
next: header "Location" regex "/n/(\\d+)"
POST http://localhost:8000/n/{{next}}
X-Tag: \#{{ id }}
[Query]
q: a b
{
  "id": {{id}}, "text": "} {{name}}"
}
"#;
    let first = answer(
        &[("location", "/n/12"), ("set-cookie", "sid=1; Path=/"), ("set-cookie", "old=; Max-Age=0")],
        r#"{"items": [{"name": "a", "id": 4}, {"name": "b", "id": 7, "note": "say \"hi\""}]}"#,
    );
    let sent = &play(text, &[], &[first, answer(&[], "")])[1];
    assert_eq!(
        (&*sent.target, sent.header("x-tag"), sent.header("cookie")),
        ("/n/12?q=a+b", Some("#7"), Some("sid=1"))
    );
    assert_eq!(
        serde_json::from_slice::<Value>(&sent.body).unwrap(),
        serde_json::json!({"id": 7, "text": "} say \"hi\""})
    );
}

#[test]
fn an_error_names_its_line_and_its_cause() {
    for (text, expected) in [
        ("", "it has no request"),
        ("curl localhost", "line 1: a Hurl file begins with a request"),
        ("GET /a\n[Captures]\nid: body", "line 3: a line such as `HTTP 200` must come before `[Captures]`"),
        ("GET /a\nHTTP ok", "line 2: `ok` is no status"),
        ("POST /a\n{\"a\": [1,\n", "line 2: the JSON of line 2 has no end"),
        ("GET /{{a", "line 1: `{{` has no `}}`"),
        ("GET /a\nHTTP 200\n[Captures]\nid: sha256", "line 4: `sha256` isn't supported"),
        ("GET /a\nHTTP 200\n[Captures]\nid: regex /(/", "line 4: the regex `(` isn't supported"),
        (
            "GET /a\nHTTP 200\n[Captures]\nid: jsonpath \"$[1;2]\"",
            "line 4: the jsonpath `$[1;2]` isn't supported",
        ),
        ("GET /a\n[Options]\naws-sigv4: aws", "line 3: the option `aws-sigv4` isn't supported"),
        ("POST /a\n[Multipart]\nf: file,b.png;", "line 3: no b.png"),
        ("GET /a\n# @capture id: body", "line 2: `# @capture` must follow `# @run`"),
    ] {
        let error = entries(text).unwrap_err();
        assert!(error.starts_with(expected), "{error}");
    }
    let unset = entries("GET /{{early}}\nHTTP 200\n[Captures]\nearly: body\nid: body\nGET /{{id}}").unwrap();
    assert_eq!(inputs(&unset), [("early".to_owned(), 1)].into());
}

#[test]
fn no_start_of_a_file_makes_the_reader_panic() {
    let text = "# @after 1h\n# @run wéb: é\nPOST http://é/{{é}}\né: \\u{e9}\\\n[Multipart]\né: file,a.png; é\nHTTP 200\n[Captures]\n\
                é: xpath \"(//é[@é='é'])[1]/@é\" jsonpath \"$..é['é'][0]\" regex /é\\//\nPUT /\n`é`\nPUT /\nhex,00é;";
    text.char_indices().for_each(|(end, _)| drop(entries(&text[..end])));
}

/// The answers of one run, whose IDs and tokens end in `run`.
fn answers(run: u8) -> Vec<HttpResponse> {
    vec![
        answer(
            &[("set-cookie", &format!("sid=a0b1c2d3e4f{run}"))],
            &format!("<input name=csrf value='tok+en/12{run}'>"),
        ),
        answer(&[("location", &format!("/projects/{run}"))], ""),
        answer(
            &[],
            &format!(
                r#"{{"id": {run}, "title": "call-0800-123", "keys": [{{"secret": "sk_9f8e7d6c{run}"}}]}}"#
            ),
        ),
        answer(&[], ""),
    ]
}

#[test]
fn a_written_file_has_the_values_of_its_own_run_and_no_secret() {
    let literal = |run: u8, password: &str| {
        let text = format!(
            "GET http://h/new\n\nPOST http://h/projects\n[Form]\ncsrf: tok+en/12{run}\npassword: {password}\nnote: \\#1 \\u{{7b}}{{\n\n\
             POST http://h/projects/{run}/tasks\n[BasicAuth]\nann: {password}\n[Multipart]\ntitle: call-0800-123\nphoto: file,a.png;\n\n\
             # @cookie_storage_clear\nPUT http://h/tasks/{run}.json\nauthorization: Bearer sk_9f8e7d6c{run}\n\
             {{\"count\": 1, \"task_id\": {run}, \"title\": \"call-0800-123\"}}"
        );
        play(&text, &[], &answers(run))
    };
    let (requests, first) = (literal(1, "hunter2"), answers(1));
    let seen = |(request, response)| Seen {
        request,
        response,
        mails: &[],
        comment: String::new(),
        has_failed: false,
        is_setup: false,
        skipped: Duration::ZERO,
        timer: Duration::ZERO,
        callback: None,
    };
    let Written { text, files, secrets } =
        write(&Vec::from_iter(requests.iter().zip(&first).map(seen)), "h", Style::default());
    assert!(!text.contains("hunter2") && secrets.keys().eq(["password"]), "{text}");
    assert_eq!(files, [("uploads/a.png".to_owned(), vec![0xFF, 0])].into());
    let again = play(&text.replace("uploads/", ""), &[("password", "other")], &answers(2));
    for (found, expected) in again.iter().zip(literal(2, "other")) {
        let parts = |request: &HttpRequest| {
            (request.target.clone(), BTreeMap::from_iter(request.headers.clone()), body(request))
        };
        assert_eq!(parts(found), parts(&expected), "{text}");
    }
}

#[test]
fn a_mailed_link_is_captured_from_the_mailbox() {
    let mail = |token: &str| {
        Mail::of(&format!(
            "To: Ann <ann@example.com>\nContent-Type: multipart/alternative\n\n\nContent-Type: text/plain\n\nOpen http://h/in?t={token}\n\
             Content-Type: text/html\n\n<a href='http://h/in?t={token}'>in</a>\n"
        ))
    };
    let (requests, nothing, mails) = (
        play("POST http://h/in\nGET http://h/in?t=0123abcd", &[], &[answer(&[], ""), answer(&[], "")]),
        answer(&[], ""),
        [mail("0123abcd")],
    );
    let seen = |(request, mails)| Seen {
        request,
        response: &nothing,
        mails,
        comment: String::new(),
        has_failed: false,
        is_setup: false,
        skipped: Duration::ZERO,
        timer: Duration::ZERO,
        callback: None,
    };
    let text =
        write(&Vec::from_iter(requests.iter().zip([&mails[..], &[]]).map(seen)), "h", Style::default()).text;
    let (mut session, mut mailbox, mut last) =
        (Session::default(), vec![mail("4567cdef"), Mail::of("To: bob@example.com\n\nHi")], String::new());
    for entry in entries(&text).unwrap() {
        let request = session.request(&entry).unwrap();
        session.capture(&entry, &request, &crate::requests::mail::answer(&mut mailbox, &request)).unwrap();
        last = request.target;
    }
    assert_eq!(last, "/in?t=4567cdef", "{text}");
    let mut trace = crate::requests::Trace::default();
    trace.learn_link(&requests[1], &mailbox);
    assert_eq!(trace.apply(&requests[1]).target, last, "so it is for a HAR file");
}

/// Hurl 7 differs here, so the files that `.ci/requests` compares leave it out.
#[test]
fn a_jsonpath_follows_the_rfc_and_one_match_is_no_list_as_in_hurl_8() {
    let first = answer(
        &[],
        r#"[{"id": 6, "kind": "tea", "size": 1}, {"id": 7, "kind": "tea", "size": 2, "tags": [3, 4]}]"#,
    );
    for (query, expected) in [
        (r#""$[?(@.size == 1)].id""#, "6"),
        (r#""$[?(@.kind=='tea' && @.size==2)].id""#, "7"),
        (r#""$[?length(@.tags) == 2 || !@.kind].id""#, "7"),
        (r#""$..tags" nth 0"#, "3"),
    ] {
        let text = format!("GET /\nHTTP 200\n[Captures]\nv: jsonpath {query}\nPOST /\n{{{{v}}}}");
        assert_eq!(body(&play(&text, &[], &[first.clone(), answer(&[], "")])[1]), expected, "{query}");
    }
}

#[test]
fn captures_of_released_versions_keep_their_values() {
    let json = r#"{"access-token": "t", "2fa": {"@id": 3, "first name": "a"}, "items": [{"id": 7, "kind": "tea", "price": 1.5}]}"#;
    let first = answer(&[("link", "a1"), ("link", "b2")], json);
    for (query, expected) in [
        (r#"jsonpath "$.access-token""#, "t"),
        (r#"jsonpath "$.2fa.@id""#, "3"),
        (r#"jsonpath "$..first name" first"#, "a"),
        (r#"jsonpath "$.items[?(@.id == '7')].kind" nth 0"#, "tea"),
        (r#"jsonpath "$.items[?(@.price == '1.5')].kind" last"#, "tea"),
        (r#"jsonpath "$.items[?(@.kind == tea)].id" nth 0"#, "7"),
        (r#"jsonpath "$.items[*]" count"#, "1"),
        (r#"jsonpath "$.items[0]" jsonpath "$.kind" base64Encode base64Decode"#, "tea"),
        (r#"header "Link" regex /^.(\d)/"#, "1"),
    ] {
        let text = format!("GET /\nHTTP 200\n[Captures]\nv: {query}\nPOST /\n`{{{{v}}}}`");
        assert_eq!(body(&play(&text, &[], &[first.clone(), answer(&[], "")])[1]), expected, "{query}");
    }
}

#[test]
fn an_assertion_that_a_retry_cannot_wait_for_is_kept_for_a_warning() {
    let asserts = "HTTP 200\n[Asserts]\nmd5 == ```\nGET /no\n```\nbody == ```a```\nbody ==\nbody\nbody matches /(/\nstatus == 200";
    let text = format!("GET /\n[Options]\nretry: 3\n{asserts}\nGET /\n{asserts}");
    let [waits, other] = &entries(&text).unwrap()[..] else { panic!("it has two requests") };
    assert_eq!(Vec::from_iter(waits.unchecked.iter().map(|(line, _)| *line)), [6, 9, 10, 11, 12]);
    assert_eq!((waits.assertions.len(), other.assertions.len(), other.unchecked.len()), (1, 0, 0));
    text.char_indices().for_each(|(end, _)| drop(entries(&text[..end])));
}
