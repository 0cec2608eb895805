// The table of units.
import { cluster, machineName, machineWords, unitKey, withNames } from './cluster.js';
import { number, stateCell } from './format.js';
import { Table } from './table.js';
import { openUnit } from './unit-dialog.js';
import { groupUnits } from './unit-groups.js';
import { unitUsage, usageCells } from './usage.js';

// These words of the unit manager and the container engine say no more than the column State.
const plainState = /^(active \(running\)|inactive \(dead\)|failed \(failed\)|activating \((start|auto-restart)\))(, |$)/;
const plainContainer = /^container \S+ running( \(healthy\))?(, |$)/;

function detailOf({ detail, warning }) {
  return withNames([detail.replace(plainState, '').replace(plainContainer, ''), warning].filter(Boolean).join('; '));
}

const table = new Table('units', {
  pageSize: 30,
  key: unitKey,
  group: unit => unit.group,
  words: unit => [unit.name, unit.app, unit.state, unit.data, unit.image, ...machineWords(unit.machine)],
  cells: unit => [
    { text: unit.name, onclick: () => openUnit(unit.name, unit.machine) },
    stateCell(unit.state),
    { text: machineName(unit.machine) },
    { text: number(unit.restarts), style: unit.restarts ? 'busy' : 'minor' },
    ...usageCells(unitUsage(unit)),
    { text: unit.data, style: 'fact' },
    { text: unit.image, style: 'fact' },
    { text: detailOf(unit), style: unit.warning ? 'detail bad' : 'detail' },
  ],
});

export const drawUnits = () => table.show(groupUnits(cluster.units));
export const shownUnits = () => table.shown;
