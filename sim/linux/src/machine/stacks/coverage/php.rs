//! Marks the wanted statements of PHP, which has no hook for lines. When it opens such a file, the node's copy gets a call before each.

use super::{narrow, source_at, with_sources};
use crate::machine::disk::names::HERE;
use crate::machine::disk::read;
use crate::machine::page::call;
use crate::machine::process::thread::{Call, Thread};
use crate::stacks::coverage::{Function, Outline, Runtime, Source, TOP_LEVEL, with_coverage};
use std::collections::BTreeMap;

/// A mark asks whether a file with this name and its statement exists, since PHP can't write to a descriptor by its number.
const MARK: &str = "/.hogwash-probes/ran-";
/// The tag that begins code and prints its value.
const ECHO: &str = "<?=";
/// What a block may follow.
const CONTROL: &str = "if else elseif for foreach while do switch try catch finally";
/// What no mark may come before.
const UNMARKED: &str = "else elseif catch finally case default endif endfor endforeach endwhile endswitch \
    namespace use declare const function class interface trait enum abstract final readonly";

impl Thread {
    pub(super) fn watch_php(&self, Call { number, args }: Call) {
        match number {
            call::access => {
                let name = self.text(args[0]).unwrap_or_default();
                if let Some(statement) = name.strip_prefix(MARK) {
                    let line = format!("ran\t{}", statement.replace('-', "\t"));
                    with_coverage(|coverage| self.hear_probe(&line, coverage));
                }
            }
            call::open => drop(self.mark_file(HERE, args[0])),
            call::openat => drop(self.mark_file(args[0], args[1])),
            _ => {}
        }
    }

    fn mark_file(&self, folder: u64, name: u64) -> Option<()> {
        self.text(name).ok().filter(|name| Runtime::of(name) == Some(Runtime::Php))?;
        let host = &self.process.host;
        let path = self.named(folder, name).ok()?;
        // An entry point may only copy it.
        if !self.probed(|probed| probed.is_php) {
            let maps = read(format!("/proc/{}/maps", self.process.pid.get()).as_ref()).ok()?;
            String::from_utf8_lossy(&maps).lines().find_map(crate::machine::stacks::php::globals)?;
            with_coverage(|coverage| coverage.runtimes.insert((Runtime::Php, host.me)));
            self.probed(|probed| probed.is_php = true);
        }
        with_sources(host.me, |sources| {
            let (index, source) =
                source_at(&path, sources, || Some(crate::files::get(&path)?.content.to_vec()))?;
            let marked =
                marked(index, source).filter(|(text, _)| host.disk.replace_text(&path, text).is_ok());
            with_coverage(|coverage| match marked {
                Some((_, outline)) => coverage.outlines.extend([(index, outline)]),
                None => coverage.unreadable.extend([index]),
            })
        })
    }
}

/// The text of `source` with its marks, in the same lines. `None` if it can't be parsed.
fn marked(index: usize, source: &Source) -> Option<(String, Outline)> {
    let text = std::str::from_utf8(&source.content).ok()?;
    let mut parser = Parser { tokens: tokens(text)?, ..Parser::default() };
    parser.outline.insert(TOP_LEVEL, Function { last: text.lines().count(), ..Function::default() });
    parser.block(Some(TOP_LEVEL), "", 0)?;
    narrow(&mut parser.outline, source);
    let mut marked = text.to_owned();
    for (offset, [function, line]) in parser.starts.iter().rev() {
        if parser.outline.get(function).is_some_and(|function| function.statements.contains_key(line)) {
            // The count ends with its request, and keeps a loop fast.
            let count = format!("$GLOBALS['hogwash {index} {offset}']");
            let tell = format!("@\\file_exists('{MARK}{index}-{function}-{line}')");
            let is_echo = text[*offset..].starts_with(ECHO);
            let joint = if text[..*offset].ends_with('(') && !is_echo { " and false or" } else { ";" };
            let mark = format!("({count} = ({count} ?? 0) + 1) > 500 || {tell}{joint} ");
            if is_echo {
                marked.replace_range(*offset..*offset + ECHO.len(), &format!("<?php {mark}echo "));
            } else {
                marked.insert_str(*offset, &mark);
            }
        }
    }
    Some((marked, parser.outline))
}

#[derive(Clone, Copy)]
struct Token<'a> {
    text: &'a str,
    offset: usize,
    line: usize,
}

fn is_in_word(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || !letter.is_ascii() || "_$\\".contains(letter)
}

/// The length of the HTML with which `text` begins, and of the `<?php` that ends it. `<?=` is a token.
fn html_length(text: &str) -> usize {
    let code = text.match_indices("<?").find_map(|(at, _)| {
        let rest = &text[at + "<?".len()..];
        if rest.starts_with("php") { Some(at + "<?php".len()) } else { rest.starts_with('=').then_some(at) }
    });
    code.unwrap_or(text.len())
}

/// The words, strings and signs of a file's code.
fn tokens(text: &str) -> Option<Vec<Token<'_>>> {
    let mut offset = html_length(text);
    let mut line = 1 + text[..offset].matches('\n').count();
    let mut all = Vec::new();
    while let Some(first) = text[offset..].chars().next() {
        let rest = &text[offset..];
        let is_comment = rest.starts_with("//") || first == '#' && !rest.starts_with("#[");
        let length = match first {
            _ if rest.starts_with("?>") => html_length(rest),
            _ if rest.starts_with(ECHO) => ECHO.len(),
            _ if is_comment => {
                let line = rest.split('\n').next()?;
                line.find("?>").unwrap_or(line.len())
            }
            _ if rest.starts_with("/*") => rest[2..].find("*/")? + 4,
            _ if rest.starts_with("<<<") => heredoc_length(rest)?,
            _ if rest.starts_with("->") || rest.starts_with("::") => 2,
            '\'' | '"' | '`' => string_length(rest.as_bytes())?,
            _ => rest.find(|letter| !is_in_word(letter)).unwrap_or(rest.len()).max(1),
        };
        // Only data follows it.
        if is_among(&rest[..length], "__halt_compiler") {
            break;
        }
        if !(is_comment || rest.starts_with("/*") || first.is_ascii_whitespace()) {
            // The end of the code also ends a statement.
            all.push(Token {
                text: if rest.starts_with("?>") { ";" } else { &rest[..length] },
                offset,
                line,
            });
        }
        line += rest[..length].matches('\n').count();
        offset += length;
    }
    Some(all)
}

fn string_length(text: &[u8]) -> Option<usize> {
    let mut at = 1;
    while *text.get(at)? != text[0] {
        at += match text[at..] {
            [b'\\', ..] => 2,
            [b'{', b'$', ..] if text[0] != b'\'' => text[at..].iter().position(|byte| *byte == b'}')?,
            _ => 1,
        };
    }
    Some(at + 1)
}

fn heredoc_length(text: &str) -> Option<usize> {
    let label = text.lines().next()?.trim_matches(|letter| !is_in_word(letter));
    text.match_indices('\n').find_map(|(at, _)| {
        let rest =
            text[at..].trim_start().strip_prefix(label).filter(|rest| !rest.starts_with(is_in_word))?;
        Some(text.len() - rest.len())
    })
}

#[derive(Default)]
struct Parser<'a> {
    tokens: Vec<Token<'a>>,
    next: usize,
    outline: Outline,
    /// By offset, the statements: the line of each one's function, and its own.
    starts: BTreeMap<usize, [usize; 2]>,
}

fn is_among(word: &str, words: &str) -> bool {
    words.split(' ').any(|one| one.eq_ignore_ascii_case(word))
}

impl<'a> Parser<'a> {
    const DEPTH_MAX: usize = 100;

    fn take(&mut self) -> Option<Token<'a>> {
        self.next += 1;
        self.tokens.get(self.next - 1).copied()
    }

    /// The offset behind the bracket, if an `elseif` is next. Its mark becomes a part of the condition.
    fn further_condition(&self) -> Option<usize> {
        match &self.tokens[self.next..] {
            [word, bracket, ..] if is_among(word.text, "elseif") => Some(bracket.offset + 1),
            [one, other, bracket, ..] if is_among(one.text, "else") && is_among(other.text, "if") => {
                Some(bracket.offset + 1)
            }
            _ => None,
        }
    }

    /// Reads up to the closing brace. Outside a `function`, there are only declarations.
    fn block(&mut self, function: Option<usize>, scope: &str, depth: usize) -> Option<()> {
        (depth < Self::DEPTH_MAX).then_some(())?;
        let mut previous = "";
        while let Some(first) = self.tokens.get(self.next).copied().filter(|token| token.text != "}") {
            let condition = self.further_condition();
            let last = self.statement(function, scope, depth)?;
            let is_marked =
                !is_among(first.text, UNMARKED) && !is_among(previous, "do") && !"#;".contains(first.text);
            // What a file returns is its configuration.
            let is_declared = function == Some(TOP_LEVEL) && is_among(first.text, "return");
            if let Some(function) = function.filter(|_| is_marked && !is_declared || condition.is_some()) {
                self.outline.get_mut(&function)?.statements.insert(first.line, last);
                self.starts.insert(condition.unwrap_or(first.offset), [function, first.line]);
            }
            previous = first.text;
        }
        (self.take().is_some() == (depth > 0)).then_some(())
    }

    /// Reads one statement, and returns the last line of its head.
    fn statement(&mut self, function: Option<usize>, scope: &str, depth: usize) -> Option<usize> {
        let first = *self.tokens.get(self.next)?;
        let is_control = is_among(first.text, CONTROL);
        let mut brackets = 0_usize;
        // The keywords whose brace is still to come, each with its name and the brackets around it.
        let mut open: Vec<(Token<'a>, &str, usize)> = Vec::new();
        let mut head = None;
        // The number of tokens up to the end of the head, where a colon may stand for a brace.
        let mut head_end = self.next + 1;
        let mut previous = "";
        loop {
            let token = self.take()?;
            let ends_head = is_control && brackets == 0 && (previous == ")" || is_among(previous, CONTROL));
            match token.text {
                ";" if brackets == 0 => return Some(head.unwrap_or(token.line)),
                ":" if brackets == 0 && is_among(first.text, "case default") => return Some(token.line),
                ":" if is_control && self.next == head_end + 1 => return Some(head.unwrap_or(token.line)),
                "{" if open.last().is_some_and(|(.., around)| *around == brackets) => {
                    let (keyword, name, _) = open.pop()?;
                    self.definition(keyword, name, scope, depth)?;
                    if brackets == 0 && !name.is_empty() {
                        return Some(token.line);
                    }
                }
                "{" if ends_head || brackets == 0 && is_among(first.text, "{ namespace") => {
                    self.block(function, scope, depth + 1)?;
                    return Some(head.unwrap_or(token.line));
                }
                "(" | "[" | "{" => brackets += 1,
                ")" | "]" | "}" => {
                    brackets = brackets.checked_sub(1)?;
                    open.retain(|(.., around)| *around <= brackets);
                    if is_control && brackets == 0 && head.is_none() {
                        head = Some(token.line);
                        head_end = if is_among(first.text, "else do") { head_end } else { self.next };
                    }
                    // The rules of a trait and the hooks of a property have no semicolon.
                    if token.text == "}" && brackets == 0 && function.is_none() {
                        return Some(token.line);
                    }
                }
                word if is_among(word, "function class interface trait enum match")
                    && !is_among(previous, "-> :: function use") =>
                {
                    let name = self.tokens[self.next..].iter().find(|token| token.text != "&")?.text;
                    let is_named = name.starts_with(is_in_word) && !is_among(previous, "new");
                    if name != "::" && name != ":" {
                        open.push((token, if is_named { name } else { "" }, brackets));
                    }
                }
                _ => {}
            }
            previous = token.text;
        }
    }

    /// Reads what is in the braces of a function, a class or a `match`.
    fn definition(&mut self, keyword: Token<'a>, name: &str, scope: &str, depth: usize) -> Option<()> {
        if is_among(keyword.text, "match") {
            let mut braces = 1;
            while braces > 0 {
                let text = self.take()?.text;
                braces += i32::from(text == "{") - i32::from(text == "}");
            }
            return Some(());
        }
        if !is_among(keyword.text, "function") {
            return self.block(None, name, depth + 1);
        }
        let name = Vec::from_iter([scope, name].into_iter().filter(|name| !name.is_empty())).join("::");
        self.outline.entry(keyword.line).or_default().name.clone_from(&name);
        self.block(Some(keyword.line), &name, depth + 1)?;
        let brace = self.tokens[self.next - 1];
        let function = self.outline.get_mut(&keyword.line)?;
        function.last = brace.line;
        // A constructor may only have parameters.
        if function.statements.is_empty() {
            function.statements.insert(brace.line, brace.line);
            self.starts.insert(brace.offset, [keyword.line, brace.line]);
        }
        Some(())
    }
}
