using System.Globalization;
using System.Text.RegularExpressions;
using Coreutil.Etcd.Api;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Tests.Raft.Simulation;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>What the actors and the checks of a simulation share: clock, store, machines, trace and verdict.</summary>
internal sealed partial class SimulatedCluster
{
    private readonly RegistryView _view = new();
    private readonly Dictionary<string, string?> _announcements = new(StringComparer.Ordinal);
    private readonly List<string>? _trace;
    private readonly List<SimulationFailure> _failures = [];

    public SimulatedCluster(FleetPlan plan, string directory, List<string>? trace)
    {
        (Plan, Directory, _trace) = (plan, directory, trace);
        Random = new((ulong)plan.Seed ^ 0x0BE2A7E);
        Store = new(Time) { IsEtcd3 = plan.Seed % 2 == 0, Happened = OnEvent };
        Machines = [.. Enumerable.Range(1, plan.Machines).Select(CreateMachine)];
    }

    /// <summary>Raised for each event of the store, after <see cref="Registry"/> has it.</summary>
    public event Action<KeyEvent>? KeyChanged;

    public FleetPlan Plan { get; }

    public string Directory { get; }

    public SeededRandom Random { get; }

    public SteppedTime Time { get; } = new();

    public TimeSpan Now => Time.Now;

    public RegistryKeys Paths { get; } = new("/_coreos.com/fleet/");

    public FakeKeys Store { get; }

    public SimulatedMachine[] Machines { get; }

    /// <summary>The content of the store, without the delay of a watch. It is the same object until a value changes.</summary>
    public RegistrySnapshot Registry => _view.Snapshot();

    /// <summary>Counts the changes of the hosts, so that the checks can rest while nothing happens.</summary>
    public int HostChanges { get; set; }

    /// <summary>The units that a user has stopped at some time. All others must keep their desired state.</summary>
    public HashSet<string> EverStopped { get; } = new(StringComparer.Ordinal);

    public bool IsTraced => _trace is not null;

    /// <summary>The first violation of each invariant.</summary>
    public IReadOnlyList<SimulationFailure> Failures => _failures;

    public SimulatedMachine AnyMachine() => Random.Of<SimulatedMachine>(Machines);

    public TimeSpan Seconds(int least, int most) => TimeSpan.FromMilliseconds(Random.Next(least * 1000, most * 1000));

    public Task PauseAsync(TimeSpan pause) => Task.Delay(pause, Time, CancellationToken.None);

    public void Fail(string invariant, string what)
    {
        if (!_failures.Exists(failure => failure.Invariant == invariant))
        {
            _failures.Add(new(invariant, string.Create(CultureInfo.InvariantCulture, $"{what}, after {Now:mm\\:ss\\.fff}")));
            Note($"FAILED {invariant}: {what}");
        }
    }

    public void Note(string line) => _trace?.Add($"{Now:mm\\:ss\\.fff} {line}");

    private SimulatedMachine CreateMachine(int number)
    {
        ILogger log = IsTraced ? new TraceLog(Note, $"m{number}") : NullLogger.Instance;
        var machine = new SimulatedMachine(Plan, number, Store, Time, Random, Directory, log, (on, unit) => Note($"{on.Id} stops {unit}"));
        machine.Host.OnChange = () => HostChanges++;
        return machine;
    }

    private void OnEvent(KeyEvent happened)
    {
        string? name = RegistryTree.RelativeName(happened.Node.Key, Paths.Root);
        bool isNews = name is null ? IsNewAnnouncement(happened) : Apply(name, happened);
        if (isNews && IsTraced && name?.Split('/')[0] is not ("lease" or "unit" or "x-events" or "x-assigned"))
        {
            Note($"  {happened.Action} {Shorten(name ?? happened.Node.Key)} {Shorten(happened.Node.Value ?? "")}");
        }

        KeyChanged?.Invoke(happened);
    }

    /// <summary>Cuts hashes short. It leaves out the ID of an operation, because that is the only value that differs in a replay.</summary>
    public static string Shorten(string value) =>
        Hexadecimal().Replace(value.Replace("\"", "", StringComparison.Ordinal), found => found.Length == 40 ? found.Value[..7] : "…");

    [GeneratedRegex("[0-9a-f]{32,}")]
    private static partial Regex Hexadecimal();

    private bool IsNewAnnouncement(KeyEvent happened)
    {
        string? before = _announcements.GetValueOrDefault(happened.Node.Key);
        _announcements[happened.Node.Key] = happened.Node.Value;
        return before != happened.Node.Value;
    }

    private bool Apply(string name, KeyEvent happened) => happened.IsRemoval
        ? _view.Remove(name, isDeliberate: false)
        : _view.Set(name, new(happened.Node.Value ?? "", happened.Node.CreatedIndex));
}
