// Usage: node node-http.js URL
// Uses etcd with Node's own http module, which sends a body in chunks if the program does not give its length.
"use strict";
const assert = require("assert");
const http = require("http");

const keys = `${process.argv[2]}/v2/keys/${process.pid}`;

function send(method, path, body) {
  return new Promise((resolve, reject) => {
    const headers = { "Content-Type": "application/x-www-form-urlencoded" };
    const request = http.request(keys + path, { method, headers }, (response) => {
      const parts = [];
      response.on("data", (part) => parts.push(part));
      response.on("error", reject);
      response.on("end", () => resolve({ status: response.statusCode, text: Buffer.concat(parts).toString() }));
    });
    request.on("error", reject);
    if (body) {
      request.write(body);
    }
    request.end();
  });
}

async function expect(status, method, path, body) {
  const answer = await send(method, path, body);
  assert.strictEqual(answer.status, status, `${method} ${path}: ${answer.status} ${answer.text}`);
  return JSON.parse(answer.text).node;
}

async function main() {
  await Promise.all(Array.from({ length: 100 }, () => expect(201, "POST", "/queue", "value=1")));
  assert.strictEqual((await expect(200, "GET", "/queue")).nodes.length, 100);

  const first = await expect(201, "PUT", "/key?value=1");
  const value = "v".repeat(500000);
  const watch = expect(200, "GET", `/key?wait=true&waitIndex=${first.modifiedIndex + 1}`);
  await expect(200, "PUT", "/key", `value=${value}`);
  assert.ok((await watch).value === value);
  await expect(200, "DELETE", "?recursive=true");
  console.log("done");
}

main().catch((failure) => {
  console.error(failure);
  process.exitCode = 1;
});
