use super::*;

const PYTHON: &str = "def save(page, form):
    latest = load(page)
    if latest.version != form['version']:
        return 409
    if not page:
        return 404
    store(page)
";

fn first_lines(runtime: Runtime, old: &str, new: &str) -> Vec<usize> {
    lost(&[(runtime, [old, new])]).iter().map(|(_, one)| *one.head.start()).collect()
}

#[test]
fn a_condition_is_lost_if_it_is_removed_or_means_something_else() {
    for (old, new) in [
        ("    if latest.version != form['version']:\n        return 409\n", ""),
        ("!=", ">"),
        ("latest.version", "latest.revision"),
        ("form['version']", "form['id']"),
        ("']:", "'] and form['strict']:"),
    ] {
        assert_eq!(first_lines(Runtime::Python, PYTHON, &PYTHON.replace(old, new)), [3], "{new}");
    }
}

#[test]
fn a_condition_that_is_renamed_reformatted_or_has_another_branch_is_not_lost() {
    for (old, new) in [
        ("latest", "stored"),
        ("page", "name"),
        ("'", "\""),
        (
            "if latest.version != form['version']:",
            "if (\n        latest.version\n        != form['version']\n    ):",
        ),
        ("not page:", "not page:  # if it is gone"),
        ("if not", "elif not"),
        ("409", "412"),
        ("\n", "\r\n"),
    ] {
        assert_eq!(first_lines(Runtime::Python, PYTHON, &PYTHON.replace(old, new)), [0; 0], "{new}");
    }
}

#[test]
fn a_condition_that_moves_to_another_file_is_not_lost() {
    let without = PYTHON.replace("    if not page:\n        return 404\n", "");
    let helper = "def check(page):\n  if not page:\n    raise Missing\n";
    assert_eq!(lost(&[(Runtime::Python, [PYTHON, &without]), (Runtime::Python, ["", helper])]), []);
}

#[test]
fn of_equal_conditions_the_one_in_the_deleted_lines_is_lost() {
    let call = |name: &str| format!("\terr = {name}()\n\tif err != nil {{\n\t\treturn err\n\t}}\n");
    let old = ["a", "b", "c"].map(call).concat();
    assert_eq!(first_lines(Runtime::Go, &old, &[call("a"), "\tb()\n".to_owned(), call("c")].concat()), [6]);
}

#[test]
fn a_branch_and_what_follows_it_are_found_in_each_layout() {
    for (runtime, text, head, branch, next, has_else) in [
        (Runtime::Python, "if a:\n  b()\n  c()\nelse:\n  d()\ne()", 1..=1, Some(2..=3), Some(4..=5), true),
        (Runtime::Go, "if a &&\n\tb {\n\tc()\n}\nd()", 1..=2, Some(3..=3), Some(5..=5), false),
        (
            Runtime::Php,
            "if ($a == ')')\n{\n  b();\n}\nelse\n{\n  c();\n}",
            1..=1,
            Some(3..=3),
            Some(5..=8),
            true,
        ),
        (
            Runtime::Node,
            "} else if (a) {\n  b();\n} else {\n  c();\n}",
            1..=1,
            Some(2..=2),
            Some(3..=5),
            true,
        ),
        (Runtime::Node, "if (a) return;\nb();", 1..=1, None, Some(2..=2), false),
        (Runtime::Node, "for (a of b) if (a) {\n  c();\n}", 1..=1, Some(2..=2), None, false),
        (Runtime::Php, "<p>Ask if needed <?php if ($a): ?>\n  <?= $a ?>", 1..=1, Some(2..=2), None, false),
        (
            Runtime::Ruby,
            "a = if b\n      c\n    else\n      d\n    end",
            1..=1,
            Some(2..=2),
            Some(3..=5),
            true,
        ),
        (Runtime::Ruby, "  return unless a\nend\ndef b", 1..=1, None, None, false),
    ] {
        let [(_, one)] = &lost(&[(runtime, [text, ""])])[..] else { panic!("not one condition in {text}") };
        assert_eq!(
            (&one.head, &one.branch, &one.next, one.has_else),
            (&head, &branch, &next, has_else),
            "{text}"
        );
    }
}

#[test]
fn braces_around_a_branch_change_no_condition_and_unless_is_not_if() {
    assert_eq!(first_lines(Runtime::Node, "if (f(a)) return;", "if(f(a)) {\n  return;\n}"), [0; 0]);
    assert_eq!(first_lines(Runtime::Ruby, "return if a", "if a\n  return\nend"), [0; 0]);
    assert_eq!(first_lines(Runtime::Ruby, "return if a", "return unless a"), [1]);
}

#[test]
fn a_rename_is_known_by_the_line_that_gives_the_variable_its_value() {
    for (runtime, text, renames) in [
        (Runtime::Php, "$n = f();\nif (is_file(\"/data/$n.json\")) {\n}\n$key = 1;", &[("$n", "$key")][..]),
        (Runtime::Python, "def f(n):\n  if f'{n}' in key:\n    g()", &[("(n", "(key"), ("{n", "{key")]),
        (Runtime::Python, "b = f()\na = g()\nif a > b:\n  h()", &[("b", "c"), ("a", "b")]),
        (Runtime::Python, "def f(\n  a: str,\n):\n  if a:\n    g()", &[(" a", " name")]),
        (Runtime::Go, "ok := 1\nif no := f(); no {\n\tg()\n}", &[("no", "ok")]),
        (Runtime::Go, "b := 1\nif x, e := g(); e == nil {\n\tif x {\n\t}\n}", &[("x", "b")]),
        (Runtime::Go, "b := 1\nvar x *Error\nif As(e, &x) {\n}", &[("x", "b")]),
        (Runtime::Python, "b = 1\nif any(x.done for x in c):\n  h()", &[("x", "b")]),
        (Runtime::Python, "b = 1\nx = [c for c in d if c]\nif x:\n  h()", &[("x", "b")]),
        (Runtime::Php, "global $X;\nif ($X) h();", &[("X", "Y")]),
        (Runtime::Ruby, "b = 1\nreturn if c.any? { |x| x.done }", &[("x", "b")]),
        (Runtime::Node, "b = 1;\nif (c.some((x, y) => x > y)) h();", &[("x", "b")]),
        (Runtime::Node, "const { x } = c;\nif (x) h({ x });", &[("{ x }", "{ x: y }"), ("(x)", "(y)")]),
        (Runtime::Node, "const { x: y } = c;\nif (y) h();", &[("x: y", "x"), ("(y)", "(x)")]),
    ] {
        let new = renames.iter().fold(text.to_owned(), |text, (old, new)| text.replace(old, new));
        assert_eq!(first_lines(runtime, text, &new), [0; 0], "{new}");
    }
}

#[test]
fn another_number_operator_or_variable_is_no_rename_even_in_two_places() {
    let text = "owner, admin = f()\nif size > 100 and owner:\n  g(owner and size[:100])";
    for (old, new) in [("100", "1000"), (" and", " or")] {
        assert_eq!(first_lines(Runtime::Python, text, &text.replace(old, new)), [2], "{new}");
    }
    let other = text.replace("owner:", "admin:").replace("(owner", "(admin");
    assert_eq!(first_lines(Runtime::Python, text, &other), [2]);
}

#[test]
fn another_member_text_function_or_constant_is_no_rename_even_in_two_places() {
    for (runtime, text) in [
        (Runtime::Python, "if user.first:\n  h()\n"),
        (Runtime::Python, "if role == 'first':\n  h()\n"),
        (Runtime::Python, "if first(a, b):\n  h()\n"),
        (Runtime::Python, "if role == Is_first:\n  h()\n"),
        (Runtime::Php, "if ($user->first) h();\n\n"),
        (Runtime::Go, "if err := first(r); err != nil {\n}\n"),
    ] {
        let old = text.repeat(2);
        assert_eq!(first_lines(runtime, &old, &old.replace("first", "second")), [1, 3], "{text}");
    }
}

#[test]
fn in_go_a_new_check_of_an_error_does_not_stand_for_a_removed_one() {
    let check = |name: &str| format!("err = {name}(r)\nif err != nil {{\n\treturn err\n}}\n");
    assert_eq!(first_lines(Runtime::Go, &check("authorize"), &check("validate")), [2]);
    for arguments in ["(r, 1)", "(\n\tr,\n)", "(r)\ncancel()"] {
        let new = check("f").replace("(r)", arguments);
        assert_eq!(first_lines(Runtime::Go, &check("f"), &new), [0; 0], "{new}");
    }
}

#[test]
fn the_comma_of_a_short_tuple_and_the_spaces_of_a_text_count() {
    for (old, new) in [("('a',)", "('a')"), ("' '", "''")] {
        let [old, new] = [old, new].map(|all| format!("if role in {all}:\n  h()"));
        assert_eq!(first_lines(Runtime::Python, &old, &new), [1], "{old}");
    }
}

#[test]
fn another_variable_is_no_rename_in_a_line_that_also_assigns() {
    for (runtime, text) in [
        (Runtime::Node, "if (owner) mode = 1;"),
        (Runtime::Node, "if (owner) h({ mode: owner });"),
        (Runtime::Node, "if (owner && owner.some((x) => x)) h();"),
        (Runtime::Python, "if owner: mode = 1"),
        (Runtime::Python, "if may(owner, strict=True):\n  h()"),
        (Runtime::Python, "if may(owner=True):\n  h()"),
        (Runtime::Ruby, "break if owner; mode = 1"),
    ] {
        let [old, new] =
            [text, &text.replace("owner", "admin")].map(|text| format!("g(owner, admin)\n{text}"));
        assert_eq!(first_lines(runtime, &old, &new), [2], "{new}");
    }
}

#[test]
fn what_formatters_do_changes_no_condition() {
    for (runtime, old, new) in [
        (Runtime::Python, "if a in [1, 2]:\n  b()", "if a in [\n  1,\n  2,\n]:\n  b()"),
        (Runtime::Python, "if a[1:]: return b", "if a[1:]:\n  return b"),
        (Runtime::Node, "if (a.some(b => b)) c();", "if (a.some((b) => b)) c();"),
        (Runtime::Python, "if f(1) in (1, 2):\n  b()", "if f(1,) in (1, 2,):\n  b()"),
        (Runtime::Python, "a = [b for b in c\n  if b]", "a = [b for b in c if b]"),
        (Runtime::Node, "if (f(() => { g() })) c();", "if (f(() => { g(); })) c();"),
        (Runtime::Php, "if ($a === NULL /* none */) b();", "if ($a === null) b();"),
        (Runtime::Ruby, "if a then return 1 end", "if a then return 2 end"),
        (Runtime::Ruby, "say 'stop if a'", ""),
        (Runtime::Go, "if n := f(); n > 5 {\n}", "n := f()\nif n > 5 {\n}"),
    ] {
        assert_eq!(first_lines(runtime, old, new), [0; 0], "{old}");
    }
}

#[test]
fn the_end_of_a_condition_counts_too() {
    for (runtime, text) in [
        (Runtime::Node, "if (a == `http://${b}` || last) {\n}"),
        (Runtime::Node, "if (/^http:\\/\\//.test(a) || last) {\n}"),
        (Runtime::Ruby, "return if a =~ /^#{last}$/"),
        (Runtime::Ruby, "if a ==\n    last\n  b\nend"),
        (Runtime::Ruby, "if a\n    .last\n  b\nend"),
        (Runtime::Python, "if a in {1: 2} or (b := last):\n  c()"),
    ] {
        assert_eq!(first_lines(runtime, text, &text.replace("last", "other")), [1], "{text}");
    }
}
