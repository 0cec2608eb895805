// A page and a server of Socket.IO. With a URL and a login, it is twenty clients instead, and prints how many have got their answer.
const http = require('node:http');
const { Server } = require('socket.io');
const { io } = require('socket.io-client');

const page = `<!doctype html><body><p id="state"></p><p>${'Some text. '.repeat(500)}</p>
  <script src="/socket.io/socket.io.js"></script>
  <script>io().io.engine.on('upgrade', transport => state.textContent = transport.name)</script>`;

function serve() {
  const server = http.createServer((request, response) => {
    response.setHeader('Content-Type', 'text/html');
    response.end(request.url === '/process' ? `${process.pid}\n` : page);
  });
  new Server(server).on('connection', socket => socket.on('ask', answer => answer()));
  server.listen(process.env.PORT, '127.0.0.1');
}

function connect(url, login) {
  const extraHeaders = { Authorization: `Basic ${Buffer.from(login).toString('base64')}` };
  const socket = io(url, { extraHeaders, forceNew: true, reconnection: false, timeout: 60000 });
  return new Promise(resolve => {
    socket.on('connect_error', () => resolve(0)).on('disconnect', () => resolve(0));
    socket.emit('ask', () => resolve(1));
  }).finally(() => socket.close());
}

async function visit(url, login) {
  let answered = 0;
  for (let client = 0; client < 20; client++) answered += await connect(url, login);
  process.stdout.write(`${answered}\n`, () => process.exit());
}

if (process.argv.length > 2) visit(...process.argv.slice(2));
else serve();
