const fs = require("node:fs");
const http = require("node:http");
const { once } = require("node:events");
const { json } = require("node:stream/consumers");
const { setTimeout: sleep } = require("node:timers/promises");
const { Pool } = require("pg");

const ATTEMPTS = 60;

// fleet writes this key while PostgreSQL runs. The unit is sticky, so its address stays the same.
async function findAddress() {
  const [response] = await once(http.get("http://127.0.0.1:2379/v2/keys/services/shop/db"), "response");
  const answer = await json(response);
  if (!answer.node) {
    throw new Error(`etcd has no address of the database: ${answer.message}`);
  }
  return JSON.parse(answer.node.value);
}

async function openPool() {
  const login = fs.readFileSync(`${process.env.CREDENTIALS_DIRECTORY}/shop-login`, "utf8");
  const [, user, password] = login.match(/^([^:]+):(.+)/);
  const { host, port } = await findAddress();
  const pool = new Pool({ host, port, user, password, database: "shop", connectionTimeoutMillis: 20000, allowExitOnIdle: true });
  pool.on("error", (error) => console.error(`lost a connection: ${error.message}`));
  await pool.query("SELECT 1");
  return pool;
}

// Waits for the database, because after a boot it may start later than this program.
exports.connect = async () => {
  for (let attempt = 1; attempt < ATTEMPTS; attempt++) {
    try {
      return await openPool();
    } catch (error) {
      console.error(`waiting for the database: ${error.message}`);
      await sleep(1000);
    }
  }
  return openPool();
};
