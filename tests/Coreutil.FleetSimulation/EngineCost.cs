using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Engine;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.FleetSimulation;

/// <summary>
/// Runs one engine without agents, and measures the processor time of this process for small changes of a large cluster. That includes the
/// change itself, the mirror, and all requests of the engine.
/// </summary>
internal sealed class EngineCost(Store store, int machines, int units, Action<string, double> report)
{
    private const int Placements = 200;
    private const int Losses = 20;
    private const string Leader = "leader";

    public async Task RunAsync(CancellationToken cancel)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        var directory = Directory.CreateTempSubdirectory("fleet-simulation-");
        var running = RunEngineAsync(directory.FullName, stop.Token);
        try
        {
            await Parallel.ForAsync(0, machines, cancel, async (number, _) => await RegisterAsync(number, cancel));
            await store.StartAsync(Workloads.Plain(units), cancel);
            await store.UntilAsync(snapshot => snapshot.Jobs.Keys.All(name => IsAssigned(snapshot, name)), 200, cancel);
            await MeasureLossesAsync(cancel);
            await MeasurePlacementsAsync(cancel);
        }
        finally
        {
            await stop.CancelAsync();
            await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            directory.Delete(recursive: true);
        }
    }

    private static bool IsAssigned(RegistrySnapshot snapshot, string name) =>
        snapshot.Jobs.GetValueOrDefault(name)?.TargetMachine is { } id && snapshot.Machines.ContainsKey(id)
        && snapshot.Assignments.GetValueOrDefault(id)?.Orders?.Units.Any(unit => unit.Name == name) == true;

    private static async Task<double> CpuMillisecondsOfAsync(Func<Task> change)
    {
        var before = Environment.CpuUsage.TotalTime;
        await change();
        return (Environment.CpuUsage.TotalTime - before).TotalMilliseconds;
    }

    private Task RunEngineAsync(string directory, CancellationToken cancel)
    {
        var (time, log) = (TimeProvider.System, NullLogger.Instance);
        var settings = new EngineSettings();
        var watch = new AssignmentWatch(store.Keys, store.Paths, Leader, time, log);
        var lease = new EngineLease(store.Keys, store.Paths, Leader, EngineLoop.ProtocolVersion, settings.LeaseTtl);
        var care = new RegistryCare(store.Keys, store.Paths, time, log);
        var known = new KnownRegistry(Path.Combine(directory, "registry"));
        var engine = new EngineLoop(store.Registry, lease, watch, known, care, settings, new(), time, log);
        return Task.WhenAll(watch.RunAsync(cancel), engine.RunAsync(cancel));
    }

    private Task<ulong?> RegisterAsync(int machine, CancellationToken cancel) =>
        store.Registry.RegisterMachineAsync(
            new() { Id = Store.IdOf(machine), IsNative = true, CoreutilVersion = ProgramVersion.Current }, TimeSpan.FromDays(1), cancel);

    private async Task MeasurePlacementsAsync(CancellationToken cancel)
    {
        List<double> times = [];
        foreach (var unit in Workloads.Plain(units + Placements).Skip(units))
        {
            times.Add(await CpuMillisecondsOfAsync(async () =>
            {
                await store.StartAsync([unit], cancel);
                await store.UntilAsync(snapshot => IsAssigned(snapshot, unit.Name), 0, cancel);
            }));
        }

        report("milliseconds of CPU to place one unit", times.Order().ElementAt(times.Count / 2));
    }

    /// <summary>A new machine replaces each lost one beforehand, and so takes its units.</summary>
    private async Task MeasureLossesAsync(CancellationToken cancel)
    {
        List<double> times = [];
        for (int lost = 0; lost < Losses; lost++)
        {
            await RegisterAsync(machines + lost, cancel);
            await store.UntilAsync(snapshot => snapshot.Assignments.ContainsKey(Store.IdOf(machines + lost)), 0, cancel);
            var orphans = store.Mirror.Snapshot.Assignments[Store.IdOf(lost)].Orders!.Units;
            times.Add(await CpuMillisecondsOfAsync(async () =>
            {
                await store.Registry.RemoveMachineAsync(Store.IdOf(lost), cancel);
                await store.UntilAsync(snapshot => orphans.All(unit => IsAssigned(snapshot, unit.Name)), 0, cancel);
            }));
        }

        report("milliseconds of CPU to lose one machine", times.Order().ElementAt(times.Count / 2));
    }
}
