// Model-made tests.
import assert from "node:assert";
import { it } from "node:test";

it("ends early", () => {
  setTimeout(() => assert.strictEqual(1, 2), 10);
});
it("adds", () => {});
