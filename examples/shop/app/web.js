const http = require("node:http");
const { connect } = require("./database");

async function answer(database, request) {
  // The check does not ask the database, because no restart of this program would repair that.
  if (request.url === "/health") {
    return "ok\n";
  }

  if (request.method === "POST" && request.url === "/orders") {
    const { rows } = await database.query("INSERT INTO orders DEFAULT VALUES RETURNING id");
    return `Order ${rows[0].id} is placed.\n`;
  }

  const { rows } = await database.query("SELECT count(*) FROM orders");
  return `Welcome to the shop. Orders: ${rows[0].count}\n`;
}

// The port opens only after a login has worked, so a wrong password fails the check of a deployment.
connect().then((database) => {
  const server = http.createServer(async (request, response) => {
    try {
      response.end(await answer(database, request));
    } catch (error) {
      console.error(error.message);
      response.writeHead(503).end("Try again later.\n");
    }
  });
  server.listen(Number(process.argv[2]));

  // Open requests still get their answers.
  process.on("SIGTERM", () => server.close(() => database.end()));
});
