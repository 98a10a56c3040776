// Tells hogwash which of the wanted lines run, also through source maps. Each such statement gets a breakpoint; no port is opened.
"use strict";
const { readFileSync, statSync, writeSync } = require("fs");
const { SourceMap } = require("module");
const path = require("path");
const { setTimeout } = require("timers");
const { fileURLToPath } = require("url");

const DESCRIPTOR = 0x7fff57ac;
const MODULUS = 4294967291;
const TOP_LEVEL = 0;
// A statement is told once in this time. Requests are further apart.
const REARM_MS = 5;
// After this many hits, its breakpoint is away for the rest of that time, so that a loop stays fast.
const HITS_MAX = 20;
const NO_CODE = /^(Block|Empty|Labeled|Try|DoWhile)Statement$/;
// A compiler that keeps each line in its place may still add this many.
const ADDED_LINES_MAX = 2;

// By the name of a file, its sources.
const wanted = new Map();
// For each breakpoint, its location, what it tells, its recent hits, and its ID while it is set.
const marks = [];
let spent = [];
let session;
let acorn;
// Each source with its code. Only a script that is no file needs them.
let codes;

const tell = (text) => writeSync(DESCRIPTOR, text);
const has = (source, first, last) => source.lines.some((line) => first <= line && line <= last);

// A session of the same thread answers at once.
function post(method, parameters) {
  let answer;
  session.post(`Debugger.${method}`, parameters, (_, result) => (answer = result));
  return answer;
}

// Returns `undefined` if `action` throws.
function attempt(action) {
  try {
    return action();
  } catch {
    return undefined;
  }
}

const read = (file) => attempt(() => readFileSync(file));

// The number of names at the end of `file` that the path of `source` has too.
function commonNames(source, file) {
  const names = file.split("/").reverse();
  return [...source.path.split("/").reverse(), null].findIndex((name, index) => name !== names[index]);
}

// The wanted source that `file` is. An image may lack the sources that its maps name: then the path `within` the project decides.
function sourceOf(file, text, within) {
  const named = wanted.get(path.basename(file));
  if (!named) return undefined;
  // Compilers drop a byte order mark.
  const contents = typeof text === "string" ? [Buffer.from(text), Buffer.from(`\ufeff${text}`)] : [read(file)].filter(Boolean);
  const sums = contents.map((content) => content.reduce((sum, byte) => (sum * 256 + byte) % MODULUS, 0));
  const equal = named.filter((one) => (sums.length ? sums.includes(one.checksum) : within && one.path.endsWith(`/${within}`)));
  return equal.sort((one, other) => commonNames(other, file) - commonNames(one, file))[0];
}

const withPlainBreaks = (text) => text.replace(/\r\n/g, "\n");

// The line and column at which `text` ends.
function endOf(text) {
  const lines = text.split(/[\n\r\u2028\u2029]/);
  return { line: lines.length, column: lines[lines.length - 1].length };
}

// The part of a file that every loader keeps, and its position. A byte order mark counts as white space.
function codeOf(content) {
  const text = withPlainBreaks(content);
  const [head] = /^\ufeff?(#!.*)?\s*/.exec(text);
  return { code: text.slice(head.length).trimEnd(), origin: endOf(head.replace("\ufeff", "")) };
}

// A function from a position in a script to that in a file, whose code is at `offset` of its `text`. A wrapper has none.
function unwrapped(text, offset, { code, origin }) {
  const [start, end] = [offset, offset + code.length].map((length) => endOf(text.slice(0, length)));
  const isBefore = (one, other) => (one.line - other.line || one.column - other.column) < 0;
  return ({ line, column }) => {
    if (isBefore({ line, column }, start) || !isBefore({ line, column }, end)) return undefined;
    return { line: line - start.line + origin.line, column: line === start.line ? column - start.column + origin.column : column };
  };
}

function readCodes() {
  const fields = readFileSync(`${__dirname}/texts`, "utf8").split("\0");
  const texts = new Map(fields.flatMap((field, at) => (at % 2 ? [[fields[at - 1], field]] : [])));
  const all = [...wanted.values()].flat().map((source) => ({ source, ...codeOf(texts.get(source.index) ?? "") }));
  return all.filter(({ code }) => code);
}

// Like `mapped`, for the wanted sources whose code is in a script's `text`. Its `url` only tells equal files apart.
function embedded(text, url) {
  codes = codes ?? readCodes();
  const found = codes.filter(({ code }) => text.includes(code));
  // A short file may be a part of a long one.
  found.sort((one, other) => other.code.length - one.code.length || commonNames(other.source, url) - commonNames(one.source, url));
  const parts = [];
  for (const one of found) {
    for (let start = text.indexOf(one.code); start >= 0; start = text.indexOf(one.code, start + one.code.length)) {
      const end = start + one.code.length;
      if (parts.some((other) => other.start < end && start < other.end)) continue;
      parts.push({ source: one.source, start, end, inFile: unwrapped(text, start, one) });
    }
  }
  const locate = (position) => {
    const part = parts.find(({ inFile }) => inFile(position));
    return part ? { source: part.source, line: part.inFile(position).line } : {};
  };
  return parts.length ? { sources: new Set(parts.map(({ source }) => source)), locate } : undefined;
}

// Whether a loader that has rewritten a file's `content` to `text` has left the lines in their places.
function keepsLines(content, text) {
  const [before, after] = [content, text].map((one) => one.split("\n").map((line) => line.trim()));
  const equal = (shift) => before.filter((line, index) => line && line === after[index + shift]).length;
  const shifts = Array.from({ length: ADDED_LINES_MAX }, (_, index) => [index + 1, -index - 1]).flat();
  return Math.abs(before.length - after.length) <= ADDED_LINES_MAX && shifts.every((shift) => equal(shift) < equal(0));
}

// The wanted sources in a script's map, and a function from a position in the script to its source and line.
function mapped(file, url) {
  const isInline = url.startsWith("data:");
  const place = isInline ? file : path.resolve(path.dirname(file), decodeURIComponent(url));
  const payload = JSON.parse(isInline ? Buffer.from(url.slice(url.indexOf(",") + 1), "base64") : read(place));
  const byName = new Map();
  for (const { sources, sourcesContent, sourceRoot } of payload.sections?.map((one) => one.map) ?? [payload]) {
    sources.forEach((name, index) => {
      const plain = name.startsWith("file:") ? fileURLToPath(name) : name.replace(/^\w+:\/\/[^/]*\//, "");
      const whole = path.resolve(path.dirname(place), sourceRoot ?? "", plain);
      const source = sourceOf(whole, sourcesContent?.[index], plain.replace(/^(\.*\/)+/, ""));
      if (source) byName.set(name, source);
    });
  }
  if (!byName.size) return undefined;
  const map = new SourceMap(payload);
  const locate = ({ line, column }) => {
    const entry = map.findEntry(line - 1, column);
    return entry.generatedLine === line - 1 ? { source: byName.get(entry.originalSource), line: entry.originalLine + 1, name: entry.name } : {};
  };
  return { sources: new Set(byName.values()), locate };
}

// Node has a parser for its own use.
function parse(text, isModule) {
  if (!acorn) new Function("exports", "module", process.binding("natives")["internal/deps/acorn/acorn/dist/acorn"])((acorn = {}), {});
  const sourceType = isModule ? "module" : "script";
  return acorn.parse(text, { ecmaVersion: "latest", sourceType, locations: true, allowHashBang: true, allowReturnOutsideFunction: true });
}

const children = (node) => Object.values(node).flat().filter((child) => typeof child?.type === "string");

// The name of a function, of what it is assigned to, or of its route.
function nameOf(node, parent, locate) {
  const named = node.id ?? parent.key ?? parent.id ?? parent.left?.property ?? parent.left;
  if (named?.name) return locate(named.loc.start).name ?? named.name;
  const route = parent.arguments?.[0]?.value;
  return /^\/\S*$/.test(route) ? `${parent.callee.property?.name ?? parent.callee.name} ${route}` : "";
}

// A condition costs far less than a pause. Only a script in a context of its own always pauses.
function arm(mark) {
  mark.index = mark.index ?? marks.push(mark) - 1;
  mark.hits = 0;
  const condition = `typeof __hogwashRan !== "function" || __hogwashRan(${mark.index})`;
  mark.id = mark.id ?? post("setBreakpoint", { location: mark.location, condition })?.breakpointId;
}

function watch({ scriptId, isModule, hasSourceURL, startLine, startColumn }, text, { sources, locate }, isMain) {
  const functions = [];
  const byPlace = new Map();
  // The debugger counts from a loader's `lineOffset` and `columnOffset`, unless a comment names the script.
  const [lineOffset, columnOffset] = hasSourceURL ? [0, 0] : [startLine, startColumn];
  const at = ({ line, column }) => ({ scriptId, lineNumber: lineOffset + line - 1, columnNumber: line === 1 ? columnOffset + column : column });
  // A bracket that a compiler has added has no line.
  const lastLine = (node, source) => {
    const end = locate({ line: node.loc.end.line, column: node.loc.end.column - 1 });
    return end.source === source ? end.line : children(node).reduce((last, child) => Math.max(last, lastLine(child, source)), 0);
  };
  // The source and lines from the start of `node` to the end of `until`.
  const span = (node, until) => {
    const { source, line: first } = locate(node.loc.start);
    return { source, first, last: source && Math.max(first, lastLine(until, source)) };
  };
  const mark = (node, owner, isBranch) => {
    const head = /^(If|While|For\w*|Switch)Statement$/.test(node.type) && (node.right ?? node.update ?? node.test ?? node.discriminant);
    const { source, first, last } = span(node, head || node);
    const ending = node.type === "ForStatement" && !head ? first : last;
    if (source !== owner.source || (owner.statements.length && !has(source, first, ending))) return;
    const [location] = post("getPossibleBreakpoints", { start: at(node.loc.start), end: at(node.loc.end), restrictToFunction: true })?.locations ?? [];
    // A branch without a call can't have a breakpoint. It never counts as reached.
    if (location || isBranch) owner.statements.push(`statement\t${first}\t${ending}\n`);
    if (!location || (isBranch && location.type === "return")) return;
    const place = `${location.lineNumber}:${location.columnNumber}`;
    if (!byPlace.has(place)) byPlace.set(place, { location, message: "" });
    byPlace.get(place).message += `ran\t${source.index}\t${owner.first}\t${first}\n`;
  };
  // A minifier turns an `if` into one expression.
  const isJoinedBranch = (node, parent) =>
    /^(Conditional|Logical)Expression$/.test(parent?.type) &&
    node.loc.start.line === parent.loc.start.line &&
    node !== (parent.test ?? parent.left) &&
    locate(node.loc.start).line !== locate(parent.loc.start).line;
  const visit = (node, parent, owner, prefix) => {
    if (node.type.includes("Function")) {
      const own = { ...span(parent.value === node ? parent : node, node), statements: [] };
      const name = nameOf(node, parent, locate);
      own.name = name ? prefix + name : (owner?.name ?? "");
      // A function that a compiler has added, as for `await`, is part of the one around it.
      if (own.source) owner = has(own.source, own.first, own.last) ? own : undefined;
      if (owner === own) functions.push(own);
      if (owner && node.expression && !node.body.type.includes("Function")) mark(node.body, owner);
      prefix = "";
    } else if (/^Class(Declaration|Expression)$/.test(node.type)) {
      prefix = node.id ? `${nameOf(node, parent, locate)}.` : "";
    } else if (owner && /Statement$|^VariableDeclaration$/.test(node.type) && !NO_CODE.test(node.type) && !node.directive) {
      if (parent.init !== node && parent.left !== node) mark(node, owner);
    } else if (owner && isJoinedBranch(node, parent)) {
      mark(node, owner, true);
    }
    for (const child of children(node)) visit(child, node, owner, prefix);
  };
  const [source] = sources;
  if (isMain && sources.size === 1) functions.push({ source, first: TOP_LEVEL, last: source.lines[source.lines.length - 1], name: "", statements: [] });
  visit(parse(text, isModule), undefined, functions[0], "");
  byPlace.forEach(arm);
  for (const one of sources) {
    const own = functions.filter(({ source }) => source === one);
    tell(`loaded\t${one.index}\n${own.map(({ first, last, name, statements }) => `function\t${first}\t${last}\t${name}\n${statements.join("")}`).join("")}`);
  }
}

// The wanted sources in a script: those of the `file` that it is named after, or else those whose code it has.
function identify(script, text, file, source, map) {
  const content = file && read(file)?.toString();
  const own = codeOf(content ?? "");
  const offset = own.code ? text.indexOf(own.code) : -1;
  const whole = map ?? (source && { sources: new Set([source]), locate: ({ line }) => ({ source, line }) });
  // A map that the loader has added is of the whole script.
  if (offset >= 0 && (!map || content.includes(script.sourceMapURL))) {
    const inFile = unwrapped(text, offset, own);
    return whole && { ...whole, locate: (position) => (inFile(position) ? whole.locate(inFile(position)) : {}) };
  }
  return map || (source && keepsLines(content, text)) ? whole : embedded(text, script.url);
}

function parsed({ params: script }) {
  if (script.url.startsWith("node:")) return;
  const file = script.url.startsWith("/") ? script.url : attempt(() => fileURLToPath(script.url));
  // A package is best read as it is installed.
  const hasMap = file && script.sourceMapURL && !file.includes("/node_modules/");
  const map = hasMap ? attempt(() => mapped(file, script.sourceMapURL)) : undefined;
  const source = file && sourceOf(file);
  // Most scripts are other files, loaded as they are.
  if (file && !map && !source && attempt(() => statSync(file).size === script.length)) return;
  let watched = map;
  try {
    const text = withPlainBreaks(post("getScriptSource", { scriptId: script.scriptId }).scriptSource);
    watched = identify(script, text, file, source, map);
    const isMain = (map || source) && [process.argv[1], process.mainModule?.filename].includes(file);
    if (watched) watch(script, text, watched, isMain);
    if (source && !watched?.sources.has(source)) tell(`${map ? "generated" : "unreadable"}\t${source.index}\n`);
  } catch {
    for (const { index } of watched?.sources ?? []) tell(`unreadable\t${index}\n`);
  }
}

function rearm() {
  spent.forEach(arm);
  spent = [];
}

// Returns whether to pause.
function ran(index) {
  const mark = marks[index];
  if (!mark.hits) {
    tell(mark.message);
    if (spent.push(mark) === 1) setTimeout(rearm, REARM_MS).unref();
  }
  return ++mark.hits > HITS_MAX;
}

// The program goes on when this returns.
function paused({ params }) {
  for (const { index } of marks.filter(({ id }) => params.hitBreakpoints.includes(id))) ran(index);
  for (const mark of spent.filter(({ id, hits }) => id && hits >= HITS_MAX)) {
    post("removeBreakpoint", { breakpointId: mark.id });
    mark.id = undefined;
  }
}

try {
  for (const line of readFileSync(`${__dirname}/wanted`, "utf8").split("\n").filter((one) => /\.[cm]?[jt]sx?$/.test(one))) {
    const [index, checksum, lines, file] = line.split("\t");
    const source = { index, checksum: Number(checksum), lines: lines.split(" ").map(Number), path: file };
    wanted.set(path.basename(file), [...(wanted.get(path.basename(file)) ?? []), source]);
  }
  if (wanted.size) {
    Object.defineProperty(globalThis, "__hogwashRan", { value: ran });
    session = new (require("inspector").Session)();
    session.connect();
    session.on("Debugger.scriptParsed", parsed).on("Debugger.paused", paused);
    if (post("enable")) tell("runs\tjs\n");
  }
} catch {
  // The program must go on, with or without lines.
}
