// Asks the engine for the restart of a unit, and follows it to its end, like "fleetctl restart".
import { path, read, send, sleep } from './api.js';

const pollPause = 500;
const longestSilence = 60_000;

// One failed read tells nothing about the restart: the network may have changed, or fleetd may not have seen its own write yet.
async function awaitNews(id, signal) {
  for (const end = performance.now() + longestSilence; ;) {
    await sleep(pollPause);
    try {
      return await read(path`x-operations/${id}`);
    } catch (failure) {
      const givesUp = signal.aborted || performance.now() > end;
      if (givesUp) throw new Error(`the result is unknown, because ${failure.message}`, { cause: failure });
    }
  }
}

// Returns when the unit is healthy again, or when the signal ends. The engine completes a restart without the page.
// It does not wait for its turn, because the unit would then stop at a moment that nobody has chosen.
export async function followRestart(name, tell, signal) {
  let status = await send('POST', 'x-operations', { kind: 'Restart', units: [name], isImmediate: true });
  while (status.phase !== 'Done' && !signal.aborted) {
    if (status.reason) throw new Error(status.reason.text);
    tell(status);
    status = await awaitNews(status.id, signal);
  }
}
