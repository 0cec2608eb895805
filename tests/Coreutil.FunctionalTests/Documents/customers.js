// customers.js URL HOST MS: places an order every MS milliseconds, also while earlier ones wait. Each line of input names the next step.
// At the end of the input it prints a line for each order: its step, the answer's status or 0, and its milliseconds.
const https = require("node:https");
const readline = require("node:readline");
const tls = require("node:tls");

const PATIENCE_MS = 30000;

const [url, host, interval] = process.argv.slice(2);
// Each waiting order opens a connection, so costly handshakes would turn a short stall into an overload.
const secureContext = tls.createSecureContext({ ecdhCurve: "X25519" });
const options = { method: "POST", headers: { host }, rejectUnauthorized: false, secureContext };
const regulars = new https.Agent({ keepAlive: true });
const orders = [];
let step;

function order(name) {
  const begun = performance.now();
  return new Promise((resolve) => {
    const end = (status) => resolve(`${name}\t${status}\t${Math.round(performance.now() - begun)}`);
    const agent = orders.length % 10 === 0 ? false : regulars;
    const request = https.request(url, { ...options, agent, signal: AbortSignal.timeout(PATIENCE_MS) });
    request.on("response", (response) => response.resume().on("close", () => end(response.complete ? response.statusCode : 0)));
    request.on("error", () => end(0));
    request.end();
  });
}

const timer = setInterval(() => step && orders.push(order(step)), Number(interval));

const input = readline.createInterface({ input: process.stdin });
input.on("line", (line) => (step = line));
input.on("close", async () => {
  clearInterval(timer);
  console.log((await Promise.all(orders)).join("\n"));
});
