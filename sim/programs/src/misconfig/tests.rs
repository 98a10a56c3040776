use super::*;

fn role<'a>(keys: &'a [(&str, &str)]) -> impl Fn(&str) -> &'a str {
    move |name| keys.iter().find(|(key, _)| *key == name).map_or("", |(_, value)| value)
}

fn listed(keys: &[(&str, &str)]) -> Vec<String> {
    settings(role(keys)).iter().map(|one| format!("{}={}", one.name, one.value)).collect()
}

fn of_file(text: &str) -> Vec<String> {
    listed(&[("texts", &quoted(&format!("/a={text}")))])
}

#[test]
fn flags_are_found_in_a_command_and_in_its_script() {
    let found = listed(&[("run", "serve --port=80 -v --peer a:1 --peer b:2 9")]);
    assert_eq!(found, ["--port=80", "--peer=a:1", "--peer#2=b:2", "argument-7=9"]);
    let found = listed(&[("run", "sh -c 'exec serve --wait \"5s\"'")]);
    assert_eq!(found.last().unwrap(), "--wait=5s");
}

#[test]
fn the_usual_formats_of_files_are_read() {
    for (text, wanted) in [
        (
            "# a\nupstream a { server api:80 fails=3; }\nlisten 80; # b",
            &["server=api:80 fails=3", "listen=80"][..],
        ),
        (r#"{"db": {"host": "db", "port":5432}, "on": true}"#, &["host=db", "port=5432", "on=true"]),
        ("db:\n  url: 'pg://db/x'\npeers:\n  - a:1\n  - b:2", &["url=pg://db/x", "peers=a:1", "peers#2=b:2"]),
        ("[main]\n; a\nsize = 10MB\nlist=a:1,b:2", &["size=10MB", "list=a:1,b:2"]),
        (
            "routes = [\n  nats://a:1\n  nats://b:2\n]\nname: ${A}",
            &["routes=nats://a:1", "routes#2=nats://b:2", "name=${A}"],
        ),
        ("c2VjcmV0==\n", &["=c2VjcmV0=="]),
        ("import os\nport = int(os.getenv('PORT'))", &[]),
    ] {
        assert_eq!(of_file(text), wanted, "{text}");
    }
}

#[test]
fn the_shape_of_a_value_decides_its_flaws() {
    for (flaw, value, wanted) in [
        ("host:db", "db://db:db@db:5432/db", Some("db://db:db@wrong-db:5432/db")),
        ("host:db", "/var/db", None),
        ("password", "db://db:db@db/db", Some("db://db:wrong-db@db/db")),
        ("unit", "30s", Some("30")),
        ("unit", "5000", Some("5")),
        ("unit", "api:80 fails=3", Some("api:80 fails=3000")),
        ("unit", "10.0.0.1:80", None),
        ("type", "4", Some("4s")),
        ("type", "Yes", Some("enabled")),
        ("type", "1e5x-é", None),
        ("empty", "", None),
    ] {
        assert_eq!(flaw.parse::<Flaw>().unwrap().apply(value).as_deref(), wanted, "{flaw} {value}");
    }
}

#[test]
fn only_the_named_settings_change() {
    let keys = [
        ("run", "serve --wait 5s 'a b'"),
        ("env", "A=1 B=2"),
        ("texts", "'/a=x 1; x 2;'"),
        (KEY, "--wait=unit B=empty /a:x=type /a:x#2=unit"),
    ];
    let Changed { keys, files } = apply(role(&keys)).unwrap();
    assert_eq!((&*keys["run"], &*keys["env"]), ("serve --wait 5 'a b'", "A=1 B=2 B="));
    assert_eq!(files["/a"], ["x 1; x 2;", "x 1s; x 2000;"]);
}

#[test]
fn a_flaw_that_would_change_nothing_is_refused() {
    for (bad, why) in
        [("B=empty", "no setting `B`"), ("A=unit", "can't have"), ("A=odd", "isn't"), ("A", "isn't")]
    {
        let error = apply(role(&[("env", "A=x"), (KEY, bad)])).err().unwrap();
        assert!(error.contains(why), "{error}");
    }
}
