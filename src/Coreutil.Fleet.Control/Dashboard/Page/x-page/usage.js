// The figures of "fleetctl top". Only the machines of the shown rows measure, and only while the page is live.
import { path, read, sleep } from './api.js';
import { isLive } from './connection.js';
import { percent, size } from './format.js';

const pause = 3_000;
const lookPause = 250;
const fullPercent = 90;
let machines = new Map();

const withoutFigures = error => error ? { cpu: '?', memory: '?', gap: `not measured: ${error}` } : { cpu: '', memory: '', gap: '' };

export function machineUsage(id) {
  const machine = machines.get(id);
  if (!machine || machine.error) return withoutFigures(machine?.error);
  return { cpu: percent(machine.cpu / machine.cores), memory: `${size(machine.memory)} of ${size(machine.memoryTotal)}`, gap: '' };
}

export function diskCell(id) {
  const disk = machines.get(id)?.disks?.[0];
  if (!disk) return { text: '' };
  const use = disk.inodePercent > disk.percent ? `${disk.inodePercent}% of the inodes` : `${disk.percent}% of ${size(disk.size)}`;
  const isFull = Math.max(disk.percent, disk.inodePercent) > fullPercent;
  return { text: disk.path === '/' ? use : `${use} at ${disk.path}`, style: isFull ? 'fact bad' : 'fact' };
}

export function unitUsage(row) {
  const machine = machines.get(row.machine);
  const unit = machine?.units.find(unit => unit.name === row.name);
  if (!unit || unit.error) return withoutFigures(unit?.error ?? machine?.error);
  return { cpu: percent(unit.cpu), memory: size(unit.memory), gap: '' };
}

export const usageCells = ({ cpu, memory }) => [cpu, memory].map(text => ({ text, style: 'figure' }));

// A failure replaces the figures, so that old ones never look like present ones.
async function measure(ids) {
  if (ids.length === 0) return [];
  const query = ids.map(id => path`machineID=${id}`).join('&');
  return read(`x-usage?${query}`).catch(failure => ids.map(id => ({ id, units: [], error: failure.message })));
}

export async function followUsage(listMachines, onChange) {
  for (;;) {
    while (!isLive()) await sleep(lookPause);
    const measured = await measure([...new Set(listMachines())]);
    if (!isLive()) continue;
    machines = new Map(measured.map(machine => [machine.id, machine]));
    onChange();
    await sleep(pause);
  }
}
