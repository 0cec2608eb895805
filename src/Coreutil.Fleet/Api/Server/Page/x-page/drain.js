// Reads the plan of a drain, and puts it into words. The conditions are those of "fleetctl drain".
import { path, read } from './api.js';
import { machineName, withNames } from './cluster.js';
import { count, firstLines } from './format.js';

const allMoves = 2 ** 31 - 1;

export const readPlan = id => read(path`x-moves?machineID=${id}&max=${allMoves}`);
export const findHalt = (report, id) => report.halted.find(halt => halt.machine === id);
export const describeMove = move => `${move.units.join(', ')} to ${machineName(move.to)}`;

const countMoving = report => report.planned.flatMap(move => move.units).length;

// A halted drain plans no moves, and gives the halt as the reason for each unit that would move otherwise.
export function listPlan(report, id) {
  const isHalted = Boolean(findHalt(report, id));
  const describeStay = ({ unit, reason, isMeant }) => {
    if (isMeant) return `${unit} stays: ${withNames(reason)}`;
    return isHalted ? `Move ${unit}` : `${unit} stays until it can move: ${withNames(reason)}`;
  };
  return [...firstLines(report.planned.map(move => `Move ${describeMove(move)}`)), ...firstLines(report.stays.map(describeStay))];
}

export function describeEffect(report, id) {
  const moving = findHalt(report, id) ? report.stays.filter(stay => !stay.isMeant).length : countMoving(report);
  return moving ? `${count(moving, 'unit')} will stop here and start elsewhere, one move at a time.` : 'No unit can move now.';
}

// Returns the text and its tone.
export function describeProgress(report, machine) {
  const { current, planned, stays, stopping, waiting } = report;
  const halt = findHalt(report, machine.id);
  if (halt) return [`The drain is halted: ${withNames(halt.reason)}. Remove the cause, then drain again.`, 'bad'];
  if (machine.state === 'lost') return ['The machine is drained, but it does not answer, so units may still run there.', 'bad'];

  const left = planned.length ? ` ${count(countMoving(report), 'unit')} still to move.` : '';
  const reason = waiting ? ` Waiting: ${withNames(waiting)}.` : '';
  if (current && [current.from, current.to].includes(machine.id)) return [`Moving ${describeMove(current)}.${left}${reason}`, 'busy'];
  if (planned.length) return [`Draining.${left}${reason}`, 'busy'];
  if (stopping) return [`${stopping} is still stopping.`, 'busy'];
  if (stays.some(stay => !stay.isMeant)) return ['Not all units can move. They move as soon as they can.', 'bad'];
  return ['The drain is complete.', 'good'];
}
