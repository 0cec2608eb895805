using System.Diagnostics;
using System.Globalization;
using Coreutil.Fleet;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests.Operations;
using Coreutil.Fleet.Settings;
using Coreutil.Tests.Shared.Fleet;
using Microsoft.AspNetCore.Http;

namespace Coreutil.FleetSimulation;

/// <summary>
/// Runs a fleet in one process on a real etcd. It measures the requests of the idle fleet, the requests for one change, and the time of a large start.
/// </summary>
internal sealed class Simulation(Store store, int machines, int units, Action<string, double> report) : IAsyncDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("fleet-simulation-");
    private readonly RequestCounter _counter = new();
    private readonly List<FleetServer> _servers = [];

    /// <summary>Starts services with rules, and deploys another file to the largest one, a tenth of its instances at a time.</summary>
    public async Task RunRealisticAsync(CancellationToken cancel)
    {
        await StartMachinesAsync(cancel);
        await StartUnitsAsync(Workloads.Realistic(machines, units), cancel);

        var watch = Stopwatch.StartNew();
        int tenth = Math.Max(1, machines / 10);
        var file = new DeployFile($"{Workloads.Web}@.service", Workloads.FileOf(Workloads.Web, version: 2, megabytes: 256));
        var operations = new RegistryOperations(store.Registry, _ => Task.FromResult(store.Mirror.Snapshot), TimeProvider.System);
        int number = (await operations.DeployAsync(new([file], new(tenth, tenth, TimeSpan.Zero, TimeSpan.FromMinutes(5))), cancel)).Number;
        await UntilAsync(snapshot => snapshot.Deployments.GetValueOrDefault(number)?.Progress.IsOver == true, cancel);
        if (store.Mirror.Snapshot.Deployments[number].Progress is { Phase: not OperationPhase.Done } failed)
        {
            throw new InvalidOperationException($"the deployment has failed: {failed.Failure}");
        }

        report("seconds to deploy an instance on each machine", watch.Elapsed.TotalSeconds);
    }

    public async Task RunAnnouncedAsync(IdleCost cost, TimeSpan idle, CancellationToken cancel)
    {
        await StartMachinesAsync(cancel);
        await StartUnitsAsync(Workloads.Announced(units), cancel);
        await cost.MeasureAsync(_counter, idle, cancel);
    }

    public async Task RunAsync(TimeSpan idle, bool hasPage, CancellationToken cancel)
    {
        await StartMachinesAsync(cancel);
        await StartUnitsAsync(Workloads.Plain(units), cancel);

        // A former leader keeps its mirror for a while, and would cost as much as a page.
        await Task.Delay(hasPage ? RegistryMirror.Patience : TimeSpan.Zero, cancel);
        await MeasureRequestsAsync("while idle", idle, cancel);
        if (hasPage)
        {
            await MeasurePageAsync(idle, cancel);
        }

        await MeasureChangeAsync(cancel);
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_servers.Select(server => server.StopAsync(LeaveMode.HandOver)));
        _directory.Delete(recursive: true);
    }

    private async Task StartMachinesAsync(CancellationToken cancel)
    {
        var watch = Stopwatch.StartNew();
        for (int number = 0; number < machines; number++)
        {
            string id = Store.IdOf(number);
            var config = new FleetConfig
            {
                EtcdServers = [store.Url],
                MachineId = id,
                PublicIp = "127.0.0.1",
                Memory = 8UL << 30,
                StateDirectory = Path.Combine(_directory.FullName, id),
            };
            _servers.Add(FleetServer.Start(config, new MemoryUnitManager(TimeProvider.System), new WarningLogger(), TimeProvider.System, _counter.Add));
        }

        await UntilAsync(snapshot => snapshot.Machines.Count == machines && snapshot.Assignments.Count == machines, cancel);
        report("seconds until all machines are registered and have their orders", watch.Elapsed.TotalSeconds);
    }

    private async Task StartUnitsAsync(IEnumerable<(string Name, string Text)> files, CancellationToken cancel)
    {
        long before = _counter.Total;
        var watch = Stopwatch.StartNew();
        await store.StartAsync(files, cancel);
        report("seconds to submit and start all", watch.Elapsed.TotalSeconds);
        await UntilAsync(snapshot => snapshot.Jobs.Values.All(job => job.TargetMachine is not null), cancel);
        report("seconds from the first submit until all are scheduled", watch.Elapsed.TotalSeconds);
        await UntilAsync(snapshot => snapshot.Jobs.Values.All(job => snapshot.CurrentStateOf(job) == TargetState.Launched), cancel);
        report("seconds from the first submit until all are launched", watch.Elapsed.TotalSeconds);
        await UntilAsync(snapshot => snapshot.States.Count(IsWell) == units, cancel);
        report("seconds from the first submit until all are active", watch.Elapsed.TotalSeconds);
        report("requests of the machines for it, per unit", (double)(_counter.Total - before) / units);
    }

    private async Task MeasureRequestsAsync(string when, TimeSpan idle, CancellationToken cancel)
    {
        store.Mirror.Want();
        await Task.Delay(TimeSpan.FromSeconds(10), cancel);
        var before = _counter.Read();
        var watch = Stopwatch.StartNew();
        var used = Environment.CpuUsage.TotalTime;
        await Task.Delay(idle, cancel);
        double seconds = watch.Elapsed.TotalSeconds;
        var after = _counter.Read();
        report($"percent of one core for all machines {when}", (Environment.CpuUsage.TotalTime - used).TotalSeconds / seconds * 100);
        report($"requests a second {when}", (after.Values.Sum() - before.Values.Sum()) / seconds);
        foreach (var (kind, count) in after.Where(kind => kind.Value != before.GetValueOrDefault(kind.Key)))
        {
            report($"  {kind}", (count - before.GetValueOrDefault(kind)) / seconds);
        }
    }

    /// <summary>Repeats the idle measurement while the last machine, which does not lead, sends the stream of the web page.</summary>
    private async Task MeasurePageAsync(TimeSpan idle, CancellationToken cancel)
    {
        using var close = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        using var body = new MemoryStream();
        var http = new DefaultHttpContext { Request = { Method = "GET", Path = "/fleet/v1/x-overview/stream" }, Response = { Body = body }, RequestAborted = close.Token };
        var streaming = _servers[^1].AnswerAsync(http);
        await MeasureRequestsAsync("with a page", idle, cancel);
        if (streaming.IsCompleted)
        {
            throw new InvalidOperationException($"the stream of the page ended early with status {http.Response.StatusCode}");
        }

        await close.CancelAsync();
        await streaming;
        int first = body.ToArray().AsSpan().IndexOf("\n\n"u8) + 2;
        report("kB of the first message to the page", first / 1e3);
        report("bytes of all later messages", body.Length - first);
    }

    /// <summary>Stops units one after the other. The keys distinguish the requests for a stop from those of the idle fleet.</summary>
    private async Task MeasureChangeAsync(CancellationToken cancel)
    {
        const int Changes = 20;
        string[] kinds = ["GET unit", "PUT job", "DELETE job", "PUT states", "DELETE states", "PUT state", "PUT x-assigned", "wait x-assigned"];
        var before = _counter.Read();
        var watch = Stopwatch.StartNew();
        for (int number = 0; number < Changes; number++)
        {
            string name = string.Create(CultureInfo.InvariantCulture, $"unit@{number}.service");
            await store.Registry.SetTargetStateAsync(name, TargetState.Loaded, cancel);
            await UntilAsync(snapshot => snapshot.StatesOf(name).Any(state => state.State.ActiveState == "inactive"), cancel);
        }

        report("milliseconds from a stop to its state", watch.Elapsed.TotalMilliseconds / Changes);
        var after = _counter.Read();
        double requests = kinds.Sum(kind => after.GetValueOrDefault(kind) - before.GetValueOrDefault(kind));
        report("requests of the machines for one stop", requests / Changes);
    }

    private static bool IsWell(PublishedState state) => state is { State.ActiveState: "active", Trouble: null };

    private Task UntilAsync(Func<RegistrySnapshot, bool> isReached, CancellationToken cancel) =>
        store.UntilAsync(isReached, units >= 1000 ? 200 : 5, cancel);
}
