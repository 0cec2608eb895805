using Coreutil.Etcd.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Fleet.Simulation.Operations;

namespace Coreutil.Tests.Fleet.Simulation.Retries;

/// <summary>Judges starts, stops and exit codes by what happens on the hosts. ../README.md lists the invariants.</summary>
internal sealed class RuleCheck(SimulatedCluster cluster, Outages outages)
{
    private readonly HashSet<string> _migrated = new(StringComparer.Ordinal);
    private readonly HashSet<string> _begunMigrations = new(StringComparer.Ordinal);

    // The units that were stopped while they served, and whose next machine is not known yet.
    private readonly HashSet<string> _stopped = new(StringComparer.Ordinal);
    private string? _storeMachine;
    private UnitRun? _claim;
    private int _hostChanges;

    public void Update()
    {
        if (_hostChanges == cluster.HostChanges)
        {
            return;
        }

        _hostChanges = cluster.HostChanges;
        var ended = CopiesOf("migrate.service").Where(unit => unit is { HasEndedWell: true, Began: not null });
        _migrated.UnionWith(ended.Select(Release.NumberOf));
    }

    public void OnEvent(KeyEvent happened)
    {
        _stopped.RemoveWhere(IsJudged);
        if (happened.Node.Key != cluster.Paths.Runs("migrate.service"))
        {
            return;
        }

        var run = OperationJson.ReadRuns(happened.Node.Value).Last;
        if (run is not null && _claim?.IsSame(run) != true && OpenOperations.DeploymentOf(cluster.Registry) is null)
        {
            cluster.Fail("late", "the migration begins after its deployment has ended");
        }

        _claim = run;
    }

    public void OnRun(SimulatedMachine machine, SimulatedUnit unit)
    {
        if (unit.Name == "store.service" && (_storeMachine ??= machine.Id) != machine.Id)
        {
            cluster.Fail("data", $"the store starts on {machine.Id}, and its data is on {_storeMachine}");
        }

        if (unit.Name == "migrate.service" && !_begunMigrations.Add(unit.Hash))
        {
            cluster.Fail("once", $"the migration {Release.NumberOf(unit)} runs again");
        }

        if (unit.Name is "worker.service" or "migrate.service" && FindServing("store.service") is null)
        {
            cluster.Fail("after", $"{unit.Name} starts before the store");
        }

        if (NeedsMigration(unit) && !_migrated.Contains(Release.NumberOf(unit)))
        {
            cluster.Fail("ordered", $"{unit.Name} of release {Release.NumberOf(unit)} starts before its migration has succeeded");
        }
    }

    public void OnStop(SimulatedMachine machine, SimulatedUnit unit)
    {
        // A timer can fire while the order to stop is on its way.
        var began = cluster.Now - (cluster.Time.GetUtcNow() - unit.Began);
        if (unit.Name == "migrate.service" || (unit.Name == "backup.service" && began < outages.HorizonOf(machine.Id)))
        {
            cluster.Fail("finished", $"{unit.Name} is stopped while it works");
        }

        if (machine.Host.IsServing(unit) && !IsJudged(unit.Name))
        {
            _stopped.Add(unit.Name);
        }
    }

    public void OnSuccess(string line, Release release)
    {
        string[] words = line.Split(' ');
        string[] services = ["web@1.service", "web@2.service", "worker.service"];
        string? wrong = words[0] switch
        {
            "deploy" => Array.Find(services, name => !Serves(name) || CopiesOf(name).Any(IsOfOtherRelease)),
            "restart" => Serves($"{words[^1]}.service") ? null : words[^1],
            "drain" => Array.Find(services[..2], cluster.Machines.Single(machine => machine.Id == words[^1]).Host.IsRunning),
            _ => null,
        };
        if (wrong is not null)
        {
            cluster.Fail("true", $"fleetctl {line} exits with 0, but {wrong} is not as wanted");
        }

        bool IsOfOtherRelease(SimulatedUnit unit) => Release.NumberOf(unit) != $"{release.Number}";
    }

    private static bool NeedsMigration(SimulatedUnit unit) =>
        unit.Name == "worker.service" || unit.Name.StartsWith("web@", StringComparison.Ordinal);

    /// <summary>The operation of a killed command goes on, and may take the unit just after the verdict.</summary>
    private bool Serves(string name) => FindServing(name) is not null || cluster.Registry.Move?.Units.Contains(name) == true
        || cluster.Registry.Restarts.Values.Any(restart => restart.IsUnderWay && restart.Unit == name);

    /// <summary>Checks the downloads on the machine that runs the unit next. Returns false while it has none.</summary>
    private bool IsJudged(string name)
    {
        if (!cluster.Registry.Jobs.TryGetValue(name, out var job) || job.IsExtra)
        {
            return true;
        }

        var next = Array.Find(cluster.Machines, machine => machine.Id == job.TargetMachine);
        if (next?.Downloads.HasCached(job.Application.Fetches) == false)
        {
            cluster.Fail("prepared", $"{name} has stopped, and {next.Id} lacks its download");
        }

        return next is not null;
    }

    private SimulatedMachine? FindServing(string name) =>
        Array.Find(cluster.Machines, machine => machine.Host.Find(name) is { } unit && machine.Host.IsServing(unit));

    private IEnumerable<SimulatedUnit> CopiesOf(string name) =>
        cluster.Machines.Select(machine => machine.Host.Find(name)).OfType<SimulatedUnit>();
}
