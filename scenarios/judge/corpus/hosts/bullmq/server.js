// Each reminder is a job scheduler.
import { Queue } from "bullmq";
import express from "express";
import { Redis } from "ioredis";

const queue = new Queue("reminders", { connection: new Redis(process.env.REDIS_URL) });
queue.on("error", console.error);
const app = express().use(express.json());

app.put("/reminders/:name", async (request, response) => {
  const { pattern, text } = request.body;
  await queue.upsertJobScheduler(request.params.name, { pattern }, { name: request.params.name, data: { text } });
  response.json({ name: request.params.name, pattern });
});
app.delete("/reminders/:name", async (request, response) => {
  response.sendStatus((await queue.removeJobScheduler(request.params.name)) ? 204 : 404);
});
app.get("/reminders", async (request, response) => {
  response.json((await queue.getJobSchedulers()).map(({ name, pattern }) => ({ name, pattern })));
});
app.get("/upcoming", async (request, response) => {
  response.json((await queue.getDelayed()).map((job) => ({ name: job.name, text: job.data.text })));
});
app.listen(8000);
