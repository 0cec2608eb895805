const http = require("node:http");

const greeting = `Hello from ${process.env.INSTANCE ?? "a container"}\n`;

const server = http.createServer((request, response) => {
  response.setHeader("Content-Type", "text/plain");
  response.end(request.url === "/health" ? "ok\n" : greeting);
});

server.listen(3000, () => console.log("listening on port 3000"));

// The first process of a container ignores SIGTERM unless it has a handler. Open requests still get their answers.
process.on("SIGTERM", () => server.close());
