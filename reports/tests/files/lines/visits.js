// Counts visits in Redis, with a lost update.
const http = require("http");
const { call } = require("redis");

async function countVisit() {
  const count = Number(await call("GET", "visits"));
  await call("SET", "visits", String(count + 1));
}

async function serve(request, response) {
  if (request.method === "POST") await countVisit();
  response.end("ok");
}

http.createServer(serve).listen(8000);
