// Leaves out the tests that hogwash names. `--test-skip-pattern` would also leave out their namesakes in other files and groups.
const { createHook } = require("node:async_hooks");
const { relative } = require("node:path");

const skipped = (process.env.HOGWASH_SKIP_TESTS ?? "").split("\n");
const top = process.cwd();

function isSkipped(test) {
  const names = [];
  for (let level = test; level.parent; level = level.parent) names.unshift(level.name);
  const file = process.env.NODE_TEST_CONTEXT ? process.argv[1] : (test.entryFile ?? test.loc?.file ?? "");
  const name = [relative(top, file), ...names].join(" > ").replaceAll("\n", " ");
  return names.length > 0 && skipped.some((other) => name === other || name.startsWith(`${other} > `));
}

// Node doesn't export the class of its tests, but each is an asynchronous resource. The first one is the root.
const hook = createHook({
  init(_id, type, _trigger, root) {
    if (type !== "Test") return;
    hook.disable();
    const prototype = Object.getPrototypeOf(root);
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
