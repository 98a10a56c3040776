// Joins the lines of visits.js into one long line. With an argument, it also writes a source map whose lines are off by that much.
const fs = require("fs");

const DIGITS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
const digits = (rest) => (rest < 32 ? DIGITS[rest] : DIGITS[32 | (rest & 31)] + digits(rest >> 5));
const encoded = (number) => digits(number < 0 ? (-number << 1) | 1 : number << 1);

let code = " ".repeat(600);
let last = [0, 0, 0, 0];
const segments = [];
for (const [line, text] of fs.readFileSync("visits.js", "utf8").split("\n").entries()) {
  if (text.startsWith("//")) continue;
  for (const { index } of text.matchAll(/\w+/g)) {
    const segment = [code.length + index, 0, line + Number(process.argv[2]), index];
    segments.push(segment.map((number, field) => encoded(number - last[field])).join(""));
    last = segment;
  }
  code += text;
}
if (process.argv[2]) {
  code += "\n//# sourceMappingURL=bundle.js.map\n";
  fs.writeFileSync("bundle.js.map", JSON.stringify({ version: 3, sources: ["visits.js"], names: [], mappings: segments.join(",") }));
}
fs.writeFileSync("bundle.js", code);
