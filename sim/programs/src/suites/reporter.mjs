// A reporter for `node --test`, which tells hogwash of each test as a fact.
import { basename, relative, resolve } from "node:path";

// By file, the names of the tests that it is in. Older releases don't name a test's parent.
const within = new Map();
// By a test's key, the full names of its calls that have begun. Without IDs, a loop makes many with one key.
const begun = new Map();
// By a test's key, its full name.
const names = new Map();
// By file, the last lines of its standard error.
const errors = new Map();
const isFiltered = process.execArgv.some((word) => /^--test-(name-pattern|skip-pattern|only)/.test(word));

const fact = (name, step, detail = "") =>
  JSON.stringify({ fact: "test", name: name.replaceAll("\n", " "), step, detail: detail.slice(0, 4000) }) + "\n";

function reason(error) {
  const cause = error?.cause ?? error;
  const frames = String(cause?.stack ?? "").split("\n");
  const own = frames.map((line) => /^\s+at .*?(\/[^()]*?:\d+):\d+\)?$/.exec(line.includes("node:") ? "" : line));
  const place = own.find(Boolean);
  return (place ? `${basename(place[1])}: ` : "") + String(cause?.message ?? cause).replace(/:\n+/, ": ");
}

// The process of `file` has ended. If it has failed, the tests that still ran are to blame, or else the file is.
function* endFile(file, error) {
  const open = [...begun.values()].flat().filter((name) => name.startsWith(`${file} > `));
  const innermost = open.filter((name) => !open.some((other) => other.startsWith(`${name} > `)));
  const how = error?.signal ? `was ended by ${error.signal}` : `exited with code ${error?.exitCode ?? 0}`;
  const detail = [`the program ${how}`, ...(errors.get(file) ?? [])].join("\n");
  for (const name of open) {
    yield innermost.includes(name) ? fact(name, "crash", detail) : fact(name, "skip");
  }
  if (open.length === 0 && error && error.failureType !== "subtestsFailed") {
    yield fact(file, "fail", error.exitCode === undefined ? reason(error) : detail);
  } else if (!error && !within.has(file) && !isFiltered) {
    // A script without tests is one itself.
    yield fact(file, "pass");
  }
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
    if (!["test:dequeue", "test:complete", "test:stderr"].includes(type)) continue;
    const file = relative(process.cwd(), (data.entryFile ?? data.file ?? data.name).replace(/^file:\/\//, ""));
    if (type === "test:stderr") {
      errors.set(file, [...(errors.get(file) ?? []), data.message.trimEnd()].slice(-20));
      continue;
    }
    if (data.nesting === 0 && resolve(data.name) === resolve(file)) {
      if (type === "test:complete") yield* endFile(file, data.details?.error);
      continue;
    }
    const key = [file, data.testId ?? [data.line, data.column, data.nesting, data.name]].join(":");
    const above = (within.get(file) ?? []).slice(0, data.nesting);
    const name = `${names.get(`${file}:${data.parentId}`) ?? [file, ...above].join(" > ")} > ${data.name}`;
    if (type === "test:dequeue") {
      within.set(file, [...above, data.name]);
      names.set(key, name);
      begun.set(key, [...(begun.get(key) ?? []), name]);
      yield fact(name, "begin");
    } else if (begun.get(key)?.length || !names.has(key)) {
      // The end of a test may come twice, and one that is cancelled has never begun.
      yield end(begun.get(key)?.shift() ?? name, data);
    }
  }
}
