// `.ci/released-tests` puts this before the tests of a release. A failed assertion is printed, and the test goes on:
// a reworded message must not hide a later exit code.

#[track_caller]
fn differs(kind: &str, what: &str, context: String) {
    static COUNT: std::sync::atomic::AtomicUsize = std::sync::atomic::AtomicUsize::new(0);
    let place = std::panic::Location::caller();
    let file = place.file().rsplit('/').next().unwrap();
    // A result must fit on a line of .ci/released.toml. With the digest, its entry allows no other values.
    let short = format!("long values differ, digest {:016x}", digest(what));
    let (what, whole) = if kind == "result" && what.len() > 200 { (&*short, what) } else { (what, "") };
    println!("\n@{kind} {file}:{}: {}\n{whole}{context}", place.line(), what.replace('\n', " "));
    // An assertion may be all that ends a loop.
    std::assert!(COUNT.fetch_add(1, std::sync::atomic::Ordering::Relaxed) < 100);
}

/// FNV-1a, since std's hasher may change with the version of Rust.
fn digest(text: &str) -> u64 {
    text.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3))
}

/// A condition that looks for words in a text is about wording. One that forbids them, such as a secret, is a result.
fn kind_of(condition: &str) -> &'static str {
    let looks = [".contains(", ".starts_with(", ".ends_with("].iter().any(|call| condition.contains(call));
    let is_of_range = condition.starts_with(['(', '[']);
    if looks && !is_of_range && !condition.starts_with('!') { "wording" } else { "result" }
}

macro_rules! context {
    () => { String::new() };
    ($($message:tt)+) => { format!($($message)+) };
}

/// Splits a condition at `&&`, so that `code == 1 && text.contains(…)` is one result and one wording.
macro_rules! conjuncts {
    ([$($whole:tt)*] [$($done:tt)*] [$($part:tt)*] || $($rest:tt)*) => { whole!($($whole)*) };
    ([$($whole:tt)*] [$($done:tt)*] [$($part:tt)*] :: < $($rest:tt)*) => { whole!($($whole)*) };
    ($whole:tt [$($done:tt)*] [$($part:tt)+] && $($rest:tt)*) => { conjuncts!($whole [$($done)* [$($part)+]] [] $($rest)*) };
    ($whole:tt [$($done:tt)*] $part:tt $(, $($message:tt)*)?) => { parts!([$($done)* $part] $($($message)*)?) };
    ($whole:tt $done:tt [$($part:tt)*] $next:tt $($rest:tt)*) => { conjuncts!($whole $done [$($part)* $next] $($rest)*) };
}

macro_rules! whole {
    ($condition:expr $(, $($message:tt)*)?) => { parts!([[$condition]] $($($message)*)?) };
}

macro_rules! parts {
    ([$([$($part:tt)+])+] $($message:tt)*) => {
        for (fails, condition) in [$((!($($part)+), stringify!($($part)+))),+] {
            if fails {
                crate::differs(crate::kind_of(condition), condition, context!($($message)*));
            }
        }
    };
}

macro_rules! assert {
    ($($all:tt)+) => { conjuncts!([$($all)+] [] [] $($all)+) };
}

macro_rules! assert_eq {
    ($found:expr, $wanted:expr $(, $($message:tt)*)?) => {
        match (&$found, &$wanted) {
            (found, wanted) if *found == *wanted => {}
            (found, wanted) => crate::differs("result", &format!("{found:?} instead of {wanted:?}"), context!($($($message)*)?)),
        }
    };
}
