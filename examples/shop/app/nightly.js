const os = require("node:os");
const { Pool } = require("pg");

const started = new Date(performance.timeOrigin);

new Pool({ allowExitOnIdle: true }).query("INSERT INTO reports SELECT $1, $2, count(*) FROM orders", [started, os.hostname()]);
