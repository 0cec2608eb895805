// The buttons Start, Stop and Restart in the dialog of a unit.
import { path, read, send } from './api.js';
import { cluster, copiesOf, machineName, withNames } from './cluster.js';
import { $, offer, write } from './dom.js';
import { count, firstLines, firstNames } from './format.js';
import { ask } from './question.js';
import { followRestart } from './restart.js';

// The last action that the user has confirmed. A later one ends it, and so does the closing of the dialog.
let action = new AbortController();

// Ends when the dialog closes, so that no late question or refusal appears in the dialog of another unit.
let dialog = new AbortController();

// A unit that has moved can still have a row on its old machine, and a job that has succeeded is not wanted any more.
function machinesOf(unit) {
  return unit.machineID ? [unit.machineID] : copiesOf(unit.name).filter(copy => copy.wanted && copy.machine).map(copy => copy.machine);
}

function isTriggered(name) {
  return cluster.units.some(other => other.name !== name && other.name.replace(/\.(timer|socket|path)$/, '.service') === name);
}

function where(machines) {
  if (machines.length === 0) return '';
  return ` on ${machines.length === 1 ? machineName(machines[0]) : count(machines.length, 'machine')}`;
}

// The machines and the dependents come from a fresh answer, because the page may be paused.
async function readEffect(name) {
  const [unit, { dependents }] = await Promise.all([read(path`units/${name}`), read(path`x-units/${name}/why`)]);
  const machines = machinesOf(unit);
  const places = machines.length > 0 ? ` on ${firstNames(machines.map(machineName))}` : '';
  const lines = [`${name}${places}`, ...firstLines(dependents.map(dependent => `${dependent}, which needs it`))];
  return { machines, lines };
}

function begin() {
  action.abort();
  action = new AbortController();
  write($('progress'), '');
  return action.signal;
}

async function start(name) {
  begin();
  await send('POST', path`x-units/${name}/start`);
}

async function stop(name, isOpen) {
  const { machines, lines } = await readEffect(name);
  const text = 'The following will stop at once, even if no other instance is healthy:';
  if (!isOpen() || !await ask({ title: `Stop ${name}${where(machines)}?`, text, lines, verb: 'Stop' })) return;
  begin();
  await send('POST', path`x-units/${name}/stop`);
}

function describeRestart(machines, isJob) {
  if (isJob) return 'This job will run again, whatever its last result was:';
  if (machines.length === 1) return 'The following will stop and start again, unless another instance of the service is down:';
  return 'The following will stop and start again, on one machine after the other:';
}

function describeStep({ steps, current }, machines) {
  const stages = { stop: 'stopping', start: 'starting, and waiting until it is healthy' };
  const number = steps.filter(step => step.action === 'start').length + 1;
  const place = machines.length > 1 && current ? `${where([current.machine])} (${number} of ${machines.length})` : '';
  return `Restart${place}: ${stages[current?.action] ?? 'waiting for the engine'}`;
}

async function restart(name, isOpen) {
  const [{ machines, lines }, [run]] = await Promise.all([readEffect(name), read(path`x-runs?unitName=${name}`)]);
  if (machines.length === 0) throw new Error('it has no machine');
  const text = describeRestart(machines, run && !run.activates);
  if (!isOpen() || !await ask({ title: `Restart ${name}${where(machines)}?`, text, lines, verb: 'Restart' })) return;
  const signal = begin();
  const tell = (message, tone) => {
    if (!signal.aborted) write($('progress'), message, tone);
  };
  try {
    await followRestart(name, status => tell(describeStep(status, machines), 'busy'), signal);
  } catch (failure) {
    if (signal.aborted) return;
    tell('');
    throw failure;
  }

  tell(`Restarted${where(machines)}.`, 'good');
}

async function act(verb, run, name) {
  const { signal } = dialog;
  write($('refusal'), '');
  try {
    await run(name, () => !signal.aborted);
  } catch (failure) {
    if (!signal.aborted) write($('refusal'), `Cannot ${verb} ${name}: ${withNames(failure.message)}`);
  }
}

// The unit is the answer of /units/NAME, or null if there is none.
export function drawActions(unit) {
  const isLaunched = unit?.desiredState === 'launched';
  const isOffered = cluster.canWrite && Boolean(unit);
  offer($('restart'), isOffered && isLaunched && machinesOf(unit).length > 0);
  offer($('switch'), isOffered && (isLaunched || !isTriggered(unit.name)));
  write($('switch'), isLaunched ? 'Stop' : 'Start', isLaunched ? 'danger' : '');
  $('restart').onclick = () => act('restart', restart, unit.name);
  $('switch').onclick = () => isLaunched ? act('stop', stop, unit.name) : act('start', start, unit.name);
}

export function endActions() {
  begin();
  dialog.abort();
  dialog = new AbortController();
  write($('refusal'), '');
}
