// Asks the engine for the restart of a unit on one machine, and follows it to its end, like "fleetctl restart".
import { path, read, send, sleep } from './api.js';

const limits = { maxUnavailable: 1, timeout: '00:05:00' };
const pollPause = 500;
const longestSilence = 60_000;
const stages = { Proposed: 'waiting for the engine', Stopping: 'stopping', Starting: 'starting, and waiting until it is healthy' };

// crypto.randomUUID exists only with https and on localhost.
const randomId = () => crypto.getRandomValues(new Uint32Array(4)).join('-');

async function readRestart(name, machine, id) {
  const restart = await read(path`x-restarts/${name}?machineID=${machine}`);
  if (restart.id !== id) throw new Error('somebody else has restarted it since');
  return restart;
}

// One failed read tells nothing about the restart: the network may have changed, or fleetd may not have seen its own write yet.
async function awaitNews(name, machine, id, signal) {
  for (const end = performance.now() + longestSilence; ;) {
    await sleep(pollPause);
    try {
      return await readRestart(name, machine, id);
    } catch (failure) {
      const givesUp = signal.aborted || performance.now() > end;
      if (givesUp) throw new Error(`the result is unknown, because ${failure.message}`, { cause: failure });
    }
  }
}

// Returns when the unit is healthy again, or when the signal ends. The engine completes a restart without the page.
// A refused restart is not proposed again, because the unit would then stop at a moment that nobody has chosen.
export async function restartOn(name, machine, tell, signal) {
  const id = randomId();
  let restart = await send('POST', path`x-restarts/${name}`, { id, machine, limits });
  while (restart.stage !== 'Done' && !signal.aborted) {
    if (restart.stage === 'Refused') throw new Error(`it may not stop now, because ${restart.reason}`);
    if (restart.stage === 'Halted') throw new Error(`the engine has tried it, and ${restart.reason}`);
    tell(stages[restart.stage]);
    restart = await awaitNews(name, machine, id, signal);
  }
}
