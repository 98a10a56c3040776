import { create } from "unleash-server";

await create({ disableScheduler: true });
process.exit(0);
