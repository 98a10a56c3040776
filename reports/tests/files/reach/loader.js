// Runs shop.js without `require`, in the way that the argument names.
const { readFileSync } = require("fs");
const vm = require("vm");

const filename = `${__dirname}/shop.js`;
const text = readFileSync(filename, "utf8");
const wrapped = (code) => `(function (require) {\n${code}})`;
const rewritten = text.replace("const http", "var http");

const ways = {
  script: () => new vm.Script(wrapped(text), { filename, lineOffset: -1 }).runInThisContext(),
  context: () => vm.runInNewContext(`(function (require) { ${text.trim()}\n\n\n\n})`, {}, "module:shop"),
  parameters: () => vm.compileFunction(text, ["require"], { lineOffset: 5 }),
  function: () => new Function("require", `${text}\n//# sourceURL=shop`),
  eval: () => eval(wrapped(text)),
  rewritten: () => eval(wrapped(rewritten)),
  moved: () => vm.runInThisContext(wrapped(rewritten), filename),
};
ways[process.argv[2]]()(require);
