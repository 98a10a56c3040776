// Each note is an item of node-persist, and so a file.
import express from "express";
import storage from "node-persist";

await storage.init({ dir: process.env.NOTES });
const app = express().use(express.json());

app.put("/notes/:name", async (request, response) => {
  const note = { name: request.params.name, text: request.body.text };
  await storage.setItem(note.name, note);
  response.json(note);
});
app.get("/notes/:name", async (request, response) => {
  const note = await storage.getItem(request.params.name);
  response.status(note ? 200 : 404).json(note ?? {});
});
app.delete("/notes/:name", async (request, response) => {
  response.sendStatus((await storage.removeItem(request.params.name)).removed ? 204 : 404);
});
app.get("/notes", async (request, response) => {
  response.json(await storage.values());
});
app.listen(8000);
