// The log in the dialog of a unit.
import { path, readText } from './api.js';
import { connectionSignal } from './connection.js';
import { $ } from './dom.js';

const longestLog = 200_000;

// The stream of the log and its machine. Null if the page follows no log.
let following = null;

function append(log, text) {
  const box = $('log');
  const isAtEnd = box.scrollHeight - box.scrollTop - box.clientHeight < 8;
  log.appendData(text);
  log.deleteData(0, Math.max(0, log.length - longestLog));
  if (isAtEnd) box.scrollTop = box.scrollHeight;
}

export function endLog() {
  following?.stream.abort();
  following = null;
}

// Does nothing while the page follows the log on this machine already.
export async function followLog(name, machine) {
  if (following?.machine === machine) return;
  endLog();
  const own = { machine, stream: new AbortController() };
  following = own;
  const log = new Text(machine ? '' : 'The unit has no machine, and so no log.');
  $('log').replaceChildren(log);
  if (!machine) return;
  try {
    const journal = path`x-units/${name}/journal?lines=200&follow=true&machineID=${machine}`;
    for await (const text of readText(journal, AbortSignal.any([own.stream.signal, connectionSignal()]))) append(log, text);
    append(log, 'fleetd ended the log.');
  } catch (failure) {
    append(log, failure.name === 'AbortError' ? 'The page is paused.' : `The log cannot be read: ${failure.message}`);
  }

  if (following === own) following = null;
}
