// Model-made tests.
import { it } from "node:test";
import { setTimeout } from "node:timers/promises";

it("adds", () => {});
it("exits", async () => {
  await setTimeout(50);
  process.exit(3);
});
it("follows", () => {});
