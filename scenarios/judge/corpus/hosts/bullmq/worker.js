import { Worker } from "bullmq";
import { Redis } from "ioredis";

const connection = new Redis(process.env.REDIS_URL, { maxRetriesPerRequest: null });
new Worker("reminders", async (job) => console.log(job.data.text), { connection }).on("error", console.error);
