// A reporter for `node --test`, which tells hogwash of each test as a fact.
import { existsSync, readFileSync } from "node:fs";
import { basename, relative, resolve } from "node:path";

// Where `preload.cjs` notes the tests that an exit has cut off.
const UNFINISHED = "/tmp/.hogwash-unfinished";
// By file, the names of the tests that it is in. Older releases don't name a test's parent.
const within = new Map();
// By a test's key, the full names of its calls that have begun. Without IDs, a loop makes many with one key.
const begun = new Map();
// By a test's key, its full name.
const names = new Map();
// By file, the last lines of its standard error.
const errors = new Map();
// By file, what Node says of it as a whole, and by how Node refers to a test there, its full name and line.
const remarks = new Map();
const mentions = new Map();
// By file, the error with which it has failed although none of its tests ran then.
const failed = new Map();
// By file, and by a test's key, the names of its calls that wait for their turn.
const queued = new Map();
const isFiltered = process.execArgv.some((word) => /^--test-(name-pattern|skip-pattern|only)/.test(word));

const fact = (name, step, detail = "") =>
  "\x1e" + JSON.stringify({ fact: "test", name: name.replaceAll("\n", " "), step, detail: detail.slice(0, 4000) }) + "\n";

function reason(error) {
  const cause = error?.cause ?? error;
  const frames = String(cause?.stack ?? "").split("\n");
  const own = frames.map((line) => /^\s+at .*?(\/[^()]*?:\d+):\d+\)?$/.exec(line.includes("node:") ? "" : line));
  const place = own.find(Boolean);
  return (place ? `${basename(place[1])}: ` : "") + String(cause?.message ?? cause).replace(/:\n+/, ": ");
}

function lastWords(file, error) {
  const how = error?.signal ? `was ended by ${error.signal}` : `exited with code ${error?.exitCode ?? 0}`;
  return [`the program ${how}`, ...(errors.get(file) ?? [])].join("\n");
}

// The process of `file` has ended. If it has failed, the tests that still ran are to blame, or else the file is.
function* endFile(file, error) {
  const isOwn = (name) => name.startsWith(`${file} > `);
  const lines = existsSync(UNFINISHED) ? readFileSync(UNFINISHED, "utf8").split("\n").slice(0, -1) : [];
  const cut = lines.map((line) => JSON.parse(line)).filter(({ name }) => isOwn(name));
  for (const { name, step } of cut) yield fact(name, step);
  const heard = [...begun.values()].flat().filter(isOwn);
  const open = cut.length > 0 ? cut.filter(({ step }) => step === "begin").map(({ name }) => name) : heard;
  const innermost = open.filter((name) => !open.some((other) => other.startsWith(`${name} > `)));
  for (const name of new Set([...heard, ...open])) {
    yield innermost.includes(name) ? fact(name, "crash", lastWords(file, error)) : fact(name, "skip");
  }
  for (const name of [...(queued.get(file)?.values() ?? [])].flat()) yield fact(name, "list");
  if (open.length === 0 && error && error.failureType !== "subtestsFailed") {
    failed.set(file, error);
  } else if (!error && !within.has(file) && cut.length === 0 && !isFiltered) {
    // A script without tests is one itself.
    yield fact(file, "pass");
  }
}

// Only a remark tells of an error that a test has caused after its end.
function lateErrors(file) {
  return [...(mentions.get(file) ?? [])].flatMap(([mention, { name, line }]) => {
    const remark = remarks.get(file)?.find((text) => text.includes(mention));
    if (!remark) return [];
    const error = /created the error "(.*)" and would/s.exec(remark)?.[1] ?? remark;
    return [fact(name, "fail", `${basename(file)}:${line}: after the test's end: ${error.replace(/:\n+/, ": ").trim()}`)];
  });
}

function* failFile(file) {
  const late = lateErrors(file);
  yield* late;
  const own = failed.get(file);
  const detail = own.exitCode === undefined ? reason(own) : lastWords(file, own);
  if (late.length === 0) yield fact(file, "fail", [...(remarks.get(file) ?? []), detail].join("\n"));
}

function end(name, { skip, todo, details }) {
  if (skip !== undefined || todo !== undefined) return fact(name, "skip", typeof skip === "string" ? skip : "");
  if (details?.error && details.error.failureType !== "subtestsFailed") return fact(name, "fail", reason(details.error));
  // A group is no test of its own.
  return fact(name, details?.type === "suite" ? "skip" : "pass");
}

// Node holds `test:pass` and `test:fail` back until all earlier tests and files have ended. `test:complete` comes at once.
export default async function* report(events) {
  for await (const { type, data } of events) {
    if (!["test:enqueue", "test:dequeue", "test:complete", "test:stderr", "test:diagnostic", "test:fail"].includes(type)) continue;
    const file = relative(process.cwd(), (data.entryFile ?? data.file ?? data.name ?? "").replace(/^file:\/\//, ""));
    if (type === "test:stderr") {
      errors.set(file, [...(errors.get(file) ?? []), data.message.trimEnd()].slice(-20));
      continue;
    }
    if (type === "test:diagnostic") {
      if (data.message.startsWith("Error: ")) remarks.set(file, [...(remarks.get(file) ?? []), data.message]);
      continue;
    }
    if (data.nesting === 0 && resolve(data.name) === resolve(file)) {
      if (type === "test:complete") yield* endFile(file, data.details?.error);
      // Its remarks are held back until now.
      if (type === "test:fail" && failed.has(file)) yield* failFile(file);
      continue;
    }
    if (type === "test:fail") continue;
    const key = [file, data.testId ?? [data.line, data.column, data.nesting, data.name]].join(":");
    const above = (within.get(file) ?? []).slice(0, data.nesting);
    const name = `${names.get(`${file}:${data.parentId}`) ?? [file, ...above].join(" > ")} > ${data.name}`;
    const waiting = queued.get(file) ?? queued.set(file, new Map()).get(file);
    if (type === "test:enqueue") {
      waiting.set(key, [...(waiting.get(key) ?? []), name]);
    } else if (type === "test:dequeue") {
      waiting.get(key)?.shift();
      within.set(file, [...above, data.name]);
      names.set(key, name);
      const mention = `"${data.name}" at ${relative(process.cwd(), data.file ?? file)}:${data.line}:${data.column}`;
      mentions.set(file, (mentions.get(file) ?? new Map()).set(mention, { name, line: data.line }));
      begun.set(key, [...(begun.get(key) ?? []), name]);
      yield fact(name, "begin");
    } else if (begun.get(key)?.length || !names.has(key)) {
      // The end of a test may come twice, and one that is cancelled has never begun.
      if (!begun.get(key)?.length) waiting.get(key)?.shift();
      yield end(begun.get(key)?.shift() ?? name, data);
    }
  }
  // Node doesn't fail a file for a late error if one of its tests has failed anyway.
  for (const file of remarks.keys()) if (!failed.has(file)) yield* lateErrors(file);
}
