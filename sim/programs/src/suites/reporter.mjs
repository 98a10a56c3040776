// A reporter for `node --test`, which tells hogwash of each test as a fact.
import { basename, relative, resolve } from "node:path";

// By file, the names of the tests that it is in.
const within = new Map();
// By a test's place, the full names of its calls that have begun. A loop makes many at one place.
const begun = new Map();

const fact = (name, step, detail = "") =>
  JSON.stringify({ fact: "test", name: name.replaceAll("\n", " "), step, detail: detail.slice(0, 4000) }) + "\n";

function reason(error) {
  const cause = error?.cause ?? error;
  const frames = String(cause?.stack ?? "").split("\n");
  const own = frames.map((line) => /^\s+at .*?(\/[^()]*?:\d+):\d+\)?$/.exec(line.includes("node:") ? "" : line));
  const place = own.find(Boolean);
  return (place ? `${basename(place[1])}: ` : "") + String(cause?.message ?? cause).replace(/:\n+/, ": ");
}

export default async function* report(events) {
  for await (const { type, data } of events) {
    if (!["test:dequeue", "test:pass", "test:fail"].includes(type)) continue;
    const file = relative(process.cwd(), (data.file ?? resolve(data.name)).replace(/^file:\/\//, ""));
    const isFile = data.nesting === 0 && resolve(data.name) === resolve(file);
    const place = [file, data.line, data.column, data.nesting, data.name].join(":");
    const path = [file, ...(within.get(file) ?? []).slice(0, data.nesting), data.name];
    if (type === "test:dequeue") {
      if (isFile) continue;
      within.set(file, path.slice(1));
      begun.set(place, [...(begun.get(place) ?? []), path.join(" > ")]);
      yield fact(path.join(" > "), "begin");
      continue;
    }
    const name = isFile ? file : (begun.get(place)?.shift() ?? path.join(" > "));
    const error = data.details?.error;
    if (data.skip !== undefined || data.todo !== undefined) {
      yield fact(name, "skip", typeof data.skip === "string" ? data.skip : "");
    } else if (type === "test:fail" && error?.failureType !== "subtestsFailed") {
      yield fact(name, "fail", reason(error));
    } else {
      // A group is no test of its own.
      yield fact(name, data.details?.type === "suite" ? "skip" : "pass");
    }
  }
}
