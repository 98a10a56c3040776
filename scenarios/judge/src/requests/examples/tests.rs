use super::*;
use crate::requests::html::Page;

fn read(path: &str) -> Option<Vec<u8>> {
    (path == "order.json").then(|| br#"{"from":"file"}"#.to_vec())
}

/// A request in one line, with the headers that aren't implied.
fn line(visitor: &Visitor, example: &Example) -> String {
    let HttpRequest { method, target, headers, body } = match visitor.request(example, None, &read) {
        Ok(request) => request,
        Err(why) => return why,
    };
    let own = headers.iter().filter(|(name, value)| name != "accept" && value != FORM);
    let headers = String::from_iter(own.map(|(name, value)| format!(" [{name}: {value}]")));
    let body = Vec::from_iter(String::from_utf8_lossy(&body).split_whitespace().map(str::to_owned)).join(" ");
    format!("{method} {target}{headers} {body}").trim_end().to_owned()
}

fn lines(name: &str, text: &str) -> Vec<String> {
    of_file(name, text).iter().map(|example| line(&Visitor::default(), example)).collect()
}

#[test]
fn curl_is_read_as_people_write_it() {
    const JSON: &str = r#"POST /a [content-type: application/json] {"n": 1}"#;
    for (text, expected) in [
        ("    curl http://localhost:8000/ -d name=someone", "POST / name=someone"),
        (
            "$ curl -sSXPOST localhost/a \\ \n> -H 'Content-Type: application/json' \\\n> -d '{\"n\":\n 1}' | jq .id",
            JSON,
        ),
        ("curl --json \"{\\\"n\\\": 1}\" ${HOST:-http://localhost:80}/a >/dev/null 2>&1", JSON),
        ("curl.exe localhost/a ^\r\n --json \"{\\\"n\\\": 1}\"\r\n", JSON),
        ("curl localhost/a\n  --json '{\"n\": 1}'\n- an item of a list", JSON),
        ("curl localhost/a --json @- <<EOF\n{\"n\": $COUNT}\nEOF\n", JSON),
        ("echo '{\"n\": 1}' | curl -o out.json --json @- localhost/a # a comment", JSON),
        ("Run `curl -X PUT localhost/a?b=1&c=2`\nand look.", "PUT /a?b=1&c=2"),
        ("export API=http://localhost:1/v1\nID=$(curl -s -d a=b \"$API/a\" | jq -r .id)", "POST /v1/a a=b"),
        ("URL ?= localhost/v2\nsend:\n\t@curl -d a=$$RANDOM $(URL)/a", "POST /v2/a a=1"),
        ("curl -d @order.json localhost/a", r#"POST /a {"from":"file"}"#),
        ("curl -d \"$(cat order.json)\" localhost/a", r#"POST /a {"from":"file"}"#),
        ("curl -d @gone.json localhost/a", "the repository lacks its file `gone.json`"),
        (
            "curl -u ann:word --data-urlencode 'a=b c' -d d=e localhost",
            "POST / [authorization: Basic YW5uOndvcmQ=] a=b+c&d=e",
        ),
        ("curl -G -d a=b --url localhost/a", "GET /a?a=b"),
        ("curl -X DELETE http://<your host>:80/a/<id>", "DELETE /a/1"),
    ] {
        assert_eq!(lines("README.md", text), [expected], "{text}");
    }
    let prose = "Use curl to post to http://localhost/a, as curl isn't hard. apt-get install curl -y; libcurl -d a localhost";
    assert_eq!(lines("README.md", prose), [""; 0]);
}

#[test]
fn an_upload_whose_file_is_missing_gets_a_made_up_one() {
    let example = &of_file(
        "a.sh",
        "curl -F 'a=\"b\"' -F f=@order.json -F 'p=@/your/cat.jpg;type=image/jpeg' localhost",
    )[0];
    let parts = multipart::parts(&Visitor::default().request(example, None, &read).unwrap()).unwrap();
    assert_eq!(
        [&parts[0].content[..], &parts[1].content, &parts[2].content[1..4]],
        [&b"b"[..], br#"{"from":"file"}"#, b"PNG"]
    );
}

#[test]
fn a_host_is_local_unless_it_is_named() {
    for (url, expected) in [
        ("http://ann:word@127.0.0.1:81/a", (Host::Local, Some(81))),
        ("localhost/a", (Host::Local, Some(80))),
        ("$BASE/a", (Host::Local, None)),
        ("http://$HOST:82/a", (Host::Local, Some(82))),
        ("http://localhost:$PORT/a", (Host::Local, None)),
        ("http://localhost.example.com/a", (Host::Named("localhost.example.com"), Some(80))),
    ] {
        assert_eq!(of_file("a.sh", &format!("curl {url}"))[0].host(), expected, "{url}");
    }
}

#[test]
fn answers_fill_the_placeholders_and_replace_the_ids_of_a_document() {
    let mut visitor = Visitor::default();
    for (target, body) in [
        ("/login", r#"{"access_token":"t7","refresh_token":"r8"}"#),
        ("/orders", r#"{"id":41,"user":{"id":5}}"#),
        ("/items", r#"{"id":9}"#),
    ] {
        let request = HttpRequest { target: target.to_owned(), ..HttpRequest::default() };
        let is_login =
            visitor.hear(&request, &HttpResponse { status: 200, headers: Vec::new(), body: body.into() });
        assert_eq!(is_login, target == "/login");
    }
    for (text, expected) in [
        (
            "curl localhost/orders/:id -H 'Authorization: Bearer eyJ...'",
            "GET /orders/41 [authorization: Bearer t7]",
        ),
        (r#"curl localhost/pay -d '{"itemId": 1}'"#, r#"POST /pay {"itemId":9}"#),
        ("curl localhost/orders/1234/items -H \"X-Token: $TOKEN\"", "GET /orders/41/items [x-token: t7]"),
        (
            "curl localhost/pay -d \"{\\\"order\\\": $ORDER_ID, \\\"text\\\": \\\"<b>\\\"}\"",
            r#"POST /pay {"order": 41, "text": "<b>"}"#,
        ),
    ] {
        assert_eq!(line(&visitor, &of_file("a.md", text)[0]), expected);
    }
}

#[test]
fn an_http_file_has_variables_and_several_requests() {
    let text = "@host = http://localhost:5000\n@api = {{host}}/v1\n\n### First\n# @name first\nPOST {{api}}/a HTTP/1.1\n\
                Content-Type: application/json\n\n{\"n\": {{$randomInt 2 5}}}\n\n> {% client.log(1) %}\n###\nGET /b\n  ?c=d\nHost: localhost\n\n\
                ###\nPUT {{unknown}}/c\nAuthorization: Basic ann word\n\n< order.json\n";
    let expected = [
        r#"POST /v1/a [content-type: application/json] {"n": 2}"#,
        "GET /b?c=d",
        r#"PUT /c [authorization: Basic YW5uOndvcmQ=] {"from":"file"}"#,
    ];
    assert_eq!(lines("client.http", text), expected);
    assert_eq!(Vec::from_iter(of_file("client.http", text).iter().map(|one| one.line)), [6, 13, 18]);
}

#[test]
fn a_form_keeps_its_hidden_fields_and_gets_one_button() {
    let page = "<form><input name=search></form><form method=POST action=/vote><input type=hidden name=csrf value=x7>\
                <input name=email><input name=old disabled><select name=size><option value=''>?</option><option>big</option></select>\
                <input type=number name=n min=3><button name=vote value=a>A</button><button name=vote value=b>B</button></form>";
    let forms = Vec::from_iter(Page::of(page).forms().iter().map(|form| line(&Visitor::default(), form)));
    assert_eq!(forms, ["POST /vote csrf=x7&email=ann%40example.com&size=big&n=3&vote=a"]);
}

#[test]
fn no_text_makes_the_readers_panic_or_grow_without_end() {
    let text = "é curl -é 'é' \"${é:-$(é\" <é <<é \\é &é $'é -dé localhost/é{é}<é> ^\n@é={{é\nPOST /é\nAuthorization: Basic é é\n\n<é";
    for (start, _) in text.char_indices() {
        for (end, _) in text.char_indices().filter(|(end, _)| *end >= start) {
            lines("a.http", &format!("curl localhost {}", &text[start..end]));
        }
    }
    let doubling = "A=$A$A\n@a={{a}}{{a}}\n".repeat(60) + "curl -d $A localhost\n###\nPOST /\n\n{{a}}";
    assert!(lines("a.http", &doubling).concat().len() < 8 * VALUE_MAX);
}
