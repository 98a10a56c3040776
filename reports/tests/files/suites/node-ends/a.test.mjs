// Model-made tests.
import { describe, it } from "node:test";
import { setTimeout } from "node:timers/promises";

describe("side by side", { concurrency: true }, () => {
  describe("slow", () => it("waits", () => setTimeout(20)));
  describe("fast", () => it("waits", () => setTimeout(1)));
});
it("hangs", () => setTimeout(3_600_000));
it("follows", () => {});
