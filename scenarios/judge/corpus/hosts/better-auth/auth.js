// Accounts and organizations, set up as in better-auth's guides.
import { betterAuth } from "better-auth";
import { organization } from "better-auth/plugins";
import pg from "pg";

const database = new pg.Pool({ connectionString: process.env.DATABASE_URL });
database.on("error", console.error);
database.on("connect", (client) => client.on("error", console.error));

export const auth = betterAuth({
  database,
  emailAndPassword: { enabled: true },
  rateLimit: { enabled: false },
  telemetry: { enabled: false },
  plugins: [organization({ requireEmailVerificationOnInvitation: false })],
});
