// Reads the plan and the status of a drain, and puts them into words.
import { path, read } from './api.js';
import { machineName, withNames } from './cluster.js';
import { count, firstLines } from './format.js';

const allMoves = 2 ** 31 - 1;
const failures = {
  'machine-lost': 'The machine is drained, but it does not answer, so units may still run there.',
  'units-stay': 'Not all units can move. They move as soon as they can.',
};

export const readPlan = id => read(path`x-moves?machineID=${id}&max=${allMoves}`);
export const readStatus = id => read(path`x-operations/drain-${id}`);
export const findHalt = (report, id) => report.halted.find(halt => halt.machine === id);
export const describeMove = move => `${move.units.join(', ')} to ${machineName(move.to)}`;

const countMoving = report => report.planned.flatMap(move => move.units).length;

export function listPlan(report) {
  const describeStay = ({ unit, reason, isMeant }) => `${unit} stays${isMeant ? '' : ' until it can move'}: ${withNames(reason)}`;
  return [...firstLines(report.planned.map(move => `Move ${describeMove(move)}`)), ...firstLines(report.stays.map(describeStay))];
}

export function describeEffect(report) {
  const moving = countMoving(report);
  return moving ? `${count(moving, 'unit')} will stop here and start elsewhere, one move at a time.` : 'No unit can move now.';
}

// Returns the text and its tone.
export function describeProgress({ phase, reason, current, waiting }, report) {
  if (phase === 'Done') return ['The drain is complete.', 'good'];
  if (failures[reason?.code]) return [failures[reason.code], 'bad'];
  if (reason) return [`The drain is halted: ${withNames(reason.text)}. Remove the cause, then drain again.`, 'bad'];

  const step = current ? `Moving ${describeMove({ units: current.units, to: current.machine })}.` : 'Draining.';
  const left = report.planned.length ? ` ${count(countMoving(report), 'unit')} still to move.` : '';
  return [`${step}${left} Waiting: ${withNames(waiting)}.`, 'busy'];
}
