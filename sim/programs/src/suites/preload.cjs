// Runs in each process of `node --test`: leaves out the tests that hogwash names, and notes those that an exit cuts off.
const { createHook } = require("node:async_hooks");
const { appendFileSync, writeSync } = require("node:fs");
const { relative } = require("node:path");

const skipped = (process.env.HOGWASH_SKIP_TESTS ?? "").split("\n");
const top = process.cwd();
const ownFile = process.env.NODE_TEST_CONTEXT ? process.argv[1] : undefined;
// The programs that tests fork aren't the suite.
if (ownFile) process.execArgv = process.execArgv.filter((word) => !word.endsWith(__filename));

function nameOf(test) {
  const names = [];
  for (let level = test; level.parent; level = level.parent) names.unshift(level.name);
  return [relative(top, ownFile ?? test.entryFile ?? test.loc?.file ?? ""), ...names].join(" > ").replaceAll("\n", " ");
}

// `--test-skip-pattern` would also leave out namesakes in other files and groups.
function isSkipped(test) {
  const name = nameOf(test);
  return test.parent && skipped.some((other) => name === other || name.startsWith(`${other} > `));
}

function* unfinished(parent) {
  for (const test of parent.subtests ?? []) {
    if (test.endTime !== null || test.filtered || test.skipped || test.constructor.name === "FileTest") continue;
    yield { fact: "test", name: nameOf(test), step: test.startTime === null ? "list" : "begin", detail: "" };
    yield* unfinished(test);
  }
}

// An exit loses the events that haven't been written yet, and Node passes a file that exits with 0.
function noteUnfinished(root) {
  const lines = [...unfinished(root)].map((fact) => JSON.stringify(fact) + "\n");
  if (!ownFile) lines.forEach((line) => writeSync(2, "\x1e" + line));
  else if (lines.length > 0) appendFileSync("/tmp/.hogwash-unfinished", lines.join(""));
}

// Node doesn't export the class of its tests, but each is an asynchronous resource.
const hook = createHook({
  init(_id, type, _trigger, first) {
    if (type !== "Test") return;
    hook.disable();
    process.on("exit", () => noteUnfinished(first.root));
    let prototype = first;
    while (!Object.hasOwn(prototype, "start")) prototype = Object.getPrototypeOf(prototype);
    const { start } = prototype;
    prototype.start = function (...all) {
      if (isSkipped(this)) {
        this.fn = () => {};
        this.skip();
      }
      return start.apply(this, all);
    };
  },
}).enable();
