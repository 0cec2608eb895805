// The table of machines.
import { paced, read } from './api.js';
import { cluster, machineName, machineWords, withNames } from './cluster.js';
import { describeMove, findHalt } from './drain.js';
import { stateCell, time } from './format.js';
import { openMachine } from './machine-dialog.js';
import { Table } from './table.js';
import { diskCell, machineUsage, usageCells } from './usage.js';

// The present move and the halted drains, while a machine is drained.
let moves = null;
let movesFailure = '';

function detailCell(machine) {
  const halt = moves && findHalt(moves, machine.id);
  if (halt) return { text: `the drain is halted: ${withNames(halt.reason)}`, style: 'detail bad' };
  if (moves?.current?.from === machine.id) return { text: `moving ${describeMove(moves.current)}`, style: 'detail busy' };
  if (machine.lastSeen) return { text: `last seen ${time(machine.lastSeen)}`, style: 'detail' };
  return { text: [machine.metadata.replaceAll(',', ', '), machineUsage(machine.id).gap].filter(Boolean).join('; '), style: 'detail' };
}

const table = new Table('machines', {
  key: machine => machine.id,
  words: machine => [machine.state, ...machineWords(machine.id)],
  cells: machine => [
    { text: machine.name ? machineName(machine.id) : machine.id.slice(0, 8), onclick: () => openMachine(machine.id) },
    { text: machine.ip },
    stateCell(machine.state),
    { text: `${machine.running} of ${machine.wanted}`, style: machine.running < machine.wanted ? 'busy' : '' },
    ...usageCells(machineUsage(machine.id)),
    diskCell(machine.id),
    detailCell(machine),
  ],
});

export const drawMachines = () => table.show(cluster.machines, movesFailure);
export const shownMachines = () => table.shown;

const refreshMoves = paced(async () => {
  try {
    moves = cluster.machines.some(machine => machine.state === 'drained') ? await read('x-moves') : null;
    movesFailure = '';
  } catch (failure) {
    moves = null;
    movesFailure = `The drains cannot be read: ${failure.message}`;
  }

  drawMachines();
});

export function updateMachines() {
  drawMachines();
  refreshMoves();
}
