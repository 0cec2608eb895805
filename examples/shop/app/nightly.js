const os = require("node:os");
const { connect } = require("./database");

const started = new Date(performance.timeOrigin);

connect().then((database) => database.query("INSERT INTO reports SELECT $1, $2, count(*) FROM orders", [started, os.hostname()]));
