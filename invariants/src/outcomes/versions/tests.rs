//! Damages the answers and rows of a small bank, and asks the comparisons about them.

use super::*;
use crate::outcomes::{Change, Entry, Fields};
use proptest::prelude::*;
use std::collections::BTreeSet;

#[derive(Clone, Debug)]
struct Account {
    id: u64,
    name: String,
    cents: String,
}

fn fields(text: &str) -> Fields {
    let pairs = text.split(' ').filter_map(|field| field.split_once('='));
    pairs.map(|(path, value)| (path.to_owned(), Some(value.replace('_', " ")))).collect()
}

/// Entities are separated by `; ` or `;[`, and `_` is a space.
fn view(text: &str) -> View {
    let text = text.replace(";[", "; [");
    let is_page = fields(&text).iter().any(|(place, _)| place.contains('>'));
    View::new(fields(&text.replace("; ", " ")), text.split("; ").map(fields).collect(), is_page)
}

/// Requests are separated by `|`.
fn sent(text: &str) -> Sent {
    let mut sent = Sent::default();
    for (request, text) in text.split('|').enumerate() {
        fields(text).into_iter().for_each(|(field, value)| sent.add(request, &field, &value.unwrap()));
    }
    sent
}

fn sent_for(accounts: &[Account]) -> Sent {
    sent(&String::from_iter(accounts.iter().map(|one| format!("name={} cents={} ", one.name, one.cents))))
}

/// `prefix` makes it a list or a page. The time differs in each `run`.
fn answer(accounts: &[Account], prefix: &str, run: u32) -> View {
    let entity = |Account { id, name, cents }: &Account| {
        format!(
            "{prefix}id={id} {prefix}url=/a/{id} {prefix}name={name} {prefix}cents={cents} {prefix}at=77:7{run}"
        )
    };
    view(&Vec::from_iter(accounts.iter().map(entity)).join("; "))
}

fn tables(accounts: &[Account], sent: &Sent, run: u32) -> Tables {
    let mut tables = Tables::new();
    for Account { id, name, cents } in accounts {
        for (table, row) in [
            ("accounts", format!("name={name} cents={cents} at=77:7{run}")),
            ("cards", format!("account={id} holder={name}")),
        ] {
            tables
                .entry(table.to_owned())
                .or_default()
                .add(Some(*id), fields(&row), |value| sent.is_in(value));
        }
    }
    tables
}

fn read() -> Part {
    Part::Read("GET /".to_owned())
}

/// What the answer, the carried rows and the written rows show of a stage that has `got` in place of `right`.
fn judged(right: &[Account], got: &[Account], prefix: &str, sent: &Sent) -> [Vec<Deviation>; 3] {
    let [mut old, recorded, new, repeat] = [0, 1, 2, 3].map(|run| answer(right, prefix, run));
    old.mask(&recorded, sent);
    let [old_rows, new_rows, before] = [0, 2, 4].map(|run| tables(right, sent, run));
    let after = tables(got, sent, 4);
    let mut keys = Renumbering::default();
    keys.learn(&old_rows, &after, sent);
    [
        compare_answer(&read(), [&old, &new, &repeat], &answer(got, prefix, 4), sent, &keys),
        compare_carried([&old_rows, &new_rows], &before, &after, sent),
        compare_written([&old_rows, &new_rows], &after, sent, &BTreeSet::new()),
    ]
}

fn fails(all: &[Deviation]) -> bool {
    all.iter().any(|one| one.difference.severity.fails())
}

fn accounts() -> impl Strategy<Value = Vec<Account>> {
    let account = |(id, (name, cents)): (u64, (String, u64))| Account {
        id,
        name,
        cents: (10 * cents + id).to_string(),
    };
    let all = prop::collection::btree_map("[x-zé]{3,8}", 100..9000_u64, 2..7);
    all.prop_map(move |all| Vec::from_iter((1..).zip(all).map(account))).prop_shuffle()
}

fn damaged(mut all: Vec<Account>, kind: usize) -> Vec<Account> {
    match kind {
        0 => drop(all.remove(0)),
        1 => all[0].name.clear(),
        2 => all[0].cents = "0".to_owned(),
        3 => all.push(Account { id: 9, ..all[0].clone() }),
        _ => {
            let [one, other, ..] = &mut all[..] else { unreachable!() };
            std::mem::swap(&mut one.cents, &mut other.cents);
        }
    }
    all
}

fn renumbered(all: Vec<Account>, keys: Vec<u64>) -> Vec<Account> {
    all.into_iter().zip(keys).map(|(one, id)| Account { id, ..one }).rev().collect()
}

fn keys() -> impl Strategy<Value = Vec<u64>> {
    Just(Vec::from_iter(1..10)).prop_shuffle()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_sent_value_that_is_dropped_doubled_or_swapped_always_fails(
        right in accounts(), kind in 0..5_usize, prefix in r"\[\]\.|tr>", keys in prop::option::of(keys()),
    ) {
        let got = keys.into_iter().fold(damaged(right.clone(), kind), renumbered);
        prop_assert_eq!(judged(&right, &got, &prefix, &sent_for(&right)).map(|all| fails(&all)), [true; 3]);
    }

    #[test]
    fn renumbered_keys_never_fail(right in accounts(), prefix in r"\[\]\.|tr>", keys in keys()) {
        let is_renumbered = right.iter().zip(&keys).any(|(one, key)| one.id != *key);
        let all = judged(&right, &renumbered(right.clone(), keys), &prefix, &sent_for(&right)).concat();
        prop_assert!(!fails(&all), "{all:?}");
        prop_assert_eq!(all.iter().any(|one| one.difference.reason == Reason::Renumbered), is_renumbered);
    }

    #[test]
    fn no_difference_has_a_value_of_a_dump(right in accounts(), kind in 0..5_usize) {
        let mut private = Sent::default();
        private.is_beside_dump = true;
        let got = damaged(right.clone(), kind);
        let [before, after] = [&right, &got].map(|all| tables(all, &sent_for(&right), 0));
        let all = [judged(&right, &got, "[].", &private).concat(), compare_dump(&before, &after, &BTreeSet::new())].concat();
        let text = format!("{:?}", Vec::from_iter(all.iter().map(|one| &one.difference)));
        prop_assert!(fails(&all) && right.iter().all(|one| !text.contains(&one.name) && !text.contains(&one.cents)), "{text}");
    }
}

#[test]
fn a_notice_that_is_shown_once_may_vanish_but_its_subject_may_not() {
    let sent = sent("name=blue");
    let new = view("p>b=blue ul>li=blue");
    let mut old = new.clone();
    old.mask(&view("ul>li=blue"), &sent);
    let judge = |got| compare_answer(&read(), [&old, &new, &new], &view(got), &sent, &Renumbering::default());
    assert_eq!(["ul>li=blue", "ul>p=none"].map(|got| fails(&judge(got))), [false, true]);
}

#[test]
fn the_new_version_may_move_or_respell_what_users_sent_but_not_lose_or_leak_it() {
    let sent =
        sent("name=Tea name=mug hint=very-hot note=fragile count=2 price=12.50 due=2030-01-05T10:00:00Z");
    for (old, new, is_harmful) in [
        ("name=Tea", "title=TEA kind=drink", false),
        ("name=Tea", "name= title=Tea", false),
        ("price=12.50", "cents=1250", false),
        ("due=2030-01-05T10:00:00Z", "due=2030-01-05T10:00:00+00:00", false),
        ("[].name=Tea [].note=fragile|note=fragile", "[].name=Tea|note=fragile", false),
        ("ul>li=Tea", "div>p=Tea div>i=fragile nav>a=mug", false),
        ("[].name=Tea [].event=made", "[].name=Tea [].event=made;[].name=Tea [].event=seen", false),
        ("name=Tea total=5", "name=Tea total=6", false),
        ("due=1893837600", "due=1893837600000", false),
        ("name=Tea label=Tea", "name=Tea label=fragile", false),
        ("hint=very-hot slug=very-hot", "hint=very-hot slug=hot", false),
        ("price=12.50 tax.price=2.38", "price=12.50 tax.price=2.63", false),
        ("p>b=very p>i=hot", "div>p=very-hot", false),
        ("price=1250", "price=1200", true),
        ("due=1893837600", "due=1893801600", true),
        ("name=Tea label=Tea", "name=Tea label=unknown", true),
        ("p>b=very p>i=hot|hint=very-hot", "p>b=none|hint=very-hot", true),
        ("name=Tea note=fragile", "name=Tea", true),
        ("note=fragile", "note=frag", true),
        ("name=Tea note=fragile", "name=fragile note=Tea", true),
        ("count=2", "count=1", true),
        ("price=12.5", "price=1250", true),
        ("[].name=Tea|name=Tea", "=[]|name=Tea", true),
        ("ul>li=Tea ul>li=mug|p>b=mug", "ul>li=Tea|p>b=mug", true),
        ("ul>li=Tea|p>b=empty", "ul>li=Tea|ul>li=Tea", true),
        ("[].name=Tea", "[].name=Tea;[].name=mug", true),
        ("[].name=Tea [].id=1", "[].name=Tea [].id=1;[].name=Tea [].id=2", true),
    ] {
        let all = alone(old, new, Source::Code, &sent);
        assert_eq!(fails(&all), is_harmful, "{old} -> {new}: {all:?}");
    }
}

/// What the new version alone is blamed for. Reads of one operation are separated by `|`.
fn alone(old: &str, new: &str, source: Source, sent: &Sent) -> Vec<Deviation> {
    let views = Vec::from_iter(old.split('|').map(view).zip(new.split('|').map(view)));
    let reads = Vec::from_iter(views.iter().map(|(old, new)| (read(), [old, new, new])));
    let served = Vec::from_iter(reads.iter().map(|(_, views)| Served::new(read(), *views, source)));
    let all = [compare_reads(&reads, sent), compare_results(&served, sent, &Renumbering::default())];
    all.into_iter().flatten().map(|(_, one)| one).collect()
}

const SHOP: &str = "name=Tea note=Ann's_own_&_hot price=12.50 due=2030-01-05 tag=red tag=blue|name=Urn note=Very_<b>big</b>|name=Mug note=Keep_it_dry!";

fn assert_verdicts(cases: &[(&str, &str, bool)]) {
    let judged = cases.iter().map(|case| (case, alone(case.0, case.1, Source::Users, &sent(SHOP))));
    let wrong = Vec::from_iter(judged.filter(|(case, all)| fails(all) != case.2));
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn settings_and_wording_may_change_but_not_what_follows_from_users_data() {
    assert_verdicts(&[
        ("[].name=Tea limit=25", "[].name=Tea limit=50", false),
        ("name=Tea version=1.2.3", "name=Tea version=1.2.4", false),
        ("name=Tea share=33.3333 open=1", "name=Tea share=33.33 open=true", false),
        ("name=Tea message=Saved", "name=Tea message=Done", false),
        ("name=Tea icon=old", "name=Tea icon= image=new", false),
        ("total=1 [].event=made", "total=2 [].event=made;[].event=seen", false),
        ("p>b=2_items", "p>b=Items_(2)", false),
        ("p>b=Use_at_least_8_letters_here p>i=©_2029", "p>b=Use_at_least_9_letters_here p>i=©_2030", false),
        ("p>b=01/05/2030 p>i=12:41 p>u=1234.50", "p>b=05/01/2030 p>i=12:42 p>u=1.234,50", false),
        (
            "[].name=Tea;[].name=Mug api=1 size=5 has.beta=false",
            "[].name=Tea;[].name=Mug api=2 size=10 has.beta=true",
            false,
        ),
        ("p>b=Ships_in_3_days p>i=Version_1.4", "p>b=Ships_in_2_days p>i=Version_1.5", false),
        ("name=Tea links[].rel=self links[].rel=old", "name=Tea links[].rel=self", false),
        ("name=Tea expires=3600", "name=Tea expires=7200", true),
        ("price=12.50 fee=900", "price=12.50 fee=1800", true),
        ("name=Tea rate=0.001", "name=Tea rate=0.004", true),
        ("name=Tea likes=1", "name=Tea likes=0", true),
        ("name=Tea liked=true", "name=Tea liked=false", true),
        ("price=12.50 n=2 total=25", "price=12.50 n=2 total=50", true),
        ("name=Tea state=open|name=Tea state=done", "name=Tea state=open|name=Tea state=open", true),
        ("name=Tea made=today", "name=Tea made=null", true),
        ("[].name=Tea [].n=1;[].name=Mug [].n=0", "[].name=Tea [].n=0;[].name=Mug [].n=1", true),
        ("[].land=Peru;[].land=Chad", "[].land=Chad", true),
        ("p>b=Sum:_$37.50", "p>b=Sum:_$37.00", true),
        ("p>b=01/05/2030", "p>b=01/04/2030", true),
    ]);
}

#[test]
fn another_count_warns_and_so_does_a_list_that_loses_or_reverses_its_order() {
    for (old, new, warns) in [
        ("[].name=Tea;[].name=Mug", "[].name=Mug;[].name=Tea", true),
        ("tag[]=blue tag[]=red", "tag[]=red tag[]=blue", false),
        ("tr>td=Mug tr>td=red", "tr>td=red tr>td=Mug", false),
        ("[].name=Tea;[].name=Urn", "[].name=Urn;[].name=Tea", true),
        ("li>a=Urn li>a=Tea", "li>a=Tea li>a=Urn", true),
        ("[].name=Tea total=3", "[].name=Tea total=1", true),
        ("p>b=2_items", "p>b=3_items", true),
    ] {
        let all = alone(old, new, Source::Users, &sent(SHOP));
        assert_eq!((fails(&all), !all.is_empty()), (false, warns), "{old} -> {new}: {all:?}");
    }
    let [mut old, new] = ["li>a=Urn li>a=Tea", "li>a=Tea li>a=Urn"].map(view);
    old.mask(&new, &sent(SHOP));
    let by_chance = Served::new(read(), [&old, &new, &new], Source::Users);
    assert_eq!(compare_results(&[by_chance], &sent(SHOP), &Renumbering::default()), []);
}

#[test]
fn a_text_may_be_styled_or_shortened_for_a_page_but_not_garbled() {
    assert_verdicts(&[
        ("p>b=Ann's_own_&_hot", "p>b=Ann’s_own_&_hot", false),
        ("p>b=Keep_it_dry!|note=Keep_it_dry!", "p>b=Keep_it…|note=Keep_it_dry!", false),
        ("note=Keep_it_dry!", "note=Keep_it_dry! html=<p>Keep_it_dry!</p>", false),
        ("url=/a/Keep_it_dry!", "url=/a/Keep%20it%20dry! note=Keep_it_dry!", false),
        ("[].n=2 [].note=Keep_it_dry!|note=Keep_it_dry!", "[].n=2|note=Keep_it_dry!", false),
        ("name=Tea", "name=tea", false),
        ("note=Keep_it_dry!", "note=Keep_it_dry", true),
        ("note=Keep_it_dry!", "note=keep_it_dry!", true),
        ("p>b=Ann's_own_&_hot p>i=Ann's_own_&_hot", "p>b=Ann&#39;s_own_&amp;_hot p>i=Ann's_own_&_hot", true),
        ("div>p=Keep_it_dry!", "body>div=<p>Keep_it_dry!</p>", true),
        ("li>p=Very_<b>big</b>", "li>p=Very p>b=big", true),
        ("ul>li=Keep_it_dry!|p>b=Keep_it_dry!", "p>i=No_results|p>b=Keep_it_dry!", true),
        ("li>a=Keep_it_dry!|p>b=Keep_it_dry!", "p>i=No_results|p>b=Keep_it_dry!", true),
    ]);
}

#[test]
fn a_row_may_get_another_unit_but_no_other_flag_amount_or_escaping() {
    let rows = |row: &str| {
        let mut table = Table::default();
        table.add(None, fields(row), |_| true);
        Tables::from([("a".to_owned(), table)])
    };
    for (old, new, is_harmful) in [
        ("price=12.5", "price=1250", false),
        ("due=2030-01-05", "due=1893801600", false),
        ("open=1 rank=2", "open=t rank=3", false),
        ("price=12.5", "price=12", true),
        ("due=2030-01-05", "due=2030-05-01", true),
        ("tries=0", "tries=1", false),
        ("open=1", "open=0", true),
        ("open=f", "open=t", true),
        ("text=Ann's_own_&_hot", "text=Ann&#039;s_own_&amp;_hot", true),
    ] {
        let all = compare_stored([&rows(old), &rows(new), &rows(new)], &sent(SHOP));
        assert_eq!(fails(&all), is_harmful, "{old} -> {new}");
    }
}

#[test]
fn a_call_may_be_added_but_not_dropped_or_doubled() {
    let calls = |text: &str| Vec::from_iter(text.split(' ').map(str::to_owned));
    let kind = |got| compare_calls(&[&calls("ann bob")], &calls(got)).first().map(|one| one.difference.kind);
    assert_eq!(
        ["Bob ANN eve", "ann eve", "ann bob bob"].map(kind),
        [None, Some(Mismatch::Missing), Some(Mismatch::Doubled)]
    );
}

#[test]
fn a_table_must_get_its_row_unless_another_does() {
    let entries = |text: &str| {
        Vec::from_iter(text.split_whitespace().map(|word| {
            let change = if word.starts_with('+') { Change::Added } else { Change::Removed(String::new()) };
            Entry { part: Part::Table(word[1..].to_owned()), change, fields: vec![], before: vec![] }
        }))
    };
    for (old, new, is_felt, expected) in [
        ("+a +b", "+b", false, Some(Reason::LostWrite)),
        ("+a +b", "+a", false, None),
        ("+a", "+c", true, Some(Reason::MayBeIntended)),
        ("+a", "+a +a", false, Some(Reason::MayBeIntended)),
        ("-a -b", "-b", false, Some(Reason::MayBeIntended)),
        ("-a +a", "", false, Some(Reason::MayBeIntended)),
        ("-a", "-a -a", false, Some(Reason::Unexplained)),
        ("-a", "", false, Some(Reason::LostWrite)),
        ("-a -b", "-b", true, Some(Reason::LostWrite)),
    ] {
        let all = compare_writes(&entries(old), &entries(new), &["a".to_owned()].into(), is_felt);
        assert_eq!(all.first().map(|one| one.difference.reason), expected, "{old} -> {new}");
    }
}

#[test]
fn a_dump_fails_only_if_a_table_that_is_read_is_emptied() {
    let dump = |name: &str, rows: &str| {
        let mut table = Table::default();
        rows.split_terminator(';').for_each(|row| table.add(None, fields(row), |_| true));
        Tables::from([(name.to_owned(), table)])
    };
    for (after, read, expected) in [
        (dump("a", ""), "a", Some(Reason::LostWrite)),
        (dump("a", ""), "b", Some(Reason::MayBeIntended)),
        (dump("a", "mail=x"), "a", Some(Reason::MayBeIntended)),
        (dump("a", "mail=;mail=y"), "a", Some(Reason::MayBeIntended)),
        (dump("b", "email=x;email=y"), "a", None),
    ] {
        let all = compare_dump(&dump("a", "mail=x;mail=y"), &after, &[read.to_owned()].into());
        assert_eq!(all.first().map(|one| one.difference.reason), expected, "{after:?}");
    }
}

#[test]
fn an_upgrade_may_change_a_row_that_no_request_writes_but_not_empty_it() {
    let rows = |rows: &str| {
        let mut table = Table::default();
        rows.split_terminator(';').for_each(|row| table.add(None, fields(row), |_| false));
        Tables::from([("a".to_owned(), table)])
    };
    let usual = rows("revision=0");
    for (got, is_lost) in
        [("revision=1", false), ("revision=0;revision=1", false), ("revision=", true), ("", true)]
    {
        let seeded = compare_written([&usual; 2], &rows(got), &Sent::default(), &["a".to_owned()].into());
        let other = compare_carried([&usual; 2], &usual, &rows(got), &Sent::default());
        assert_eq!([fails(&seeded), !other.is_empty(), fails(&other)], [is_lost, is_lost, false], "{got}");
    }
}

/// Whether any of `all` fails; `None` for a plain pass.
fn verdict(all: &[Deviation]) -> Option<bool> {
    (!all.is_empty()).then(|| fails(all))
}

#[test]
fn a_guess_leaves_a_warning() {
    let list = |length: usize| Vec::from_iter((0..length).map(|at| format!("[].land=n{at}"))).join(";");
    for (old, new) in [
        ("[].name=Tea limit=25", "[].name=Tea limit=50"),
        ("[].name=Tea has.beta=false", "[].name=Tea has.beta=true"),
        ("p>b=Ships_in_7_days", "p>b=Ships_in_9_days"),
        ("p>b=The_sum_of_all_your_orders_is_37.50", "p>b=The_sum_of_all_your_orders_is_75.00"),
        ("name=Tea made=today", "name=Tea made=null image=new"),
        ("name=Tea links[].rel=self links[].rel=old", "name=Tea links[].rel=self"),
        (list(12).as_str(), list(10).as_str()),
    ] {
        assert_eq!(verdict(&alone(old, new, Source::Users, &sent(SHOP))), Some(false), "{old} -> {new}");
    }
    let [old, new] = ["tries=0 price=12.5", "tries=1 price=7"].map(row);
    assert_eq!(verdict(&compare_stored([&old, &new, &new], &sent("name=Tea"))), Some(false));
    let [usual, doubled, respelled] = ["name=Tea fee=20", "name=Tea fee=40", "name=Tea fee=20.0"].map(row);
    assert_eq!(verdict(&compare_stored([&usual, &doubled, &doubled], &sent("name=Tea"))), Some(false));
    assert_eq!(verdict(&compare_stored([&usual, &respelled, &respelled], &sent("name=Tea"))), None);
    let lost = unstored(&[&old], &new, &sent(SHOP), &[]);
    assert_eq!(verdict(&Vec::from_iter(lost.into_iter().map(|(_, one)| one))), Some(false));
    assert_eq!(unstored(&[&old], &row("cents=1250"), &sent(SHOP), &[]), []);
}

fn row(text: &str) -> Tables {
    let mut table = Table::default();
    table.add(None, fields(text), |_| true);
    Tables::from([("a".to_owned(), table)])
}

/// The verdicts of some changes of a shop, in which a user has sent ten times `tenth` as the amount.
fn verdicts_of_shop(tenth: u64, [name, amount, fee]: &[String; 3]) -> Vec<Option<bool>> {
    let [price, doubled, other] = [10 * tenth, 2 * tenth, 30 * tenth];
    let order = format!("{name}=Desk_lamp {amount}={price}");
    let sent = sent(&order);
    let listed = format!("[].{name}=Desk_lamp [].{amount}={price} []");
    let answers = [
        (format!("{order} {fee}={tenth}"), format!("{order} {fee}={tenth}")),
        (format!("{order} {fee}={tenth}"), format!("{order} {fee}={tenth}.00")),
        (format!("{order} {fee}={tenth}"), format!("{order} {fee}={doubled}")),
        (format!("{listed}.{fee}={tenth}"), format!("{listed}.{fee}={doubled}")),
        (format!("{amount}={price} {fee}={tenth}"), format!("{amount}={price} {fee}={doubled}")),
        (format!("{listed}.id=1 {fee}={price}"), format!("{listed}.id=1 {fee}={other}")),
        (order.clone(), format!("{name}=Desk_lamp {amount}={other}")),
        (format!("{listed}.id=1 {fee}=25"), format!("{listed}.id=1 {fee}=50")),
    ];
    let [old, new] = [price, other].map(|value| row(&format!("{amount}={value}")));
    let [asked, charged] = [price, other].map(|value| view(&format!("{amount}={value}00")));
    let others = [
        compare_stored([&old, &new, &new], &sent),
        compare_echoes(&read(), [&asked, &charged, &charged], &sent),
    ];
    let all = answers.iter().map(|(old, new)| alone(old, new, Source::Users, &sent)).chain(others);
    all.map(|all| verdict(&all)).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn scaling_all_sent_numbers_or_renaming_fields_changes_no_verdict(
        tenth in prop_oneof![1..30_u64, 1..100_000_u64], names in ("a[a-z]{0,8}", "b[a-z]{0,8}", "c[a-z]{0,8}"),
    ) {
        let [fails, warns] = [Some(true), Some(false)];
        let expected = [None, None, fails, fails, fails, fails, fails, warns, fails, fails];
        prop_assert_eq!(verdicts_of_shop(tenth, &names.into()), expected);
    }
}

#[test]
fn a_field_that_has_varied_is_masked_and_hides_nothing_that_users_sent() {
    let sent = sent("name=Tea");
    for (usual, varied, harmed) in [
        ("name=Tea meta.took=0 n=0", "name=Tea meta.took=1 n=0", "name=Tea meta.took=1 n=1"),
        ("p>b=Tea p>b=in_0_ms p>b=open", "p>b=Tea p>b=in_1_ms p>b=open", "p>b=Tea p>b=in_1_ms"),
        ("p>b=Tea p>b=in_0_ms", "p>b=in_1_ms", "p>b=in_2_ms"),
    ] {
        let [usual, varied, harmed] = [usual, varied, harmed].map(view);
        let is_failure = |noise: &Noise, got: &View| {
            let mut old = usual.clone();
            noise.mask(&mut old, &sent);
            fails(&compare_answer(&read(), [&old, &usual, &usual], got, &sent, &Renumbering::default()))
        };
        let [mut learned, mut named] = [Noise::default(), Noise::default()];
        assert!(is_failure(&learned, &varied));
        learned.learn(&usual, &varied);
        assert!(is_failure(&learned, &harmed));
        assert_eq!(is_failure(&learned, &varied), !varied.text.contains("tea"));
        named.name("took");
        assert_eq!(is_failure(&named, &varied), usual.is_page());
    }
}

#[test]
fn a_column_that_has_varied_is_masked_unless_it_has_a_sent_value() {
    let sent = sent("name=Tea");
    let [usual, varied, harmed] =
        ["name=Tea slow=0 open=1", "name=Teas slow=1 open=1", "name=Tea slow=1 open=0"].map(row);
    let columns = |old: &Tables| {
        Vec::from_iter(compare_stored([old, &harmed, &harmed], &sent).into_iter().map(|one| one.key))
    };
    assert_eq!(columns(&usual), ["a: open", "a: slow"]);
    let (mut noise, mut masked) = (Noise::default(), usual.clone());
    noise.learn_rows(&usual, &varied);
    noise.mask_rows(&mut masked, &sent);
    assert_eq!(columns(&masked), ["a: open"]);
    assert_eq!(Vec::from_iter(masked["a"].columns()), ["name", "open"]);
}
