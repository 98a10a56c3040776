#![expect(clippy::disallowed_methods, reason = "compose files are the machine's")]

use super::variables::interpolated;
use super::*;
use scenarios::scenario::Scenario;
use std::fs;

/// A folder with the compose file `text` and these files.
pub(crate) fn folder(text: &str, files: &[(&str, &str)]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    for (name, content) in files.iter().chain(&[("compose.yaml", text)]) {
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    folder
}

/// The scenario for the compose file `text` in a folder with these files.
fn imported(text: &str, files: &[(&str, &str)]) -> String {
    let folder = folder(text, files);
    let text = Project::read(folder.path(), &Selection::default()).unwrap().scenario(folder.path());
    let stack = programs::Hosting::new(programs::Alone, Vec::new());
    if let Err(error) = Scenario::parse(text.as_bytes(), "made.toml", &stack) {
        panic!("{}\n{text}", error.render(false));
    }
    text
}

fn assert_has(text: &str, lines: &[&str]) {
    for line in lines {
        assert!(text.lines().any(|known| known == *line), "{line}\n{text}");
    }
}

#[test]
fn override_files_and_included_ones_are_merged_as_compose_does() {
    let compose = "\u{feff}name: shop\r\ninclude: [other/more.yaml]\r\nx-a: &a { restart: always }\r\nx-b: &b { <<: *a, image: redis }\r\nservices:\r\n  one:\r\n    <<: *b\r\n    \
                   container_name: First\r\n    environment: [A=1, B=$B]\r\n    cap_add: [X]\r\n    volumes: ['./a:/conf']\r\n";
    let overrides = "services:\n  one:\n    environment: { A: 2 }\n    cap_add: !reset []\n    volumes: [{ type: bind, source: b, target: /conf }]\n";
    let more = "services: { two: { image: nginx, volumes: ['./c:/c'], links: ['one:cache'] } }";
    let files = [
        ("compose.override.yaml", overrides),
        ("other/more.yaml", more),
        ("other/c", ""),
        ("a", ""),
        ("b", ""),
        (".env.example", "B='$x'"),
    ];
    let text = imported(compose, &files);
    assert_has(
        &text,
        &[
            "A = \"2\"",
            "B = \"$x\"",
            "restart = \"docker\"",
            "aliases = \"First cache shop-one-{number}\"",
            "after = \"one\"",
        ],
    );
    assert_has(&text, &["volumes = \"./b:/conf\"", "volumes = \"./other/c:/c\""]);
}

#[test]
fn stages_have_their_own_arguments_and_shell_and_are_each_read_once() {
    let mut dockerfile = "ARG A=1 B=2\nFROM python AS s0\nCOPY Dockerfile /a/\n".to_owned();
    for number in 0..60 {
        dockerfile += &format!(
            "FROM python AS s{}\n{}",
            number + 1,
            format!("COPY --from=s{number} /a/Dockerfile /a/\n").repeat(2)
        );
    }
    dockerfile += "ARG B\nENV C=${A:-none}$B D=a,\\\nb\nENV E two words\nSHELL [\"bash\", \"-ec\"]\nCMD app";
    let text = imported("services: { app: { build: . } }", &[("Dockerfile", &dockerfile)]);
    assert_has(&text, &["C = \"none2\"", "D = \"a,b\"", "E = \"two words\"", "run = \"bash -ec app\""]);
}

#[test]
fn a_service_with_an_archive_gets_nothing_from_its_dockerfile_or_this_machine() {
    let compose = "services:\n  api: { build: ., environment: [A=1], x-hogwash: { image: api.tar } }\n  \
                   search: { image: acme/search, command: serve, x-hogwash: { image: ./search } }";
    let dockerfile =
        "FROM python\nENV PATH=/venv/bin:$PATH\nCOPY . /app\nRUN pip install a\nEXPOSE 81\nCMD app";
    let text = imported(compose, &[("Dockerfile", dockerfile), ("api.tar", ""), ("search/usr", "")]);
    assert_has(
        &text,
        &["image = \"./api.tar\"", "image = \"./search\"", "run = \"serve\"", "A = \"1\"", "port = 81"],
    );
    assert!(["volumes", "PATH", "pip", "app\""].iter().all(|word| !text.contains(word)), "{text}");
}

#[test]
fn a_virtual_environment_of_the_host_stays_on_the_path() {
    let folder = tempfile::tempdir().unwrap();
    let programs = folder.path().join("venv/bin").display().to_string();
    std::fs::create_dir_all(&programs).unwrap();
    let compose = format!("services: {{ a: {{ command: sh, environment: ['PATH={programs}'] }} }}");
    assert!(imported(&compose, &[]).contains(&format!("PATH = \"{programs}:")));
}

#[test]
fn a_mounted_virtual_environment_is_used() {
    let compose = "services: { a: { image: python, command: /venv/bin/serve, volumes: ['./own:/venv'], \
                   environment: ['PATH=/venv/bin:/other/venv/bin'] } }";
    let text = imported(compose, &[("own/bin/serve", "")]);
    assert_has(&text, &["run = \"/venv/bin/serve\""]);
    assert!(text.contains("PATH = \"/venv/bin:") && !text.contains("/other"), "{text}");
}

#[test]
fn a_shell_runs_without_its_image_only_for_a_server_with_mounted_files() {
    let compose = "x-s: &s { image: acme/shop, command: sh /start.sh, volumes: ['./start.sh:/start.sh'] }\n\
                   services: { web: { <<: *s, ports: [80] }, setup: *s, bare: { command: sh -c serve } }\n";
    let text = imported(compose, &[("start.sh", "")]);
    assert_has(&text, &["[nodes.web]", "[nodes.bare]"]);
    assert!(text.contains("setup is left out"), "{text}");
    let folder = folder(&format!("{compose}x-hogwash: {{ target: setup }}"), &[("start.sh", "")]);
    let error = Project::read(folder.path(), &Selection::default()).err().unwrap().to_string();
    assert!(
        error.starts_with("the `target` can't get requests, since setup is left out: its image"),
        "{error}"
    );
}

#[test]
fn old_files_have_no_services_key_and_env_files_may_name_profiles() {
    assert_has(&imported("cache: { image: redis }", &[]), &["[nodes.cache]"]);
    let compose = "services: { a: { image: redis, profiles: [a] }, b: { image: redis, profiles: [b] } }";
    let text = imported(compose, &[(".env", "export COMPOSE_PROFILES=a,c")]);
    assert_has(&text, &["[nodes.a]", "# b is left out: `--profile b` adds it"]);
}

#[test]
fn others_wait_for_the_port_of_rabbitmq_and_not_for_its_tools() {
    let compose = "services:\n  mq: { image: rabbitmq, healthcheck: { test: rabbitmqctl status } }\n  \
                   web: { image: nginx, depends_on: { mq: { condition: service_healthy } } }";
    let text = imported(compose, &[]);
    assert!(text.contains("ready = 5672") && !text.contains("health ="), "{text}");
}

#[test]
fn a_health_check_for_bash_gets_bash() {
    let compose = "services:\n  api: { command: python3 -m http.server, healthcheck: { test: [CMD, bash, -c, ': </dev/tcp/localhost/80'] } }\n  \
                   web: { image: nginx, depends_on: { api: { condition: service_healthy } } }";
    let text = imported(compose, &[]);
    assert!(text.contains("bash -c ': </dev/tcp/localhost/80'"), "{text}");
}

#[test]
fn a_service_keeps_what_its_compose_file_and_dockerfile_say() {
    let compose = r#"
name: shop
services:
  web:
    build: { context: app, target: dev }
    command: flask run --port ${PORT:-8000}
    environment: [DEBUG=1, "URL=postgres://db/${NAME:-shop}"]
    env_file: more.env
    ports: ["80:8000"]
    depends_on: { db: { condition: service_healthy }, migrate: { condition: service_completed_successfully } }
    deploy: { replicas: 2, resources: { limits: { cpus: "0.5", memory: 512M } } }
    volumes: ["./app:/code", "data:/data"]
    networks: [back]
    cap_add: [NET_ADMIN]
  migrate:
    build: app
    command: ["flask", "db upgrade"]
  db:
    image: postgres:15
    restart: always
    healthcheck: { test: [CMD, pg_isready, -U, postgres] }
    secrets: [{ source: db_login, target: password }]
    environment: { POSTGRES_PASSWORD_FILE: /run/secrets/password, POSTGRES_DB: shop }
  admin: { image: adminer }
  seed: { image: "redis", profiles: [seed] }
secrets: { db_login: { file: password.txt } }
"#;
    let dockerfile = "FROM python:3 AS base\nWORKDIR /code\nENV FLASK_APP=shop \\\n  MODE=\"a b\"\nCOPY req.txt .\nRUN pip install -r req.txt\nCOPY . .\nCMD flask run\nFROM base AS dev\nENV DEV 1\nFROM scratch\n";
    let files = [
        ("app/Dockerfile", dockerfile),
        ("app/req.txt", "flask"),
        ("more.env", "# a comment\nMORE='x y'\n"),
        ("password.txt", "s3/cret\n"),
    ];
    let text = imported(compose, &files);
    assert_has(
        &text,
        &[
            "name = \"shop\"",
            "run = \"flask run --port 8000\"",
            "count = 2",
            "folder = \"/code\"",
            "volumes = \"./app:/code\"",
            "after = \"migrate db\"",
            "cores = 1",
            "memory = \"512MiB\"",
            "# left out: cap_add",
            "DEBUG = \"1\"",
            "DEV = \"1\"",
            "MODE = \"a b\"",
            "MORE = \"{secret:MORE}\"",
            "MORE = { env-file = \"./more.env\" }",
            "URL = \"postgres://db/shop\"",
            "run = [\"flask\", \"db upgrade\"]",
            "once = true",
            "image = \"postgres:15\"",
            "restart = \"docker\"",
            "# left out without `--build`: pip install -r req.txt",
            "target = \"web\"",
            "port = 8000",
            "beside = \"postgres://postgres:{secret:db_login|url}@db:5432/shop\"",
            "health = \"pg_isready -U postgres\"",
        ],
    );
    assert!(text.contains("# admin is left out") && text.contains("# seed is left out"), "{text}");
}

#[test]
fn a_variable_in_a_command_is_split_into_words() {
    let compose = "services: { a: { image: redis, command: 'redis-server ${FLAGS}' } }";
    let text = imported(compose, &[(".env", "FLAGS=--appendonly yes")]);
    assert_has(&text, &["run = \"redis-server {secret:FLAGS|words}\""]);
    let text = imported(compose, &[(".env", "FLAGS=--requirepass  s3cr3t!pw")]);
    assert_has(&text, &[r#"run = ["redis-server", "{secret:FLAGS|words}"]"#]);
}

#[test]
fn no_part_of_a_login_from_an_env_file_is_in_the_scenario() {
    let login = "POSTGRES_USER=planted_user\nPOSTGRES_PASSWORD=planted\nPOSTGRES_DB=planted_data";
    let compose =
        "services: { a: { image: postgres, env_file: a.env }, b: { image: postgres, env_file: a.env } }";
    let text = imported(compose, &[("a.env", login)]);
    assert!(!text.contains("planted"), "{text}");
    assert_has(&text, &["user = \"{secret:POSTGRES_USER}\"", "password = \"{secret:POSTGRES_PASSWORD}\""]);
}

#[test]
fn services_extend_others_and_join_their_tables() {
    let compose = "x-env: &env { A: '1' }\nservices:\n  base: { image: redis, environment: { <<: *env, B: '2' } }\n  one:\n    extends: { service: base }\n    environment: { B: '3' }\n    command: redis-server --appendonly yes\n";
    let text = imported(compose, &[]);
    let one = text.split("[nodes.one]").nth(1).unwrap();
    for line in ["image = \"redis\"", "run = \"redis-server --appendonly yes\"", "A = \"1\"", "B = \"3\""] {
        assert!(one.contains(line), "{line}\n{text}");
    }
}

#[test]
fn variables_are_filled_in_as_compose_does() {
    let variables =
        [("A", "1"), ("EMPTY", "")].map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let filled = |text| interpolated(text, &variables).unwrap();
    assert_eq!(filled("$A ${A} ${B:-b} ${EMPTY:-c} ${EMPTY-c} $$A ${A:+yes}"), "1 1 b c  $A yes");
    assert_eq!(filled("${B:-${A}0}"), "10");
    assert!(interpolated("${B:?say where}", &variables).unwrap_err().to_string().contains("say where"));
}

#[test]
fn empty_variables_and_words_are_kept_and_a_limit_of_zero_is_none() {
    let compose = "services: { cache: { image: redis, command: redis-server --save '', environment: { A: '', B: b c }, \
                   deploy: { resources: { limits: { cpus: '0', memory: '0' } } } } }";
    let text = imported(compose, &[]);
    assert_has(&text, &[r#"run = ["redis-server", "--save", ""]"#, r#"A = """#, r#"B = "b c""#]);
    assert!(!text.contains("memory") && !text.contains("cores"), "{text}");
}

#[test]
fn only_servers_of_known_images_are_awaited_and_they_start_without_a_password() {
    let text =
        imported("services: { data: { image: postgres, command: 'true' }, db: { image: postgres } }", &[]);
    assert_eq!([text.matches("ready = ").count(), text.matches("\"trust\"").count()], [1, 1], "{text}");
}

#[test]
fn commands_behind_scripts_are_adapted_too() {
    let compose = "services:\n  a: { image: node, command: npm run dev, working_dir: /a, volumes: ['.:/a'] }\n  \
                   b: { image: ruby, command: /a/enter rails s, volumes: ['.:/a'] }\n  \
                   c: { image: python, command: /usr/local/bin/gunicorn c }\n  \
                   maildev: { image: node, command: maildev }";
    let files = [
        (
            "package.json",
            r#"{"scripts": {"dev": "nodemon -L --watch src -r dotenv/config src/a.js --port 3000 -L"}}"#,
        ),
        ("enter", "#!/bin/sh\n# Don't.\nbundle check || bundle install\nexec \"$@\""),
    ];
    let lines = [
        "run = \"node -r dotenv/config src/a.js --port 3000\"",
        "# left out without `--build`: bundle install",
        "run = \"gunicorn c\"",
        "absent = \"maildev\"",
        "aliases = \"maildev\"",
    ];
    assert_has(&imported(compose, &files), &lines);
}

#[test]
fn users_try_routes_below_the_locations_of_a_proxy_and_mongodb_is_checked_beside_them() {
    let compose = "services:\n  nginx: { image: nginx, ports: ['80:80'], volumes: ['./a.conf:/etc/nginx/conf.d/a.conf'] }\n  \
                   api: { image: node, command: node a.js, volumes: ['./api:/api'], environment: [URL=mongodb://db/a?w=majority] }\n  \
                   db: { image: mongo }";
    let files =
        [("a.conf", "location /api/ {\n proxy_pass http://api/;\n}"), ("api/a.js", "app.get('/notes', all)")];
    let lines = [
        "target = \"nginx\"",
        "paths = \"/ /notes /api/notes\"",
        "beside = \"mongodb://db:27017/hogwash?journal=true\"",
    ];
    assert_has(&imported(compose, &files), &lines);
}

#[test]
fn the_image_of_the_project_is_built_and_missing_variables_are_named() {
    let compose =
        "services: { app: { image: 'ghcr.io/a/shop:1', environment: ['A=${NO_A}$$B${NO_C:-c}$NO_D'] } }";
    let files = [
        ("Shop/compose.yaml", compose),
        ("Shop/Dockerfile", "FROM python\nCMD shop"),
        ("Shop/env-example-a", ""),
    ];
    let folder = folder("", &files);
    let project = Project::read(&folder.path().join("Shop"), &Selection::default()).unwrap();
    assert_eq!(project.services[0].command, ["sh", "-c", "shop"]);
    assert_eq!(project.notes[0], "no value for NO_A, NO_D: set variables in `.env`, as in env-example-a");
}

#[test]
fn a_database_in_a_file_is_migrated_on_the_disk_of_its_service() {
    let compose = "services: { web: { image: python, command: gunicorn, working_dir: /a, volumes: ['.:/a'] }, db: { image: postgres } }";
    let of = |settings: &str| imported(compose, &[("manage.py", "django"), ("site/settings.py", settings)]);
    let setup = "setup = \"python manage.py migrate --noinput || echo 'error: the migration failed'\"";
    assert_has(&of("'ENGINE': 'django.db.backends.sqlite3'\n# 'ENGINE': 'other'"), &[setup]);
    assert_has(&of("'ENGINE': 'django.db.backends.postgresql'"), &["[nodes.web-migrate]"]);
}

#[test]
fn volumes_that_start_empty_are_folders() {
    let compose = "services: { app: { build: ., volumes: ['data:/data', './logs:/logs', './.env:/.env', /app/node_modules] } }";
    let text = imported(compose, &[("Dockerfile", "FROM python\nVOLUME [\"/up loads\"]\nCMD app")]);
    assert_has(&text, &["setup = \"mkdir -p /data /logs '/up loads'\""]);
}

#[test]
fn a_target_with_a_port_is_the_front_and_its_store_is_still_checked() {
    let compose = "x-hogwash: { target: 'shop:8000' }\nservices:\n  \
                   db: { image: postgres, environment: { POSTGRES_PASSWORD: p } }\n  \
                   shop: { image: python, command: python3 shop.py }\n";
    let text = imported(compose, &[]);
    assert_has(
        &text,
        &["client = \"web\"", "port = 8000", "beside = \"postgres://postgres:p@db:5432/postgres\""],
    );
}

#[test]
fn a_connection_pool_is_neither_the_front_nor_a_store() {
    let compose = "services:\n  db: { image: postgres, environment: { POSTGRES_PASSWORD: p } }\n  \
                   pool: { image: edoburu/pgbouncer, ports: ['6432:5432'], environment: { DB_HOST: db } }\n  \
                   shop: { image: python, command: python3 -m http.server, expose: [8000] }\n";
    let text = imported(compose, &[]);
    assert_has(&text, &["target = \"shop\"", "beside = \"postgres://postgres:p@db:5432/postgres\""]);
    assert!(text.contains("image = \"edoburu/pgbouncer\"\nready = 5432"), "{text}");
}

#[test]
fn the_command_tells_a_server_from_one_for_browsers() {
    let service = |image: &str, command: &str| {
        format!("{{ image: {image}, command: {command}, working_dir: /a, volumes: ['.:/a'] }}")
    };
    let (api, koa, pages) =
        (service("python", "gunicorn a"), service("node", "node a.js"), service("node", "npm start"));
    let compose = format!("services: {{ api: {api}, koa: {koa}, pages: {pages} }}");
    let text = imported(&compose, &[("package.json", r#"{"scripts": {"start": "webpack-dev-server"}}"#)]);
    assert_has(&text, &["[nodes.api]", "[nodes.koa]", "absent = \"pages\""]);
}

#[test]
fn users_reach_the_port_that_speaks_http() {
    let port = |ports: &str| {
        let text =
            imported(&format!("services: {{ web: {{ image: python, command: a, ports: [{ports}] }} }}"), &[]);
        text.lines().find_map(|line| line.strip_prefix("port = ")).unwrap().to_owned()
    };
    assert_eq!(port("81, { target: 82, app_protocol: http }"), "82");
    assert_eq!(port("{ target: 26, app_protocol: smtp }, '25:25', 53/udp, 443, 83"), "83");
}

#[test]
fn a_dockerfile_is_split_as_docker_does() {
    let dockerfile = "# escape=`\nARG A=1 B=2\nFROM python\nARG B\nRUN echo $((1<<2)) && `\n  # why\n  pip install a$B\n\
                      RUN <<END\npip install \\\n  b\nEND\nRUN cat <<END >c\npip install c\nEND\nCOPY <<END /d\nCMD d\nEND\n\
                      ENV E=\"1 2\" `\n  F=3\nCMD [\"app\"]\n";
    let text = imported("services: { app: { build: . } }", &[("Dockerfile", dockerfile)]);
    let built = ["a2", "b"].map(|name| format!("# left out without `--build`: pip install {name}"));
    assert_has(&text, &[&built[0], &built[1], "run = \"app\"", "E = \"1 2\"", "F = \"3\""]);
    assert!(!text.contains("install c"), "{text}");
    let compose = "services: { app: { build: . }, db: { image: redis } }";
    let text = imported(compose, &[("Dockerfile", "FROM python\nRNU a\n")]);
    assert!(
        text.contains("app is left out: `Dockerfile` can't be used") && text.contains("line 2"),
        "{text}"
    );
}
