using System.Collections.Immutable;
using System.Diagnostics;
using System.Globalization;
using Coreutil.Etcd.Client;
using Coreutil.Fleet;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Coreutil.Fleet.Settings;
using Coreutil.Tests.Shared.Fleet;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.FleetSimulation;

/// <summary>
/// Runs a fleet in one process on a real etcd. It measures the requests of the idle fleet, the requests for one change, and the time of a large start.
/// </summary>
internal sealed class Simulation : IAsyncDisposable
{
    private const string Prefix = "/_coreos.com/fleet/";
    private const int Writers = 32;
    private readonly int _machines;
    private readonly int _units;
    private readonly Uri _etcd;
    private readonly TextWriter _output;
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("fleet-simulation-");
    private readonly RequestCounter _counter = new();
    private readonly List<FleetServer> _servers = [];
    private readonly CancellationTokenSource _stop = new();
    private readonly EtcdHttpClient _http;
    private readonly RegistryMirror _mirror;
    private readonly EtcdRegistry _registry;
    private readonly Task _mirroring;

    public Simulation(int machines, int units, Uri etcd, TextWriter output)
    {
        (_machines, _units, _etcd, _output) = (machines, units, etcd, output);
        _http = new(new() { Endpoints = [etcd], EndpointTimeout = TimeSpan.FromSeconds(30) });
        var layout = new RegistryKeys(Prefix);
        var keys = new RegistryHome(_http, layout, ApiVersion.Auto, TimeProvider.System).Keys(isMember: false);
        _mirror = new(keys, layout, TimeProvider.System, NullLogger.Instance);
        _registry = new(keys, layout, _mirror);
        _mirroring = _mirror.RunAsync(_stop.Token);
    }

    public async Task RunAsync(TimeSpan idle, bool hasPage, CancellationToken cancel)
    {
        Write("machines", _machines);
        Write("units", _units);
        await StartMachinesAsync(cancel);
        await StartUnitsAsync(cancel);

        // A former leader keeps its mirror for a while, and would cost as much as a page.
        await Task.Delay(hasPage ? RegistryMirror.Patience : TimeSpan.Zero, cancel);
        await MeasureRequestsAsync("while idle", idle, cancel);
        if (hasPage)
        {
            await MeasurePageAsync(idle, cancel);
        }

        await MeasureChangeAsync(cancel);
        MeasurePass();
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_servers.Select(server => server.StopAsync(LeaveMode.HandOver)));
        await _stop.CancelAsync();
        await _mirroring.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _http.Dispose();
        _stop.Dispose();
        _directory.Delete(recursive: true);
    }

    private async Task StartMachinesAsync(CancellationToken cancel)
    {
        var watch = Stopwatch.StartNew();
        for (int number = 0; number < _machines; number++)
        {
            string id = string.Create(CultureInfo.InvariantCulture, $"{number:x8}{new string('0', 24)}");
            var config = new FleetConfig
            {
                EtcdServers = [_etcd],
                EtcdRequestTimeout = TimeSpan.FromSeconds(30),
                MachineId = id,
                PublicIp = "127.0.0.1",
                StateDirectory = Path.Combine(_directory.FullName, id),
            };
            _servers.Add(FleetServer.Start(config, new MemoryUnitManager(TimeProvider.System), new WarningLogger(), TimeProvider.System, _counter.Add));
        }

        await UntilAsync(snapshot => snapshot.Machines.Count == _machines && snapshot.Assignments.Count == _machines, cancel);
        Write("seconds until all machines are registered and have their orders", watch.Elapsed.TotalSeconds);
    }

    private async Task StartUnitsAsync(CancellationToken cancel)
    {
        const string Text = "[Service]\nExecStart=/bin/sleep 1000\n";
        var unit = new StoredUnit(UnitText.HashOf(Text), Text);
        long before = _counter.Total;
        var watch = Stopwatch.StartNew();
        var parallel = new ParallelOptions { MaxDegreeOfParallelism = Writers, CancellationToken = cancel };
        await Parallel.ForEachAsync(Enumerable.Range(0, _units), parallel, async (number, stop) =>
            await _registry.CreateJobAsync(string.Create(CultureInfo.InvariantCulture, $"unit@{number}.service"), unit, TargetState.Launched, stop));
        Write("seconds to submit and start all", watch.Elapsed.TotalSeconds);
        await UntilAsync(snapshot => snapshot.Jobs.Values.All(job => job.TargetMachine is not null), cancel);
        Write("seconds from the first submit until all are scheduled", watch.Elapsed.TotalSeconds);
        await UntilAsync(snapshot => snapshot.Jobs.Values.All(job => snapshot.CurrentStateOf(job) == TargetState.Launched), cancel);
        Write("seconds from the first submit until all are launched", watch.Elapsed.TotalSeconds);
        await UntilAsync(snapshot => snapshot.States.Count(state => state.State.ActiveState == "active") == _units, cancel);
        Write("seconds from the first submit until all are active", watch.Elapsed.TotalSeconds);
        Write("requests of the machines for it, per unit", (double)(_counter.Total - before) / _units);
    }

    private async Task MeasureRequestsAsync(string when, TimeSpan idle, CancellationToken cancel)
    {
        _mirror.Want();
        await Task.Delay(TimeSpan.FromSeconds(10), cancel);
        var before = _counter.Read();
        var watch = Stopwatch.StartNew();
        var used = Environment.CpuUsage.TotalTime;
        await Task.Delay(idle, cancel);
        double seconds = watch.Elapsed.TotalSeconds;
        var after = _counter.Read();
        Write($"percent of one core for all machines {when}", (Environment.CpuUsage.TotalTime - used).TotalSeconds / seconds * 100);
        Write($"requests a second {when}", (after.Values.Sum() - before.Values.Sum()) / seconds);
        foreach (var (kind, count) in after.Where(kind => kind.Value != before.GetValueOrDefault(kind.Key)))
        {
            Write($"  {kind}", (count - before.GetValueOrDefault(kind)) / seconds);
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
        Write("kB of the first message to the page", first / 1e3);
        Write("bytes of all later messages", body.Length - first);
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
            await _registry.SetTargetStateAsync(name, TargetState.Loaded, cancel);
            await UntilAsync(snapshot => snapshot.StatesOf(name).Any(state => state.State.ActiveState == "inactive"), cancel);
        }

        Write("milliseconds from a stop to its state", watch.Elapsed.TotalMilliseconds / Changes);
        var after = _counter.Read();
        Write("requests of the machines for one stop", kinds.Sum(kind => after.GetValueOrDefault(kind) - before.GetValueOrDefault(kind)) / (double)Changes);
    }

    private void MeasurePass()
    {
        var snapshot = _mirror.Snapshot;
        var state = new ClusterState(snapshot.Machines, snapshot.Jobs);
        var unscheduled = state with { Jobs = state.Jobs.Values.Select(job => job with { TargetMachine = null }).ToImmutableSortedDictionary(job => job.Name, job => job, StringComparer.Ordinal) };
        foreach (var (what, input) in ((string, ClusterState)[])[("with nothing to do", state), ("that places every unit", unscheduled)])
        {
            var watch = Stopwatch.StartNew();
            int decisions = Schedule.Decide(input).Length;
            Write($"milliseconds of one engine pass {what} ({decisions} decisions)", watch.Elapsed.TotalMilliseconds);
        }
    }

    private async Task UntilAsync(Func<RegistrySnapshot, bool> isReached, CancellationToken cancel)
    {
        for (; ; )
        {
            long seen = _mirror.Version;
            _mirror.Want();
            if (_mirror.IsLive && isReached(_mirror.Snapshot))
            {
                return;
            }

            await _mirror.WaitForChangeAsync(seen, TimeSpan.FromSeconds(1), cancel);

            // A check of 10,000 jobs after each of 10,000 changes would be the main load itself.
            await Task.Delay(_units >= 1000 ? 200 : 5, cancel);
        }
    }

    private void Write(string what, double value) => _output.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{what}: {value:0.##}"));
}
