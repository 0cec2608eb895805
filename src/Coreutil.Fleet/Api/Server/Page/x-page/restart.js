// Asks the engine for the restart of a unit on one machine, and follows it to its end, like "fleetctl restart".
import { path, read, send, sleep } from './api.js';

const limits = { maxUnavailable: 1, timeout: '00:05:00' };
const pollPause = 500;
const stages = { Proposed: 'waiting for the engine', Stopping: 'stopping', Starting: 'starting, and waiting until it is healthy' };

// crypto.randomUUID exists only with https and on localhost.
const randomId = () => crypto.getRandomValues(new Uint32Array(4)).join('-');

async function readRestart(name, machine, id) {
  const restart = await read(path`x-restarts/${name}?machineID=${machine}`).catch(failure => {
    throw new Error(`the result is unknown, because ${failure.message}`, { cause: failure });
  });
  if (restart.id !== id) throw new Error('the result is unknown, because somebody else has restarted it since');
  return restart;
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
    await sleep(pollPause);
    restart = await readRestart(name, machine, id);
  }
}
