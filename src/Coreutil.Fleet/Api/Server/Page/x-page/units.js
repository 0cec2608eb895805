// The table of units.
import { cluster, machineName, machineWords, unitKey, withNames } from './cluster.js';
import { number, stateCell } from './format.js';
import { Table } from './table.js';
import { openUnit } from './unit-dialog.js';

const table = new Table('units', {
  key: unitKey,
  words: unit => [unit.name, unit.state, ...machineWords(unit.machine)],
  cells: unit => [
    { text: unit.name, onclick: () => openUnit(unit.name, unit.machine) },
    stateCell(unit.state),
    { text: machineName(unit.machine) },
    { text: number(unit.restarts), style: unit.restarts ? 'busy' : 'minor' },
    { text: withNames(unit.detail), style: 'detail' },
  ],
});

export const drawUnits = () => table.show(cluster.units);
