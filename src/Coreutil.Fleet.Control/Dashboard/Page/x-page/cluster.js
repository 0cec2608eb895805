// The page's copy of the overview, and the names by which it shows machines.
import { compare, toneOf } from './format.js';

const machinesById = new Map();
const unitsByKey = new Map();
let namesakes = new Map();

// Both lists have trouble first.
export const cluster = { canWrite: false, machines: [], units: [] };

export const unitKey = unit => `${unit.name}/${unit.machine}`;
export const findMachine = id => machinesById.get(id);
export const copiesOf = name => cluster.units.filter(unit => unit.name === name);

// The ID tells machines with the same host name apart. fleet 1.0 publishes no name.
export function machineName(id) {
  const { name, ip } = machinesById.get(id) ?? {};
  const shortId = id.slice(0, 8);
  if (!name) return ip ? `${shortId}/${ip}` : shortId;
  return namesakes.get(name).length > 1 ? `${name}/${shortId}` : name;
}

export function machineWords(id) {
  const machine = machinesById.get(id);
  return [id, machineName(id), machine?.ip, machine?.metadata];
}

// fleetd's reasons name machines by their IDs.
export function withNames(text) {
  return text.replace(/Machine\(([^()\s]+)\)|\b[0-9a-f]{32}\b/g, (whole, id) => machineName(id ?? whole));
}

function urgency(row) {
  const tone = toneOf(row.state);
  if (tone === 'bad') return 0;
  if (tone === 'busy') return 1;
  return row.restarts || row.running < row.wanted ? 2 : 3;
}

export function applyChange(change, isComplete) {
  if (isComplete) {
    machinesById.clear();
    unitsByKey.clear();
  }

  for (const machine of change.oldMachines) machinesById.delete(machine.id);
  for (const machine of change.newMachines) machinesById.set(machine.id, machine);
  for (const unit of change.oldUnits) unitsByKey.delete(unitKey(unit));
  for (const unit of change.newUnits) unitsByKey.set(unitKey(unit), unit);
  namesakes = Map.groupBy(machinesById.values(), machine => machine.name);

  const machines = [...machinesById.values()].sort((a, b) => compare(a.name, b.name) || compare(a.ip, b.ip) || compare(a.id, b.id));
  const positions = new Map(machines.map((machine, position) => [machine.id, position]));
  const positionOf = unit => positions.get(unit.machine) ?? -1;
  cluster.canWrite = change.canWrite;
  cluster.machines = machines.sort((a, b) => urgency(a) - urgency(b));
  cluster.units = [...unitsByKey.values()]
    .sort((a, b) => urgency(a) - urgency(b) || compare(a.name, b.name) || positionOf(a) - positionOf(b));
}
