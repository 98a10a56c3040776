import { kyselyAdapter } from "@c15t/backend/db/adapters/kysely";
import { Kysely, PostgresDialect } from "kysely";
import pg from "pg";

export const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
pool.on("error", console.error);
pool.on("connect", (client) => client.on("error", console.error));

const db = new Kysely({ dialect: new PostgresDialect({ pool }) });
export const adapter = kyselyAdapter({ db, provider: "postgresql" });
