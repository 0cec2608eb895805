// The table of timers, like "fleetctl list-timers".
import { paced, read } from './api.js';
import { cluster, machineName, machineWords, withNames } from './cluster.js';
import { compare, count, stateCell, time, toneOf } from './format.js';
import { Table } from './table.js';
import { openUnit } from './unit-dialog.js';

const resultOf = ({ last }) => last?.isSkipped ? 'skipped' : last?.result.toLowerCase() ?? 'none';
const hasTrouble = timer => toneOf(resultOf(timer)) === 'bad' || Boolean(timer.obstacle);

function detailOf({ last, obstacle, skipped }) {
  const parts = [obstacle, last?.exitCode && `exit code ${last.exitCode}`, last?.note, skipped && `${count(skipped, 'run')} skipped`];
  return withNames(parts.filter(Boolean).join(', '));
}

const table = new Table('timers', {
  isOptional: true,
  key: timer => timer.unit,
  words: timer => [timer.unit, timer.activates, resultOf(timer), ...machineWords(timer.machine ?? '')],
  cells: timer => [
    { text: timer.unit, onclick: () => openUnit(timer.unit, timer.machine) },
    stateCell(resultOf(timer)),
    { text: time(timer.last?.started) },
    { text: time(timer.next) },
    { text: machineName(timer.machine ?? '') },
    { text: timer.activates, onclick: () => openUnit(timer.activates, timer.machine) },
    { text: detailOf(timer), style: 'detail' },
  ],
});

export const updateTimers = paced(async () => {
  try {
    const hasTimers = cluster.units.some(unit => unit.name.endsWith('.timer'));
    const timers = hasTimers ? (await read('x-runs')).filter(report => report.activates) : [];
    table.show(timers.sort((a, b) => hasTrouble(b) - hasTrouble(a) || compare(a.unit, b.unit)));
  } catch (failure) {
    table.showFailure(failure);
  }
});
