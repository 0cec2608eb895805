// The dialog of one machine, with its drain.
import { paced, path, send } from './api.js';
import { cluster, findMachine, machineName, withNames } from './cluster.js';
import { $, offer, write, writeList } from './dom.js';
import { describeEffect, describeProgress, findHalt, listPlan, readPlan, readStatus } from './drain.js';
import { listOutages } from './failover.js';
import { count, stateCell, time } from './format.js';
import { ask } from './question.js';
import { setFilter } from './table.js';

const dialog = $('machine');

// The machine's ID, its outages, and the last plan and status of its drain. Null while the dialog is closed.
let opened = null;

function drawDrain(view, machine) {
  const { plan } = view;
  const isDrained = Boolean(machine && plan?.drained.includes(view.id));
  const isHalted = isDrained && Boolean(findHalt(plan, view.id));
  const canBegin = Boolean(plan) && !isDrained && ['up', 'stalled'].includes(machine?.state);
  const canContinue = isHalted && machine.state === 'drained';
  offer($('drain'), cluster.canWrite && (canBegin || canContinue));
  offer($('undrain'), cluster.canWrite && isDrained);
  write($('drain'), isHalted ? 'Drain again' : 'Drain');
  write($('drain-progress'), ...(isDrained ? describeProgress(view.status, plan) : ['']));
  writeList($('drain-plan'), isDrained ? listPlan(plan) : []);
}

function draw(view) {
  const machine = findMachine(view.id);
  drawDrain(view, machine);
  $('outages-title').hidden = view.outages.length === 0;
  writeList($('outages'), view.outages);
  if (!machine) return write($('machine-state'), 'has left the cluster', 'state');
  const lastSeen = machine.lastSeen ? `, last seen ${time(machine.lastSeen)}` : '';
  const running = `${machine.running} of ${count(machine.wanted, 'unit')} running`;
  write($('machine-state'), `${machine.state}: ${running}${lastSeen}`, stateCell(machine.state).style);
  write($('machine-address'), machine.ip || 'unknown');
  write($('machine-metadata'), machine.metadata.replaceAll(',', ', ') || 'none');
}

async function updatePlan(view) {
  try {
    const plan = await readPlan(view.id);
    const status = plan.drained.includes(view.id) ? await readStatus(view.id) : null;
    const outages = ['up', 'drained', 'stalled'].includes(findMachine(view.id)?.state) ? await listOutages(view.id) : [];
    Object.assign(view, { plan, status, outages });
    if (view === opened) draw(view);
  } catch (failure) {
    if (view === opened) write($('drain-progress'), `The drain cannot be read: ${failure.message}`, 'bad');
  }
}

const refresh = paced(() => opened && updatePlan(opened));

export function drawOpenMachine() {
  if (!opened) return;
  draw(opened);
  refresh();
}

export function openMachine(id) {
  opened = { id, plan: null, status: null, outages: [] };
  write($('machine-title'), machineName(id));
  write($('machine-id'), id);
  write($('machine-refusal'), '');
  draw(opened);
  updatePlan(opened);
  dialog.showModal();
}

async function drain(view) {
  const plan = await readPlan(view.id);
  const question = {
    title: `Drain ${machineName(view.id)}?`,
    text: `${describeEffect(plan)} The machine takes no units until you undrain it. Global units keep running.`,
    lines: [...listPlan(plan), ...[...plan.notes ?? [], ...plan.warnings ?? []].map(withNames)],
    verb: 'Drain',
  };
  if (view === opened && await ask(question)) await send('POST', 'x-operations', { kind: 'Drain', machines: [view.id] });
}

async function act(verb, action) {
  const view = opened;
  write($('machine-refusal'), '');
  try {
    await action(view);
  } catch (failure) {
    if (view === opened) write($('machine-refusal'), `Cannot ${verb} ${machineName(view.id)}: ${withNames(failure.message)}`);
  }
}

$('drain').onclick = () => act('drain', drain);
$('undrain').onclick = () => act('undrain', view => send('DELETE', path`x-drained/${view.id}`));
$('machine-units').onclick = () => {
  setFilter(opened.id);
  dialog.close();
  $('units').focus();
};
$('machine-close').onclick = () => dialog.close();
dialog.onclose = () => {
  // The event comes late, so the dialog may show the next machine already.
  if (!dialog.open) opened = null;
};
