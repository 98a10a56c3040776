const http = require("http");
const { json } = require("stream/consumers");
const knex = require("knex")({ client: "pg", connection: process.env.DB, migrations: { directory: "/app/migrations" } });

async function answer(request) {
  if (request.method !== "POST") return knex("notes");
  const { title } = await json(request);
  return knex("notes").insert({ title: String(title) }, "id");
}

async function main() {
  // With one replica, a lock can only be left over.
  if (process.env.FIXED && (await knex.schema.hasTable("knex_migrations_lock"))) {
    await knex("knex_migrations_lock").update({ is_locked: 0 });
  }
  await knex.migrate.latest();
  const serve = (request, response) =>
    answer(request).then(
      (body) => response.end(JSON.stringify(body)),
      () => response.writeHead(500).end(),
    );
  http.createServer(serve).listen(8000);
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
