// The snapshots in the dialog of a unit, like "fleetctl data list UNIT".
import { path, read } from './api.js';
import { $, writeList } from './dom.js';
import { count, size, time } from './format.js';

// A small snapshot must not look like an empty one.
const amount = bytes => bytes < 2 ** 20 ? count(bytes, 'byte') : size(bytes);
const describe = snapshot => `${snapshot.id}, ${time(snapshot.time)}, ${amount(snapshot.bytes)} in ${count(snapshot.files, 'file')}`;

// Returns no line for a unit without Backup=.
export async function readSnapshots(unit) {
  if (!unit?.options?.some(option => option.section === 'X-Fleet' && option.name === 'Backup')) return [];
  try {
    const [{ error, lastBackup, proof = {}, warnings = [], snapshots = [] } = {}] = await read(path`x-data/backups?unitName=${unit.name}`);
    const notes = error ? [`The last backup has failed: ${error}`] : warnings;
    if (proof.error) notes.unshift(`The last check has failed: ${proof.error}`);
    if (lastBackup) notes.unshift(`Last backup: ${time(lastBackup)}. Last proof: ${proof.passed ? time(proof.passed) : 'none yet'}.`);
    return [...notes, ...snapshots.length ? snapshots.map(describe) : ['There is no snapshot yet.']];
  } catch (failure) {
    return [`The snapshots cannot be read: ${failure.message}`];
  }
}

export function drawSnapshots(lines) {
  $('snapshots-title').hidden = $('snapshots').hidden = lines.length === 0;
  writeList($('snapshots'), lines);
}
