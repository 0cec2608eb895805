// The table of deployments, newest first.
import { paced, read } from './api.js';
import { withNames } from './cluster.js';
import { firstNames, number, stateCell, time } from './format.js';
import { Table } from './table.js';

// The number and phase of the last deployment: as the stream has announced them, and as they were when the page read the list.
let announced = '';
let listed = '';
let deployments = [];

const phaseOf = deployment => deployment.progress.phase.toLowerCase();
const isUnderWay = deployment => ['running', 'restoring'].includes(phaseOf(deployment));
const serviceOf = unit => unit.replace(/@.*(\.[^.]+)$/, '@$1');

function describeBatch({ plan, progress }) {
  const batch = progress.phase === 'Running' ? plan.steps.slice(progress.checked, progress.applied) : [];
  return batch.length > 0 ? `observing ${firstNames(batch.map(step => step.unit))}` : '';
}

function detailOf(deployment) {
  const { plan, progress, waiting } = deployment;
  const parts = [
    progress.failure,
    waiting ?? describeBatch(deployment),
    plan.undoes && `undoes ${plan.undoes}`,
    plan.secret && `secret ${plan.secret.to.name}`,
  ];
  return withNames(parts.filter(Boolean).join('; '));
}

// A step counts when it is healthy. After a failure, the steps count that still have the new file.
function progressCell({ plan, progress }) {
  const value = progress.failure ? progress.applied : progress.checked;
  const max = plan.steps.length;
  return { text: `${number(value)} of ${number(max)}`, progress: { value, max } };
}

const table = new Table('deployments', {
  isOptional: true,
  pageSize: 3,
  key: deployment => deployment.number,
  words: deployment => [phaseOf(deployment), deployment.plan.by, deployment.plan.app, ...deployment.plan.steps.map(step => step.unit)],
  cells: deployment => [
    { text: `${deployment.number}` },
    { text: firstNames(deployment.services), style: 'names' },
    phaseOf(deployment) === 'running' ? { text: 'running', style: 'state busy' } : stateCell(phaseOf(deployment)),
    progressCell(deployment),
    { text: time(deployment.plan.time) },
    { text: deployment.plan.by ?? '' },
    { text: detailOf(deployment), style: 'detail' },
  ],
});

async function readList() {
  const latest = announced;
  const found = await read('x-deployments');
  const servicesOf = deployment => [...new Set(deployment.plan.steps.map(step => serviceOf(step.unit)))];
  deployments = found.reverse().map(deployment => ({ ...deployment, services: servicesOf(deployment) }));
  listed = latest;
}

// The list can have megabytes, so the page reads it only when a deployment begins, ends or changes its plan.
async function readChanges() {
  if (listed !== announced) await readList();
  for (const deployment of deployments.filter(isUnderWay)) {
    const { progress, waiting, revision } = await read(`x-deployments/${deployment.number}`);
    if (revision !== deployment.plan.revision) return readList();
    Object.assign(deployment, { progress, waiting });
  }
}

const refresh = paced(() => readChanges().then(() => table.show(deployments), failure => table.showFailure(failure)));

export function updateDeployments(latest) {
  announced = latest;
  refresh();
}
