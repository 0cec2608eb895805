using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Registry;

/// <summary>
/// The names of all keys, in the layout of fleet 1.0. Additional keys of coreutil start with <c>x-</c>. They are only in places that upstream fleet does not
/// read: beside its directories, and inside the directory of a machine or a job.
/// </summary>
public sealed class RegistryKeys(string prefix)
{
    /// <summary>Names the record of the deployments without an application. No application's name begins like that.</summary>
    public const string WithoutApp = "-";

    public string Root { get; } = "/" + prefix.Trim('/');

    /// <summary>The root as a directory. A user of etcd 3 may have rights only for the keys below it.</summary>
    public string Tree => $"{Root}/";

    public string EngineVersion => $"{Root}/engine/version";

    public string Lease => $"{Root}/lease/engine-leader";

    public string MachineObject(string machineId) => $"{Root}/machines/{machineId}/object";

    public string MachineMetadata(string machineId, string key) => $"{Root}/machines/{machineId}/metadata/{key}";

    /// <summary>The address of the machine's own API.</summary>
    public string MachineApi(string machineId) => $"{Root}/machines/{machineId}/x-api";

    /// <summary>Exists while an absent machine is known not to come back. Either it left normally, or an operator declared it.</summary>
    public string MachineGone(string machineId) => $"{Root}/machines/{machineId}/x-gone";

    /// <summary>How long the machine's units stay assigned to it after its object has expired, in seconds.</summary>
    public string MachineHold(string machineId) => $"{Root}/machines/{machineId}/x-hold";

    /// <summary>The time when a vanished machine was last seen.</summary>
    public string MachineLost(string machineId) => $"{Root}/machines/{machineId}/x-lost";

    /// <summary>The name of this registry. A store that lost its data, or the store of another cluster, has another name.</summary>
    public string Epoch => $"{Root}/x-registry/epoch";

    /// <summary>The API of etcd that holds the registry, <c>v2</c> or <c>v3</c>. This key is always in the v3 store.</summary>
    public string Api => $"{Root}/x-registry/api";

    /// <summary>Exists for a while after the registry lost its data, so that machines can publish the units that they run.</summary>
    public string Settling => $"{Root}/x-registry/settling";

    /// <summary>Prolongs <see cref="Settling"/> until a leader removes it.</summary>
    public string Unsettled => $"{Root}/x-registry/unsettled";

    /// <summary>Exists for a short time after an operator confirmed this registry.</summary>
    public string Adopted => $"{Root}/x-registry/adopted";

    /// <summary>Exists since the first unit that only a fleetd of coreutil can place.</summary>
    public string NewerUnits => $"{Root}/x-registry/newer-units";

    /// <summary>The files from before 0.8.0, whose deployed units use keys without <c>Keys=</c>.</summary>
    public string UnconfinedFiles => $"{Root}/x-registry/unconfined-files";

    public string Units => $"{Root}/unit";

    /// <summary>Exists for some seconds after <c>coreutil setup</c> has tried its rights in an external etcd.</summary>
    public string Trial => $"{Root}/x-registry/trial";

    /// <summary>Names the one command that may take a machine down.</summary>
    public string Turn => $"{Root}/x-registry/setup-turn";

    public string Baselines => $"{Root}/x-baselines";

    /// <summary>Exists from just before the machine is taken down until the cluster has recovered.</summary>
    public string Baseline(string machineId) => $"{Baselines}/{machineId}";

    /// <summary>Has <see cref="FormerRecords.Migrated"/>, or <see cref="FormerRecords.Kept"/> for a downgrade.</summary>
    public string RecordFormat => $"{Root}/x-registry/records";

    /// <summary>A directory with the records from before the migration, as dumps.</summary>
    public string SavedRecords => $"{Root}/x-registry/saved-records";

    public string Apps => $"{Root}/x-apps";

    public string AppRecord(string app) => $"{Apps}/{(app.Length == 0 ? WithoutApp : app)}";

    public string Previews => $"{Root}/x-previews";

    /// <summary>Exists while the machine has data to delete at the preview's end. The value is empty, or tells why it cannot.</summary>
    public string PreviewHolder(string id, string machineId) => $"{Previews}/{id}/holders/{machineId}";

    public string Roster => $"{Root}/x-roster";

    /// <summary>Exists since all members have registered their keys.</summary>
    public string RosterClosed => $"{Roster}/closed";

    /// <summary>Workers are apart, because each worker reads the members again and again.</summary>
    public string RosterMembers => $"{Roster}/members";

    public string PrivatePorts => $"{Roster}/private-ports";

    public string PublicNetworks => $"{Roster}/networks";

    public string WorkerTokens => $"{Roster}/tokens";

    public string RosterEntry(string machineId, bool isWorker) =>
        isWorker ? $"{Roster}/workers/{machineId}" : $"{RosterMembers}/{machineId}";

    /// <summary>The keys for secrets that have replaced the first one.</summary>
    public string SecretKeys => $"{Root}/x-keys";

    /// <summary>The ID of the key that seals new values.</summary>
    public string CurrentSecretKey => $"{SecretKeys}/current";

    public string Envelope(string keyId, string fingerprint) => $"{SecretKeys}/{keyId}/{fingerprint}";

    /// <summary>A directory with the name of each secret that a worker has received.</summary>
    public string GivenSecrets(string machineId) => $"{Root}/x-given/{machineId}";

    public string Certificate(string host) => $"{Root}/x-certificates/{host}";

    /// <summary>The record of a volume or directory. The key has a hash, because a path may have any characters.</summary>
    public string Data(DataPlace place) => $"{Root}/x-data/{UnitText.HashOf(place.Key)}";

    /// <summary>The time of the last entry of the machine's <c>x-data-of</c> that the records have.</summary>
    public string DataMark(string machineId) => $"{Root}/x-data-read/{machineId}";

    public string Backup(string unit) => $"{Root}/x-backups/{unit}";

    /// <summary>The name of the secret with which the members give their backups to restic.</summary>
    public string ClusterBackup => $"{Root}/x-registry/backup-secret";

    public string ClusterBackupState => $"{Root}/x-registry/backup-state";

    /// <summary>The IDs of a restored cluster and its ancestors, with spaces between them.</summary>
    public string Lineage => $"{Root}/x-registry/lineage";

    public string Secrets => $"{Root}/x-secrets";

    public string Secret(string name) => $"{Secrets}/{name}";

    /// <summary>The ID of the version that new units get.</summary>
    public string CurrentSecret(string name) => $"{Secret(name)}/current";

    public string SecretValue(SecretVersion version) => $"{Secret(version.Name)}/{version.Id}";

    /// <summary>Exists while the machine cannot load the unit, because a download or a secret is missing.</summary>
    public string SupplyNote(string name, string machineId) => $"{SupplyNotes}/{name}/{machineId}";

    public string SupplyNotes => $"{Root}/x-supplies";

    public string Copies => $"{Root}/x-copies";

    /// <summary>What a member keeps of an image from a registry, or of a download.</summary>
    public string Copy(string origin, string machineId) => $"{Copies}/{origin},{machineId}";

    /// <summary>Exists while alerts are sent.</summary>
    public string AlertSetting => $"{Root}/x-alerts/receiver";

    public string AlertLedger => $"{Root}/x-alerts/ledger";

    /// <summary>One slot in the ring of recent events.</summary>
    public string Events(ulong slot) => $"{Root}/x-events/{slot}";

    public string AllChanges => $"{Root}/x-changes";

    /// <summary>One slot in the ring that tells who has changed what.</summary>
    public string Changes(ulong slot) => $"{AllChanges}/{slot}";

    /// <summary>
    /// The last address and host name of a machine. It is not in the machine's directory, because fleet 1.0 would show a machine
    /// with an unknown key there as lost for ever.
    /// </summary>
    public string Host(string machineId) => $"{Root}/x-hosts/{machineId}";

    public string Members => $"{Root}/x-members";

    /// <summary>The ID of the machine on the host of an etcd member. It stays when the machine leaves.</summary>
    public string Member(string memberId) => $"{Members}/{memberId}";

    /// <summary>Says for a while why the member of a machine has refilled itself from the others.</summary>
    public string Refill(string machineId) => $"{Root}/x-refills/{machineId}";

    /// <summary>The assignment of one machine. Its agent watches only this key.</summary>
    public string Assignment(string machineId) => $"{Root}/x-assigned/{machineId}";

    /// <summary>Exists while a machine is drained, also while it is switched off.</summary>
    public string Drained(string machineId) => $"{Root}/x-drained/{machineId}";

    /// <summary>The markers that make etcd refuse delayed creations.</summary>
    public string Revocations => $"{Root}/x-revoked";

    public string Departures => $"{Root}/x-departed";

    /// <summary>The machine that the unit has left last.</summary>
    public string Departure(string name) => $"{Departures}/{name}";

    /// <summary>It lies beside the departures, where a worker may write. No unit's name has a comma.</summary>
    public string FormerMachine(string name, string machineId) => $"{Departures}/{name},{machineId}";

    public string ForcedStops => $"{Root}/x-forced-stops";

    /// <summary>Exists for a while after the machine had to kill the unit.</summary>
    public string ForcedStop(string name, string machineId) => $"{ForcedStops}/{name},{machineId}";

    public string Move => $"{Root}/x-moves/current";

    public string Preparations => $"{Root}/x-preparations/current";

    public string Operations => $"{Root}/x-operations";

    public string Operation(string id) => $"{Operations}/{id}";

    public string Ticket(string id) => $"{Root}/x-tickets/{id}";

    public string Restart(string name) => $"{Root}/x-restarts/{name}";

    public string Deployments => $"{Root}/x-deployments";

    public string Deployment(int number) => $"{Deployments}/{number}";

    public string DeployPlan(int number) => $"{Deployment(number)}/plan";

    public string DeployProgress(int number) => $"{Deployment(number)}/progress";

    /// <summary>The last value of <see cref="Runs"/> of a unit that the deployment has removed.</summary>
    public string PrunedRuns(int number, string name) => $"{Deployment(number)}/runs/{name}";

    public string Unit(string hash) => $"{Units}/{hash}";

    public string AllJobs => $"{Root}/job";

    public string Job(string name) => $"{AllJobs}/{name}";

    public string JobObject(string name) => $"{Root}/job/{name}/object";

    public string TargetState(string name) => $"{Root}/job/{name}/target-state";

    public string Target(string name) => $"{Root}/job/{name}/target";

    public string UnitRecord(string name) => $"{Root}/job/{name}/x-unit";

    public string Heartbeat(string name) => $"{Root}/job/{name}/job-state";

    /// <summary>Exists from a user's stop of the unit until its start or unload.</summary>
    public string Stopped(string name) => $"{Root}/job/{name}/x-stopped";

    /// <summary>The runs of a job or a timer. The key is destroyed together with the unit.</summary>
    public string Runs(string name) => $"{Root}/job/{name}/x-runs";

    public string Repairs(string name) => $"{Root}/job/{name}/x-repairs";

    public string States => $"{Root}/states";

    public string State(string name, string machineId) => $"{States}/{name}/{machineId}";

    /// <summary>
    /// Written if an upstream fleetd is in the cluster. coreutil does not read it. For a global unit, it contains the state of the last machine that wrote it.
    /// </summary>
    public string LegacyState(string name) => $"{Root}/state/{name}";
}
