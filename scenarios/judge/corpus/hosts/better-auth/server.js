import http from "node:http";
import { toNodeHandler } from "better-auth/node";
import { auth } from "./auth.js";

http.createServer(toNodeHandler(auth)).listen(8000);
