// A self-hosted back end for consent banners.
import { c15tInstance } from "@c15t/backend";
import { serve } from "@hono/node-server";
import { adapter } from "./database.js";

const c15t = c15tInstance({ appName: "shop", trustedOrigins: ["*"], apiKeys: [process.env.API_KEY], adapter });
serve({ port: 8000, fetch: c15t.handler });
