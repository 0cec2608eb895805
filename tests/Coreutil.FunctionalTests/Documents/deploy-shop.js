// Deploys two versions of an application and a rollback, with the client that OpenApiTests has generated in ./fleet.
import * as fleet from "./fleet";
import { client } from "./fleet/client.gen";

const name = "shop-web.service";
const pace = { batch: 1, maxUnavailable: 1, wait: "00:00:00", timeout: "00:01:00" };

/** @param {string} command */
function filesOf(command) {
  return [{ name, text: `[Service]\nExecStart=${command}\n` }];
}

/**
 * Waits for the end of an operation. fleetd may not know it at first, because its copy of the registry can lag.
 * @param {string} id
 */
async function waitFor(id) {
  for (;;) {
    const { data: status } = await fleet.getOperationsById({ path: { id } });
    if (status && status.phase !== "Running" && status.phase !== "Restoring") {
      return status.phase;
    }

    await new Promise((resume) => setTimeout(resume, 100));
  }
}

/** @param {{data: fleet.Deployment}} response */
async function report({ data: deployment }) {
  if (!deployment.operation) {
    throw new Error("the deployment has not begun");
  }

  const phase = await waitFor(deployment.operation);
  const { data: state } = await fleet.getStateByName({ path: { name }, throwOnError: true });
  const { data: texts } = await fleet.getDeploymentsByNumberTexts({ path: { number: deployment.number }, throwOnError: true });
  const command = texts[state.hash ?? ""].match(/ExecStart=(.*)/)?.[1];
  console.log(`deployment ${deployment.number}: ${phase}, ${state.systemdSubState} ${command}`);
}

/** @param {string} baseUrl */
export async function main(baseUrl) {
  client.setConfig({ baseUrl });
  for (const command of ["/bin/sleep 1001", "/bin/sleep 1002"]) {
    await report(await fleet.postDeployments({ body: { app: "shop", files: filesOf(command), pace }, throwOnError: true }));
  }

  await report(await fleet.postDeploymentsRollback({ body: { app: "shop", undoes: 2, files: [], pace }, throwOnError: true }));

  const { data: apps } = await fleet.getApps({ throwOnError: true });
  console.log(apps.map((app) => `${app.name}: ${app.units}`).join("\n"));

  const { error: refusal } = await fleet.postDeployments({ body: { app: "blog", files: filesOf("/bin/sleep 1003"), pace } });
  console.log(`refused: ${refusal?.error.code} ${refusal?.error["x-code"]}`);
}
