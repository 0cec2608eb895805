// customers.js URL: places ten orders a second, also while earlier ones wait. Each line of the standard input names the next step.
// At the end of the input it prints a line for each order: its step, the answer's status or 0, and its milliseconds.
const http = require("node:http");
const readline = require("node:readline");

const PATIENCE_MS = 30000;

const orders = [];
let step;

function order(name) {
  const begun = performance.now();
  return new Promise((resolve) => {
    const end = (status) => resolve(`${name}\t${status}\t${Math.round(performance.now() - begun)}`);
    const request = http.request(process.argv[2], { method: "POST", agent: false, signal: AbortSignal.timeout(PATIENCE_MS) });
    request.on("response", (response) => response.resume().on("close", () => end(response.complete ? response.statusCode : 0)));
    request.on("error", () => end(0));
    request.end();
  });
}

const timer = setInterval(() => step && orders.push(order(step)), 100);

const input = readline.createInterface({ input: process.stdin });
input.on("line", (line) => (step = line));
input.on("close", async () => {
  clearInterval(timer);
  console.log((await Promise.all(orders)).join("\n"));
});
