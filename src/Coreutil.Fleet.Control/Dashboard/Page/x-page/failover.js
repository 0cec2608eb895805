// Reads what the loss of a machine would take down, and puts it into the words of 'fleetctl status --failover'.
import { path, read } from './api.js';
import { withNames } from './cluster.js';
import { time } from './format.js';

function describe({ subject, duration, cause, advice, needsBackup, lastBackup, service }) {
  const backup = needsBackup && !service ? ` Last backup: ${time(lastBackup) || 'none'}.` : '';
  return `${subject}, ${duration}: ${withNames(cause)}.${backup}${advice ? ` Advice: ${advice}.` : ''}`;
}

export async function listOutages(id) {
  try {
    const [{ outages, warning }] = await read(path`x-failover?machineID=${id}`);
    const lines = outages.length > 0 ? outages.map(describe) : ['Nothing goes down.'];
    return warning ? [...lines, `Warning: ${warning}.`] : lines;
  } catch (failure) {
    return [`The forecast cannot be read: ${withNames(failure.message)}`];
  }
}
