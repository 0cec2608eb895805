const http = require("node:http");
const { Pool } = require("pg");

// The address and the login come from the variables PGHOST, PGUSER and so on.
// A login can block this program for a tenth of a second, so it opens its connections first, and keeps them.
const CONNECTIONS = 3;
const database = new Pool({ max: CONNECTIONS, idleTimeoutMillis: 0 });
database.on("error", (error) => console.error(`lost a connection: ${error.message}`));

async function answer(request) {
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
const logins = Array.from({ length: CONNECTIONS }, () => database.query("SELECT 1"));
Promise.all(logins).then(() => {
  const server = http.createServer(async (request, response) => {
    try {
      response.end(await answer(request));
    } catch (error) {
      console.error(error.message);
      response.writeHead(503).end("Try again later.\n");
    }
  });

  server.listen(process.env.PORT);

  // Open requests still get their answers.
  process.on("SIGTERM", () => server.close(() => database.end()));
});
