//! `mvn test`: takes the JVM that Surefire would fork, with its classes and properties, and gives it a launcher that reports facts.

use super::capture::{Call, Capture};
use super::unit::Unit;
use anyhow::{Context, Result, bail, ensure};
use scenarios::store::fingerprint;
use sim::suite::Runner;
use sim::text::quoted;
use std::collections::BTreeMap;
use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// Keeps Surefire's files, and says goodbye as a fork does in versions 2 and 3. Surefire also asks this JVM for the names of modules.
const KEEP: &str = r#"case "$*" in *surefire*tmp*) ;; *) rm -r "$own"; exec JAVA "$@" ;; esac
for word; do
  case "$word" in */surefire*) if [ -d "$word" ]; then cp "$word"/surefire*tmp "$own"; elif [ -f "${word#@}" ]; then cp "${word#@}" "$own"; fi ;; esac
done
printf 'Z,0,BYE!\n:maven-surefire-event:\003:bye:\n'"#;
/// With these, Surefire forks one JVM at a time, and doesn't mind that this runs no test.
const FLAGS: [&str; 3] =
    ["-DforkCount=1", "-DfailIfNoTests=false", "-Dsurefire.failIfNoSpecifiedTests=false"];
/// The classes that each launcher has, and the launchers by a jar of their framework.
const COMMON: &str = include_str!("HogwashTests.java");
const LAUNCHERS: [(&str, &str, &str); 2] = [
    ("/junit-platform-launcher-", "HogwashPlatform", include_str!("HogwashPlatform.java")),
    ("/junit-4.", "HogwashJUnit4", include_str!("HogwashJUnit4.java")),
];
const ONLY_JUNIT: &str = "hogwash runs Maven's tests only with JUnit 4, or with the JUnit Platform";
/// Surefire's providers for JUnit, each with the index of its launcher.
const PROVIDERS: [(&str, usize); 3] =
    [(".JUnitPlatformProvider", 0), (".JUnit4Provider", 1), (".JUnitCoreProvider", 1)];
/// How the properties of Surefire begin that decide which tests run, and how. Launchers get them after `hogwash.`.
const SETTINGS: [&str; 11] = [
    "configurationParameters",
    "dataproviderthreadcount",
    "excludegroups",
    "excludejunit5engines",
    "groups",
    "includejunit5engines",
    "junit.",
    "listener",
    "requestedTest",
    "runOrder",
    "testng.",
];

/// A file of `java.util.Properties`, as Java writes it.
fn properties(text: &str) -> BTreeMap<String, String> {
    let read = |line: &str| {
        let (mut parts, mut letters) = (vec![Vec::new()], line.chars());
        while let Some(letter) = letters.next() {
            let unit = match letter {
                '=' if parts.len() == 1 => {
                    parts.push(Vec::new());
                    continue;
                }
                '\\' => match letters.next()? {
                    'u' => u16::from_str_radix(&String::from_iter(letters.by_ref().take(4)), 16).ok()?,
                    'n' => b'\n'.into(),
                    'r' => b'\r'.into(),
                    't' => b'\t'.into(),
                    other => other as u16,
                },
                other => other as u16,
            };
            parts.last_mut()?.push(unit);
        }
        Some((String::from_utf16_lossy(parts.first()?), String::from_utf16_lossy(parts.get(1)?)))
    };
    text.lines().filter(|line| !line.starts_with('#')).filter_map(read).collect()
}

/// A program of the JDK that Maven uses.
fn of_jdk(name: &str) -> PathBuf {
    let own = std::env::var_os("JAVA_HOME").map(|home| Path::new(&home).join("bin").join(name));
    own.filter(|path| path.is_file()).unwrap_or_else(|| name.into())
}

/// Refuses the settings `own` of Surefire if no launcher can follow them. Returns the index of the launcher.
fn check(own: &BTreeMap<String, String>) -> Result<usize> {
    let get = |key: &str| own.get(key).map_or("", String::as_str);
    let Some((_, index)) = PROVIDERS.iter().find(|(name, _)| get("providerConfiguration").ends_with(name))
    else {
        bail!("{ONLY_JUNIT}")
    };
    ensure!(
        *index == 0 || ["", "none"].contains(&get("parallel")),
        "hogwash can't follow `parallel` for JUnit 4 before Surefire 3.6: upgrade that, or remove the setting"
    );
    Ok(*index)
}

/// Compiles the launcher `index` for `classes`, unless that was done before. Returns its folder and its name.
fn launcher(index: usize, classes: &[&str], built: &Path) -> Result<(PathBuf, &'static str)> {
    let (start, name, source) = LAUNCHERS[index];
    let jar = classes.iter().find(|path| path.contains(start)).context(ONLY_JUNIT)?;
    let folder = built.join(fingerprint(
        "launcher",
        &format!("{}{COMMON}{source}", jar.rsplit('/').next().unwrap_or_default()),
    ));
    if !folder.join(format!("{name}.class")).exists() {
        let files = [("HogwashTests", COMMON), (name, source)]
            .map(|(name, text)| (folder.join(format!("{name}.java")), text));
        std::fs::create_dir_all(&folder)?;
        files.iter().try_for_each(|(path, text)| std::fs::write(path, text))?;
        let mut javac = Command::new(of_jdk("javac"));
        javac
            .args([
                "-J-XX:TieredStopAtLevel=1",
                "-XDstringConcat=inline",
                "-proc:none",
                "-cp",
                &classes.join(":"),
            ])
            .args(files.map(|(path, _)| path));
        let output = javac.output().context("`javac` cannot be started")?;
        ensure!(
            output.status.success(),
            "this JUnit is too old for hogwash:\n{}",
            String::from_utf8_lossy(&output.stderr)
        );
    }
    Ok((folder, name))
}

/// The flags for modules in Surefire's file of arguments, which has one on each line, and ends with the main class.
fn module_flags(file: &str) -> Vec<String> {
    let words = Vec::from_iter(file.lines().map(|line| line.replace('"', "")));
    words.as_chunks::<2>().0.iter().filter(|[flag, _]| flag != "--class-path").flatten().cloned().collect()
}

/// `None` if the fork has no tests.
fn unit(call: &Call, built: &Path) -> Result<Option<Unit>> {
    let file = |word: &String| std::fs::read_to_string(call.kept.join(word.rsplit('/').next()?)).ok();
    let files =
        call.words.iter().filter(|word| word.ends_with("tmp")).filter_map(file).map(|text| properties(&text));
    let (own, system): (Vec<_>, Vec<_>) = files.partition(|all| all.contains_key("classPathUrl.0"));
    let own = own
        .first()
        .context("this version of Surefire starts its tests in a way that hogwash doesn't know")?;
    let list =
        |key: &str| Vec::from_iter((0..).map_while(|index| own.get(&format!("{key}.{index}")).cloned()));
    let index = check(own)?;
    let of_class = own.get("forkTestSet").and_then(|set| Some(set.split_once('|')?.1.to_owned()));
    let mut tests = of_class.map_or_else(|| list("tc"), |class| vec![class]);
    tests.sort();
    if tests.is_empty() {
        return Ok(None);
    }
    let mut classes = [list("classPathUrl"), list("surefireClassPathUrl")].concat();
    let is_of_modules = |word: &&String| word.starts_with('@') && word.contains("/surefireargs");
    let of_modules = module_flags(&call.words.iter().find(is_of_modules).and_then(file).unwrap_or_default());
    let modules = of_modules.iter().skip_while(|flag| *flag != "--module-path").skip(1).take(1);
    let jars = classes.iter().chain(modules).flat_map(|paths| paths.split(':'));
    let (folder, name) = launcher(index, &Vec::from_iter(jars), built)?;
    classes.push(folder.display().to_string());
    // The optimising compiler would cost each seed more than it saves. The project's own flags follow, and win.
    let mut words = vec![of_jdk("java").display().to_string(), "-XX:TieredStopAtLevel=1".to_owned()];
    words.extend((own.get("enableAssertions").is_none_or(|flag| flag == "true")).then(|| "-ea".to_owned()));
    let is_booter =
        |word: &&String| *word == "-jar" || is_of_modules(word) || word.ends_with(".ForkedBooter");
    words.extend(call.words.iter().take_while(|word| !is_booter(word)).cloned().chain(of_modules));
    let is_ours =
        |name: &str| name == "jvm" || FLAGS.iter().any(|flag| flag[2..].split('=').next() == Some(name));
    let is_kept = |name: &str| !is_ours(name) && !name.starts_with("env.") && !name.starts_with("sun.java.");
    words.extend(
        system
            .iter()
            .flatten()
            .filter(|(name, _)| is_kept(name))
            .map(|(name, value)| format!("-Dlater.{name}={value}")),
    );
    let is_set =
        |key: &str, value: &str| !value.is_empty() && SETTINGS.iter().any(|start| key.starts_with(start));
    let settings = own.iter().filter(|(key, value)| is_set(key, value));
    // Each build draws another seed, and hogwash's own seeds take its place.
    let settings = settings.filter(|(key, _)| *key != "runOrderRandomSeed");
    words.extend(settings.map(|(key, value)| format!("-Dhogwash.{key}={value}")));
    words.push(name.to_owned());
    words.extend(tests);
    let mut unit = Unit::of(words);
    (unit.label, unit.runner) = (call.label(), Runner::Facts);
    unit.start_as(call);
    unit.variables.insert("CLASSPATH".to_owned(), classes.join(":"));
    Ok(Some(unit))
}

/// Keeps other commands from building in this folder until this one ends. Tests may rely on where their classes are, so
/// they can't run a copy.
fn lock_project() -> Result<()> {
    static FOLDER: OnceLock<File> = OnceLock::new();
    let folder = File::open(".").context("the current folder cannot be read")?;
    ensure!(
        !matches!(FOLDER.get_or_init(|| folder).try_lock(), Err(TryLockError::WouldBlock)),
        "another command runs the classes that Maven would replace: wait for it, or use another checkout"
    );
    Ok(())
}

/// The JVMs of the Maven command `command`.
pub(super) fn units(command: &[String], built: &Path) -> Result<Vec<Unit>> {
    lock_project()?;
    let capture = Capture::new("java", &KEEP.replace("JAVA", &quoted(&of_jdk("java").to_string_lossy())))?;
    // Surefire uses modules only if this file of a JDK says that it has them.
    capture.add("../release", "JAVA_VERSION=\"9\"\n")?;
    let ours = ["--batch-mode".to_owned(), format!("-Djvm={}", capture.script)]
        .into_iter()
        .chain(FLAGS.map(str::to_owned));
    let words = command.iter().filter(|word| !matches!(word.as_str(), "-q" | "--quiet")).cloned();
    let (calls, output) = capture.calls_and_output(&Vec::from_iter(words.chain(ours)), &[])?;
    ensure!(
        output.split("Tests run: ").skip(1).all(|rest| rest.starts_with('0')),
        "Surefire has run tests on the host: a POM fixes its `forkCount` at 0, or its `jvm`. Make that a property of the POM"
    );
    let mut units: Vec<Unit> =
        calls.iter().filter_map(|call| unit(call, built).transpose()).collect::<Result<_>>()?;
    // Several forks may share the classes of one execution. Two executions may differ only in their variables.
    let key = |unit: &Unit| (unit.label.clone(), unit.words.clone(), unit.variables.clone());
    units.sort_by_cached_key(key);
    units.dedup_by_key(|unit| key(unit));
    Ok(units)
}

#[cfg(test)]
mod tests {
    #[test]
    fn properties_are_read_with_their_escapes() {
        let all = super::properties("#surefire\nurl\\=s=http\\://a/b=c\nname=Gr\\u00fc\\u00dfe\n");
        assert_eq!((all["url=s"].as_str(), all["name"].as_str(), all.len()), ("http://a/b=c", "Grüße", 2));
    }
}
