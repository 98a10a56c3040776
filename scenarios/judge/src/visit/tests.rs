use super::*;
use crate::requests::hurl::{Follower, Session};

/// A message is its first line, its headers, an empty line and its body.
fn exchange(request: &str, response: &str) -> Exchange {
    let parts = |text: &str| {
        let (head, body) = text.split_once("\n\n").unwrap_or((text, ""));
        let headers = head.lines().skip(1).filter_map(|line| line.split_once(": "));
        (
            Vec::from_iter(headers.map(|(name, value)| (name.to_owned(), value.to_owned()))),
            body.as_bytes().to_vec(),
        )
    };
    let (method, target) = request.lines().next().unwrap().split_once(' ').unwrap();
    let ((mut headers, body), answer) = (parts(request), parts(response));
    let is_form = body.contains(&b'=') && !body.starts_with(b"{");
    headers
        .extend(is_form.then(|| ("content-type".to_owned(), "application/x-www-form-urlencoded".to_owned())));
    (
        HttpRequest { method: method.to_owned(), target: target.to_owned(), headers, body },
        HttpResponse { status: response[..3].parse().unwrap(), headers: answer.0, body: answer.1 },
    )
}

fn visit(exchanges: &[Exchange]) -> Visit {
    Visit::of(exchanges, "files", &BTreeMap::new())
}

#[test]
fn a_hurl_file_and_a_har_file_get_the_values_of_another_run_wherever_those_stand() {
    for (answer, request) in [
        ("200\n\n<script>app = {build: 'a1', guard: 'TOKEN'}</script>", "POST /a\nx-guard: TOKEN"),
        (
            "200\n\n<p>Your key:\n  <code>http://TOKEN@host/</code>",
            "POST /a\nx-guard: Key version=7, key=TOKEN",
        ),
        (
            "200\n\n<input name=t value='0a1b2c3d4e'><input name=t value='TOKEN'><input name=t value='5a6b7c8d9e'>",
            "POST /a\n\nt=TOKEN",
        ),
        ("200\nset-cookie: guard=TOKEN%3D", "POST /a\ncookie: guard=TOKEN%3D\nx-guard: TOKEN="),
        ("200\n\n<script>load({\"guard\":\"a\\/TOKEN\"})</script>", "POST /a\nx-guard: a/TOKEN"),
        ("200\ncontent-type: text/javascript\n\nguard = \"TOKEN\"", "POST /a\nx-guard: TOKEN"),
        ("200\n\n<a href='/notes/new'></a><a href='/notes/TOKEN'>", "POST /notes/TOKEN/pin"),
        ("200\n\n<a href='/teams/1'></a><a href='/notes/ID/edit'>", "POST /notes/ID/pin?page=1\n\ncount=1"),
        ("200\n\n<a href='/notes/9'></a><a href='/notes/ID'></a><a href='/notes/8'>", "DELETE /notes/ID"),
        ("302\nlocation: /projects/ID/", "POST /api/ID/events"),
        (
            "200\n\n<select name=list><option>-</option><option value=ID> Work </option></select>",
            "POST /a\n\nlist=ID&count=1",
        ),
        (
            "200\n\n<input type=checkbox name=to value=9><input type=checkbox name=to value=ID>",
            "POST /a\n\nto=ID&to=9",
        ),
        ("200\n\n<td colspan=1><li data-note-id=\"ID\">", "POST /pin\n\n{\"noteId\": ID, \"paid\": 1}"),
        ("200\n\n<a href='/show?page=1&amp;id=ID'>", "GET /show?page=1&id=ID"),
    ] {
        let [then, now] = [("1", "5f0c2a9be17d4c68a3"), ("23", "Zk_9-x7Q0pLm3Nv8Rt")].map(|(id, token)| {
            let [answer, request] =
                [answer, request].map(|text| text.replace("ID", id).replace("TOKEN", token));
            [exchange("GET /", &answer), exchange(&request, "200")]
        });
        let sent =
            |request: &HttpRequest| (vary::all_values(request), request.header("x-guard").map(str::to_owned));
        let (text, mut session) = (visit(&then).hurl, Session::default());
        let entries = hurl::parse(&text, &|_| Ok(Vec::new())).expect(&text);
        session.capture(&entries[0], &now[0].0, &now[0].1).expect(&text);
        assert_eq!(sent(&session.request(&entries[1]).expect(&text)), sent(&now[1].0), "{text}");
        let seen = then.each_ref().map(Seen::of);
        let mut follower = Follower::new(&seen);
        follower.live.insert(0, now[0].1.clone());
        assert_eq!(sent(&follower.apply(1, then[1].0.clone())), sent(&now[1].0), "{answer}");
    }
}

#[test]
fn assets_polls_and_the_cookies_of_other_applications_are_left_out() {
    let Visit { hurl, requests, writes, old_cookies, .. } = visit(&[
        exchange("GET /\ncookie: other=Private-4711", "200\nset-cookie: sid=first-0001"),
        exchange(
            "GET /a.css\ncookie: sid=first-0001",
            "200\ncontent-type: text/css\nset-cookie: sid=second-0002",
        ),
        exchange("GET /logo\nsec-fetch-dest: image", "404"),
        exchange("GET /news\ncookie: other=Private-4711; sid=second-0002", "200\n\n[]"),
        exchange("GET /news\ncookie: other=Private-4711; sid=second-0002", "200\n\n[]"),
    ]);
    assert_eq!((requests, writes, old_cookies), (2, 0, ["other".to_owned()].into()), "{hurl}");
    assert!(!hurl.to_lowercase().contains("cookie"), "{hurl}");
}

#[test]
fn no_password_is_written_whatever_holds_it() {
    for request in [
        "POST /in\n\nword=hunter2",
        "GET /in?pwd=hunter2",
        "POST /in\nreferer: http://h/in?password=hunter2",
        "POST /in\n\n{\"password\": \"hunter2\", \"again\": \"hunter2\"}",
        "POST /in\n\n{\"query\": \"mutation { login(password: \\\"hunter2\\\") }\"}",
    ] {
        let exchanges =
            [exchange("GET /", "200\n\n<input type=password name=word>"), exchange(request, "200")];
        let Visit { hurl, secrets, .. } = visit(&exchanges);
        assert!(!hurl.contains("hunter2") && secrets.values().eq(["hunter2"]), "{hurl}");
        let values = secrets.into_keys().map(|name| (name, "made-up".to_owned())).collect();
        let text = Visit::of(&exchanges, "files", &values).hurl;
        assert!(hurl::inputs(&hurl::parse(&text, &|_| Ok(Vec::new())).unwrap()).is_empty(), "{text}");
    }
}

#[test]
fn no_password_is_written_that_was_sent_earlier_or_looks_like_a_variable() {
    let requests = [
        "POST /rate\n\n{\"value\": \"Typed-4711\"}",
        "POST /join\n\n{\"password\": \"Typed-4711\"}",
        "POST /in\n\n{\"query\": \"mutation { login(password: \\\"$ecret-4711\\\") }\"}",
    ];
    let Visit { hurl, .. } = visit(&requests.map(|request| exchange(request, "200")));
    assert!(hurl.contains("/rate") && !hurl.contains("4711"), "{hurl}");
}

#[test]
fn an_id_without_a_digit_is_captured_from_a_script() {
    let page = "200\n\n<script>open(\"kQzxWvbnRtYp\")</script>";
    let Visit { hurl, .. } =
        visit(&[exchange("GET /", page), exchange("POST /paste/kQzxWvbnRtYp\n\na=b", "200")]);
    assert!(hurl.contains("/paste/{{"), "{hurl}");
}

#[test]
fn a_route_and_the_address_of_a_page_are_not_taken_for_generated_values() {
    let page = "200\n\n<meta content=\"http://h/notes/page2/\"><a href=\"javascript:showHelpDialog()\">";
    let request = "POST /help/showHelpDialog\nreferer: http://h/notes/page2/\n\na=b";
    let Visit { hurl, .. } = visit(&[exchange("GET /", page), exchange(request, "200")]);
    assert!(!hurl.contains("Captures"), "{hurl}");
}
