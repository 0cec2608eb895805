using System.Text;
using Coreutil.Etcd.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Fleet.Simulation.Operations;

namespace Coreutil.Tests.Fleet.Simulation.Applications;

/// <summary>Judges each program that begins on a host: whether it may run at all, and whether it has got the right secret.</summary>
internal sealed class RunCheck(SimulatedCluster cluster, Outages outages, ApplicationOperator user)
{
    private readonly HashSet<string> _jobFiles = new(StringComparer.Ordinal);
    private readonly Dictionary<SecretVersion, string> _values = [];

    // By service: the number of the last firing that a run has used up.
    private readonly Dictionary<string, long> _firings = new(StringComparer.Ordinal);
    private readonly Dictionary<string, TimeSpan> _lastRuns = new(StringComparer.Ordinal);
    private int _repetitions;

    public bool HasRunSince(string service, TimeSpan since) => _lastRuns.GetValueOrDefault(service) > since;

    public void OnEvent(KeyEvent happened)
    {
        var version = new SecretVersion("pw", happened.Node.Key.Split('/')[^1]);
        if (happened.Node.Key == cluster.Paths.SecretValue(version)
            && OperationJson.TryRead(happened.Node.Value, OperationJson.Default.SealedSecret) is { } stored)
        {
            _values[version] = Encoding.UTF8.GetString(SimulatedMachine.ClusterKey.Open(version, stored.Sealed)!);
        }
    }

    public void OnRun(SimulatedMachine machine, SimulatedUnit unit)
    {
        cluster.Note($"{machine.Id} runs {unit.Name} {unit.Program}");
        _lastRuns[unit.Name] = cluster.Now;
        CheckSecret(machine, unit);
        switch (unit.Name)
        {
            case "migrate.service" when !_jobFiles.Add(unit.Program) && ++_repetitions > user.JobRestarts:
                cluster.Fail("once", $"{unit.Program} runs again on {machine.Id}");
                break;
            case "nightly.service" when !TakeFiring(unit.Name, outages.HorizonOf(machine.Id)):
                cluster.Fail("firing", $"a firing of nightly.timer runs again on {machine.Id}");
                break;
            case "report.service" when !TakeFiring(unit.Name, cluster.Now - Outages.Lag) && HasAlwaysWorked():
                cluster.Fail("persistent", $"a firing of report.timer runs again on {machine.Id}");
                break;
            default:
                break;
        }
    }

    private bool HasAlwaysWorked() => cluster.Machines.All(machine => outages.HasWorkedSince(machine.Id, TimeSpan.Zero));

    private void CheckSecret(SimulatedMachine machine, SimulatedUnit unit)
    {
        string? named = unit.SourceValues(SecretPins.Setting).Select(pin => _values[SecretVersion.Parse(pin)!]).FirstOrDefault();
        string? read = unit.Credentials.GetValueOrDefault("pw");
        if (read != named || (named is null && unit.Contains("Credential=")))
        {
            cluster.Fail("secret", $"{unit.Name} starts on {machine.Id} with \"{read}\", and its file names \"{named}\"");
        }
    }

    /// <summary>
    /// Gives a run the earliest firing that it can stand for. That is none before the horizon, because a run covers all firings up to its
    /// decision. Returns false if no firing is left.
    /// </summary>
    private bool TakeFiring(string service, TimeSpan horizon)
    {
        long taken = Math.Max(_firings.GetValueOrDefault(service) + 1, FiringAt(horizon));
        _firings[service] = Math.Min(taken, FiringAt(cluster.Now));
        return taken <= FiringAt(cluster.Now);
    }

    private long FiringAt(TimeSpan time) =>
        (cluster.Time.GetUtcNow() - cluster.Now + time).ToUnixTimeSeconds() / ApplicationOperator.Period;
}
