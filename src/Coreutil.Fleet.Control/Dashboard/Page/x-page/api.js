// Requests to fleetd. Their paths are relative, because fleetctl serves the page below a secret one.
// A refusal becomes an Error with fleetd's message.
const longestAnswer = 20_000;
const refreshPause = 1_000;
const readAttempts = 5;
const repeatPause = 200;

export const sleep = milliseconds => new Promise(done => setTimeout(done, milliseconds));

// A tag for template strings, which escapes the names in a path.
export const path = (parts, ...values) => String.raw(parts, ...values.map(encodeURIComponent));

async function request(resource, options) {
  const reply = await fetch(`fleet/v1/${resource}`, { cache: 'no-store', ...options });
  if (reply.ok) return reply;
  const body = await reply.json().catch(() => null);
  throw new Error(body?.error?.message || `HTTP status ${reply.status}`);
}

export async function send(method, resource, body) {
  const content = body && { headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) };
  try {
    const reply = await request(resource, { method, signal: AbortSignal.timeout(longestAnswer), ...content });
    return reply.status === 204 ? null : await reply.json();
  } catch (failure) {
    const isSilent = failure.name === 'TimeoutError' || failure instanceof TypeError;
    if (!isSilent) throw failure;
    const doubt = method === 'GET' ? '' : ', but it may have got the request';
    throw new Error(`fleetd does not answer${doubt}`, { cause: failure });
  }
}

// A browser fails its open requests whenever a network comes or goes. A read changes nothing, so it is repeated.
export async function read(resource) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await send('GET', resource);
    } catch (failure) {
      if (!(failure.cause instanceof TypeError) || attempt === readAttempts) throw failure;
      await sleep(repeatPause);
    }
  }
}

export async function* readText(resource, signal) {
  const reader = (await request(resource, { signal })).body.pipeThrough(new TextDecoderStream()).getReader();
  for (let piece = await reader.read(); !piece.done; piece = await reader.read()) yield piece.value;
}

// Returns a function that asks for a run of the task. Runs never overlap, and have a pause between them, because fleetd looks at the
// whole cluster for each answer. A call during a run or a pause causes one further run, so the last change is never missed.
export function paced(task) {
  let isWanted = false;
  let isRunning = false;
  return async () => {
    isWanted = true;
    if (isRunning) return;
    isRunning = true;
    try {
      while (isWanted) {
        isWanted = false;
        await task();
        await sleep(refreshPause);
      }
    } finally {
      isRunning = false;
    }
  };
}
