exports.up = (knex) => knex.raw("CREATE TABLE IF NOT EXISTS notes (id serial PRIMARY KEY, title text)");
exports.down = (knex) => knex.schema.dropTable("notes");
