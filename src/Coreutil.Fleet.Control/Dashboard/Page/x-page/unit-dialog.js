// The dialog of one unit: its state, the reasons of "fleetctl why", its log and its file.
import { paced, path, read } from './api.js';
import { copiesOf, machineName, withNames } from './cluster.js';
import { $, write, writeList } from './dom.js';
import { count, firstLines, firstNames, stateCell } from './format.js';
import { drawSnapshots, readSnapshots } from './snapshots.js';
import { drawActions, endActions } from './unit-actions.js';
import { endLog, followLog } from './unit-log.js';
import { unitUsage } from './usage.js';

const dialog = $('unit');

// The name of the unit, and the machine whose copy the dialog shows. Null while the dialog is closed.
let opened = null;

function listObstacles(machines) {
  const groups = Map.groupBy(machines, machine => machine.obstacle?.replace(`"${machine.id}" `, '') ?? 'fits');
  return [...groups].map(([reason, group]) => `${firstNames(group.map(machine => machineName(machine.id)))}: ${withNames(reason)}`);
}

// The text is that of "fleetctl cat".
function formatFile(options) {
  const formatSection = ([section, lines]) => [`[${section}]`, ...lines.map(({ name, value }) => `${name}=${value ?? ''}`)].join('\n');
  return [...Map.groupBy(options, option => option.section)].map(formatSection).join('\n\n');
}

async function updateFile(view) {
  const { unit, failure } = await read(path`units/${view.name}`).then(unit => ({ unit }), failure => ({ failure }));
  if (view !== opened) return;
  write($('file'), unit ? formatFile(unit.options ?? []) : `The file cannot be read: ${failure.message}`);
  drawActions(unit);
  const snapshots = await readSnapshots(unit);
  if (view === opened) drawSnapshots(snapshots);
}

async function updateReasons(view) {
  const report = await read(path`x-units/${view.name}/why`).catch(failure => ({ summary: failure.message, machines: [] }));
  if (view !== opened) return;
  write($('why'), withNames(report.summary));
  writeList($('obstacles'), firstLines(listObstacles(report.machines)));
}

const update = view => Promise.all([updateFile(view), updateReasons(view)]);
const refresh = paced(() => opened && update(opened));

function listFacts(unit) {
  const { cpu, memory, gap } = unitUsage(unit);
  const usage = gap || (cpu && `CPU ${cpu}, memory ${memory}`);
  return [unit.app && `application ${unit.app}`, count(unit.restarts, 'restart'), usage].filter(Boolean);
}

// The dialog follows a unit that moves to another machine.
function drawState(view) {
  const copies = copiesOf(view.name);
  const unit = copies.find(copy => copy.machine === view.machine) ?? copies[0];
  write($('facts'), unit ? listFacts(unit).join(', ') : '');
  if (!unit) return write($('state'), 'not in the cluster', 'state');
  const text = unit.machine ? `${unit.state} on ${machineName(unit.machine)}: ${withNames(unit.detail)}` : unit.state;
  write($('state'), text, stateCell(unit.state).style);
  view.machine = unit.machine;
  followLog(view.name, view.machine);
}

export const machineOfOpenUnit = () => opened?.machine;
export const drawOpenUsage = () => opened && drawState(opened);

export function drawOpenUnit() {
  if (!opened) return;
  drawState(opened);
  refresh();
}

function forget() {
  opened = null;
  endLog();
  endActions();
  drawActions(null);
  drawSnapshots([]);
  for (const id of ['why', 'obstacles', 'log', 'file']) write($(id), '');
}

export function openUnit(name, machine) {
  forget();
  opened = { name, machine };
  write($('unit-title'), name);
  drawState(opened);
  update(opened);
  dialog.showModal();
}

$('close').onclick = () => dialog.close();
dialog.onclose = () => {
  // The event comes late, so the dialog may show the next unit already.
  if (!dialog.open) forget();
};
