using System.CommandLine.Invocation;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Uploads;
using Coreutil.Fleetctl;
using Coreutil.Tests.Fleet.Simulation.Apps;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>One process of the real fleetctl, with its own link to the simulated store.</summary>
internal sealed class SimulatedFleetctl
{
    private readonly SimulatedCluster _cluster;
    private readonly SimulatedLink _link;
    private readonly CancellationTokenSource _interrupt = new();
    private readonly StringWriter _output = new();
    private readonly (int Request, TimeSpan Time)? _sleep;
    private (RegistrySnapshot? Source, RegistrySnapshot Shown) _seen = (null, RegistrySnapshot.Empty);
    private Task _asleep = Task.CompletedTask;
    private int _noted;
    private int _requests;

    /// <param name="kept">The length of an application's history.</param>
    /// <param name="sleep">The process sleeps before this read of the registry or write, counted from its first write.</param>
    public SimulatedFleetctl(
        SimulatedCluster cluster, string line, IFilesApi? files = null, int kept = Deployment.Kept,
        (int Request, TimeSpan Time)? sleep = null)
    {
        _sleep = sleep;
        (_cluster, Line) = (cluster, line.Replace($"{cluster.Directory}/", "", StringComparison.Ordinal));
        _link = new(cluster.Store, cluster.Paths, "fleetctl", cluster.Time, cluster.Random, Mistake.None);
        cluster.Note($"$ fleetctl {Line}");
        Ended = RunAsync(line.Split(' ', StringSplitOptions.RemoveEmptyEntries), files, kept);
    }

    public string Line { get; }

    /// <summary>Completes with the exit code.</summary>
    public Task<int> Ended { get; }

    public string Output => _output.ToString().Replace($"{_cluster.Directory}/", "", StringComparison.Ordinal);

    /// <summary>Presses Ctrl-C.</summary>
    public void Interrupt() => _interrupt.Cancel();

    /// <summary>Ends the process like SIGKILL, so it can repair nothing.</summary>
    public void Kill()
    {
        if (!Ended.IsCompleted)
        {
            _cluster.Note($"fleetctl {Line} is killed");
            _link.Cut();
            _interrupt.Cancel();
        }
    }

    private async Task<int> RunAsync(string[] arguments, IFilesApi? files, int kept)
    {
        var context = new AppletContext
        {
            Out = _output,
            Error = _output,
            In = TextReader.Null,
            InvokedAs = "fleetctl",
            ExecutablePath = "/nowhere/coreutil",
            Environment = [],
            Time = _cluster.Time,
        };
        var keys = new GuardedKeys(_link, SleepAsync);
        var api = new RegistryApi(keys, _cluster.Paths, _cluster.Time, ReadAsync, _cluster.Machines[0].Etcd)
        {
            Key = SimulatedMachine.ClusterKey,
            Files = files,
            KeptDeployments = kept,
        };
        var parsed = FleetctlApplet.CreateCommand(new(context) { Api = api }).Parse(arguments);
        try
        {
            Assert.Empty(parsed.Errors);
            int code = await ((AsynchronousCommandLineAction)parsed.Action!).InvokeAsync(parsed, _interrupt.Token);
            NoteOutput();
            _cluster.Note($"fleetctl {Line} exits with {code}");
            return code;
        }
        catch (OperationCanceledException) when (_interrupt.IsCancellationRequested)
        {
            return ExitCode.Interrupted;
        }
        catch (Exception crash)
        {
            _cluster.Fail("fault", $"fleetctl {Line} crashes: {crash}");
            return ExitCode.Failure;
        }
    }

    /// <summary>Returns the registry after one request. Its machines have no addresses, so that fleetctl never starts a real ssh.</summary>
    private async Task<RegistrySnapshot> ReadAsync(CancellationToken cancel)
    {
        NoteOutput();
        await (_requests > 0 ? SleepAsync(cancel) : Task.CompletedTask);
        await _link.GetAsync(_cluster.Paths.Epoch, new(), cancel);
        var registry = _cluster.Registry;
        if (!ReferenceEquals(registry, _seen.Source))
        {
            var machines = registry.Machines.Select(machine => KeyValuePair.Create(machine.Key, machine.Value with { PublicIp = "" }));
            _seen = (registry, registry with { Machines = registry.Machines.SetItems(machines) });
        }

        return Line.StartsWith("deploy ", StringComparison.Ordinal) ? SimulatedRoutes.WithIngress(_seen.Shown) : _seen.Shown;
    }

    /// <summary>The whole process sleeps, so it renews no ticket either.</summary>
    private Task SleepAsync(CancellationToken cancel)
    {
        _asleep = _requests++ == _sleep?.Request ? Task.Delay(_sleep.Value.Time, _cluster.Time, cancel) : _asleep;
        return _asleep.IsCompleted ? Task.CompletedTask : _asleep;
    }

    private void NoteOutput()
    {
        if (_cluster.IsTraced && Output is var output && output.Length > _noted)
        {
            string news = SimulatedCluster.Shorten(output[_noted..].TrimEnd());
            _cluster.Note($"fleetctl {Line.Split(' ')[0]}: {news.Replace("\n", " | ", StringComparison.Ordinal)}");
            _noted = output.Length;
        }
    }
}
