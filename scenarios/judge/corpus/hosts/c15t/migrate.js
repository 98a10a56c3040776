import { migrator } from "@c15t/backend/db/migrator";
import { DB } from "@c15t/backend/db/schema";
import { adapter, pool } from "./database.js";

await (await migrator({ db: DB.client(adapter), schema: "latest" })).execute();
await pool.end();
