// Connects the parts of the page. Each change of the cluster redraws all of them.
import { drawAlerts } from './x-page/alerts.js';
import { applyChange, findMachine } from './x-page/cluster.js';
import { followCluster } from './x-page/connection.js';
import { updateDeployments } from './x-page/deployments.js';
import { $ } from './x-page/dom.js';
import { drawEvents } from './x-page/events.js';
import { drawOpenMachine } from './x-page/machine-dialog.js';
import { drawMachines, shownMachines, updateMachines } from './x-page/machines.js';
import { drawRoutes, listIngresses, updateRoutes } from './x-page/routes.js';
import { drawSummary } from './x-page/summary.js';
import { setFilter } from './x-page/table.js';
import { updateTimers } from './x-page/timers.js';
import { followTraffic } from './x-page/traffic.js';
import { drawOpenUnit, drawOpenUsage, machineOfOpenUnit } from './x-page/unit-dialog.js';
import { drawUnits, shownUnits } from './x-page/units.js';
import { followUsage } from './x-page/usage.js';

$('filter').oninput = () => setFilter($('filter').value);

document.onkeydown = event => {
  if (event.key !== '/' || document.querySelector('dialog[open]') || event.target === $('filter')) return;
  event.preventDefault();
  $('filter').focus();
  $('filter').select();
};

followCluster((change, isComplete) => {
  applyChange(change, isComplete);
  drawAlerts(change.alerts ?? [], change.alertSecret);
  drawSummary(change.counts, change.etcd);
  drawUnits();
  updateDeployments(change.deployment);
  updateTimers();
  updateRoutes(change.routes ?? [], change.ingresses ?? []);
  updateMachines();
  drawEvents(change.events);
  drawOpenUnit();
  drawOpenMachine();
});

function listMeasuredMachines() {
  const ids = [...shownUnits().map(unit => unit.machine), ...shownMachines().map(machine => machine.id), machineOfOpenUnit()];
  return ids.filter(id => ['up', 'drained', 'stalled'].includes(findMachine(id)?.state));
}

followUsage(listMeasuredMachines, () => {
  drawUnits();
  drawMachines();
  drawOpenUsage();
});

followTraffic(listIngresses, drawRoutes);
