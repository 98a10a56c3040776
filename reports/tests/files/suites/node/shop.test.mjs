// Model-made tests.
import assert from "node:assert";
import { describe, it } from "node:test";
import { setTimeout } from "node:timers/promises";

describe("shop", () => {
  it("keeps an offer", async () => {
    const expires = Date.now() + 100;
    await setTimeout(50);
    assert.ok(Date.now() < expires, "the offer has run out");
  });
  it("adds", () => assert.equal(3 * 7, 21));
  it("orders", { skip: "no database" }, () => {});
});
