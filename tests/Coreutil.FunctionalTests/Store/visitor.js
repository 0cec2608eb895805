// Uses the store from outside, in three ways at once. Each success adds the line "TIME ID" to the file of its way in /root.
const fs = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");

const site = "https://store.example.com";
const picture = '<svg xmlns="http://www.w3.org/2000/svg" width="8" height="8"/>';
let token = "";

async function request(url, options) {
  const response = await fetch(url, { ...options, signal: AbortSignal.timeout(10_000) });
  if (!response.ok) throw new Error(`status ${response.status}`);
  return response;
}

async function send(body, headers) {
  const authorization = `Bearer ${token}`;
  const response = await request(`${site}/admin-api`, { method: "POST", body, headers: { authorization, ...headers } });
  token = response.headers.get("vendure-auth-token") ?? token;
  const { data, errors } = await response.json();
  if (errors) throw new Error(errors[0].message);
  return data;
}

const ask = query => send(JSON.stringify({ query }), { "content-type": "application/json" });

async function visit() {
  const value = crypto.randomUUID();
  await ask(`mutation { createTag(input: { value: "${value}" }) { id } }`);
  return value;
}

async function upload() {
  const query = "mutation ($file: Upload!) { createAssets(input: [{ file: $file }]) { ... on Asset { source } } }";
  const form = new FormData();
  form.set("operations", JSON.stringify({ query, variables: { file: null } }));
  form.set("map", '{ "0": ["variables.file"] }');
  form.set("0", new Blob([picture], { type: "image/svg+xml" }), `${crypto.randomUUID()}.svg`);
  const [{ source }] = (await send(form, { "apollo-require-preflight": "true" })).createAssets;
  if (await (await request(source)).text() !== picture) throw new Error(`${source} has other content`);
  return source;
}

async function job() {
  const { id } = (await ask("mutation { reindex { id } }")).reindex;
  for (let look = 0; look < 10; look++) {
    await sleep(500);
    if ((await ask(`{ job(jobId: "${id}") { state } }`)).job?.state === "COMPLETED") return id;
  }
  throw new Error(`the job ${id} has not ended`);
}

// An attempt that hangs must not delay the next one.
function repeat(use, milliseconds) {
  setInterval(() => use().then(
    id => fs.appendFileSync(`/root/${use.name}`, `${Date.now() / 1000} ${id}\n`),
    error => console.error(Date.now() / 1000, use.name, error.message)), milliseconds);
}

// The writers on the members report here, because their own disks and private links may fail.
require("node:dgram").createSocket("udp4", line => fs.appendFileSync("/root/number", line)).bind(9000);

ask('mutation { login(username: "admin", password: "as-on-the-old-site") { __typename } }').then(() => {
  repeat(visit, 500);
  repeat(upload, 2000);
  repeat(job, 2000);
});
