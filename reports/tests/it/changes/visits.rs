//! `record --proxy` with curl as the visitor. `.ci/tutorial` has a browser.

use super::declared::{DECLARE, Errands};

/// Starts the application at `$app`. `proxy` starts a recording at `$BASE_URL`, with the process `$recorder`.
const START: &str = r#"
until_has() { for _ in $(seq 1200); do grep -qs "$1" "$2" && return; sleep 0.05; done; cat "$2"; exit 98; }
rm -f ../address ../log ../jar
python3 -S app/server.py :memory: localhost:0 >../address 2>/dev/null & server=$!
trap 'kill $server $recorder 2>/dev/null || true' EXIT
until_has http ../address; app=$(cat ../address)
proxy() {
    "$HOGWASH" record --force --proxy $app >../log 2>&1 & recorder=$!
    until_has 'ends the visit' ../log; export BASE_URL=$(grep -o 'http://[a-z:0-9]*' ../log)
}
cat >../visit <<'END'
send() { curl -sSfL -b ../jar -c ../jar "$@"; }
token=$(send $BASE_URL/enter -d name=ann -d password=Typed-4711 | sed -n 's/^const token = "\(.*\)";/\1/p')
send $BASE_URL/errands -H "x-token: $token" -H 'transfer-encoding: chunked' -H 'expect: 100-continue' -d title=tea
send $BASE_URL/ >/dev/null
send $BASE_URL/errands/1/done -H "x-token: $token" -X POST
END
"#;

#[test]
#[ignore = "slow: it starts the system several times"]
fn a_password_is_made_up_if_any_will_do_and_is_never_stored() {
    needs_programs!();
    let Some(project) = Errands::new(DECLARE) else { return };
    let record = format!("{START}hogwash record --force --proxy $app -- sh -e ../visit; cat hogwash.hurl");
    project.run(
        &record,
        0,
        &["5 of 5 requests work", "/errands/{{errand_id}}/done", "variable: password=Made-up"],
    );
    project.run("hogwash record", 0, &["5 of 5 requests work"]);
    let only_one = r#"sed -i 's/"password" in fields/fields["password"].endswith("4711")/' app/server.py"#;
    project.run(&format!("{only_one}{record}"), 0, &["5 of 5 requests work", "export HURL_SECRET_password="]);
    project.run(
        "HURL_SECRET_password=Typed-4711 hogwash record; ! grep -r Typed-4711 . ../store ../.cache",
        0,
        &[],
    );
}

#[test]
fn a_killed_recorder_keeps_its_requests_and_leads_to_no_other_host() {
    let Some(project) = Errands::new(DECLARE) else { return };
    let script = r#"proxy; sh -e ../visit; until_has /done hogwash.hurl
        grep -q "0100007F:$(printf %04X ${BASE_URL##*:}) 00000000:0000 0A" /proc/net/tcp
        curl -s --noproxy '' -x $BASE_URL $app/as-proxy; until_has as-proxy hogwash.hurl
        curl -s --noproxy '' -x $BASE_URL http://127.0.0.1:${app##*:}/other
        kill -KILL $recorder; cat hogwash.hurl"#;
    let text = project.run(
        &format!("{START}{script}"),
        0,
        &["leads only to the application", "password: {{password}}", "x-token: {{"],
    );
    assert!(!text.contains("/other"), "{text}");
    project.run("hogwash record --proxy", 2, &["add `--force`"]);
}

#[test]
fn a_visit_without_a_write_says_so() {
    needs_programs!();
    let Some(project) = Errands::new(DECLARE) else { return };
    let script = "proxy; curl -s $BASE_URL; kill $recorder; wait $recorder || echo exit $?; cat ../log";
    project.run(&format!("{START}{script}"), 0, &["the visit has no write", "1 of 1 request", "exit 4"]);
    project.run(
        &format!("{START}hogwash record --force --proxy $app -- true"),
        4,
        &["no request came through"],
    );
    project.run("grep GET hogwash.hurl", 0, &[]);
}

#[test]
fn a_wrong_address_port_or_command_is_refused_before_the_visit() {
    let Some(project) = Errands::new(DECLARE) else { return };
    for (script, words) in [
        ("hogwash record --proxy https${app#http}", "isn't plain HTTP"),
        ("hogwash record --proxy $app/login", "without a path"),
        ("hogwash record --proxy $app --listen ${app##*:}", "can't listen"),
        ("hogwash record --proxy $app -- ./none", "can't be started"),
        (
            "kill $server; wait; hogwash record --proxy $app",
            "docker compose -p book-visit -f compose.yaml -f ../store/visit.yaml up",
        ),
    ] {
        project.run(&format!("{START}{script}"), 2, &[words]);
    }
}

#[test]
fn a_har_file_gets_the_token_of_a_script_and_the_id_in_a_handler() {
    needs_programs!();
    let Some(project) = Errands::new(DECLARE) else { return };
    let entry = |method: &str, path: &str, body: &str, page: &str| {
        let is_first = path == "/enter";
        let headers = |pairs: &[(&str, &str)]| {
            Vec::from_iter(
                pairs.iter().map(|(name, value)| serde_json::json!({"name": name, "value": value})),
            )
        };
        let own = [("cookie", "session=0123456789abcdef"), ("x-token", "Zk9x7Q0pLm3Nv8Rt")];
        let sent = &own[..if is_first {
            0
        } else if method == "GET" {
            1
        } else {
            2
        }];
        serde_json::json!({
            "request": {"method": method, "url": format!("http://localhost{path}"), "headers": headers(sent), "postData": {"text": body}},
            "response": {"status": 200, "headers": headers(&[("set-cookie", own[0].1)][..usize::from(is_first)]), "content": {"text": page}},
        })
    };
    let har = serde_json::json!({"log": {"entries": [
        entry("POST", "/enter", "name=ann&password=x", ""),
        entry("GET", "/", "", "<script>\nconst token = \"Zk9x7Q0pLm3Nv8Rt\";"),
        entry("POST", "/errands", "title=tea", ""),
        entry("GET", "/", "", "<button onclick=\"post('/errands/41/done')\">"),
        entry("POST", "/errands/41/done", "", ""),
    ]}});
    project.run(
        &format!("cat >a.har <<'END'\n{har}\nEND\nhogwash record --set workload.description=a.har"),
        0,
        &["5 of 5 requests work"],
    );
}

#[test]
fn a_websocket_passes_and_an_upload_and_a_compressed_page_are_recorded() {
    let Some(project) = Errands::new(DECLARE) else { return };
    let script = r#"cat >app/server.py <<'END'
import gzip, http.server
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.headers["Upgrade"]:
            self.wfile.write(b"HTTP/1.1 101 \r\nUpgrade: websocket\r\n\r\n")
            self.wfile.write(self.rfile.readline().upper())
        else:
            self.wfile.write(b"HTTP/1.0 200 \r\nContent-Encoding: gzip\r\n\r\n" + gzip.compress(b"<p>key 0a1b2c3d4e5f</p>"))
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.do_GET()
server = http.server.HTTPServer(("localhost", 0), Handler)
print(f"http://localhost:{server.server_port}", flush=True)
server.serve_forever()
END"#;
    let visit = r#"proxy; python3 -S - ${BASE_URL##*:} <<'END'
import socket, sys
own = socket.create_connection(("localhost", sys.argv[1]))
own.sendall(f"GET /live HTTP/1.1\r\nHost: localhost:{sys.argv[1]}\r\nUpgrade: websocket\r\n\r\n".encode())
own.recv(999), own.sendall(b"echoed\n"), print(own.recv(99))
END
        head -c 3000 /bin/sh >photo.png; curl -s --compressed $BASE_URL
        curl -s --compressed $BASE_URL -F guard=0a1b2c3d4e5f -F photo=@photo.png; until_has photo hogwash.hurl
        kill $recorder; until_has 'not recorded: GET /live' ../log; kill -KILL $recorder || true
        cmp photo.png hogwash-uploads/photo.png; cat hogwash.hurl"#;
    project.run(
        &format!("{script}{START}{visit}"),
        0,
        &["ECHOED", "guard: {{guard}}", "file,hogwash-uploads/photo.png"],
    );
}
