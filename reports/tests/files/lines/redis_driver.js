// Stands for an installed driver. Like a pool, it sends from a callback.
const net = require("net");

exports.call = (...words) =>
  new Promise((resolve, reject) => {
    const command = `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
    const socket = net.connect(6379, "redis", () => setImmediate(() => socket.write(command)));
    socket.on("error", reject).on("data", (answer) => {
      socket.end();
      resolve(String(answer).split("\r\n")[1]);
    });
  });
