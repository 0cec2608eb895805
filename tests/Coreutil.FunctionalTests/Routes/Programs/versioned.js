const fs = require("node:fs");
const http = require("node:http");
const { text } = require("node:stream/consumers");
const { setTimeout: sleep } = require("node:timers/promises");

const files = ["js", "css"].map((type) => `/${process.env.VERSION}.${type}`);

// By fault: for how many seconds of each period the check fails.
const flaps = { sick: [1, 1], flaps: [17, 22], swings: [45, 70] };

async function download(response) {
  response.setHeader("Content-Length", 8);
  for (let second = 0; second < 8; second++) {
    response.write("x");
    await sleep(1000);
  }
  response.end();
}

async function answer(request, response) {
  const fault = fs.existsSync(process.env.FAULT) ? fs.readFileSync(process.env.FAULT, "utf8").trim() : "";
  if (request.url === "/up") {
    const [down, period] = flaps[fault] ?? [0, 1];
    response.writeHead((Date.now() / 1000) % period < down ? 500 : 200).end();
  } else if (fault === "hangs" || request.url === "/poll") {
    request.resume();
  } else if (fault === "breaks") {
    response.write("half", () => response.destroy());
  } else if (fault === "errors" || (fault === "pages" && request.url === "/") || request.method === "PATCH") {
    response.writeHead(500).end();
  } else if (request.url === "/download") {
    await download(response);
  } else {
    const bodies = { "/": files.join(" "), "/form": await text(request), "/admin": "secret", "/client": request.headers["x-real-ip"] };
    const body = files.includes(request.url) ? "file" : bodies[request.url];
    response.writeHead(body === undefined ? 404 : 200, { "Cache-Control": "public, max-age=600" }).end(body);
  }
}

http.createServer(answer).listen(process.env.PORT);
