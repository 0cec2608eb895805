using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Health;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleet.Supplies;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Tests.Shared.Fleet;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Fleet;

/// <summary>
/// Machine m1 with the real parts of fleetd. The store, the unit manager and the clock are in memory. Each test runs the parts that it needs.
/// </summary>
internal sealed class FakeMachine : IAsyncDisposable
{
    public const string Id = "m1";
    public const string Text = "[Service]\nExecStart=/bin/false\n";

    private readonly string _directory = Directory.CreateTempSubdirectory("machine").FullName;
    private readonly CancellationTokenSource _stop = new();
    private readonly UnitFiles _files;
    private readonly List<Task> _running = [];

    public FakeMachine()
    {
        Keys = new(Time);
        Known = new(Path.Combine(_directory, "registry"));
        Mirror = new(Keys, Layout, Time, Log);
        Watch = new(Keys, Layout, Id, Time, Log);
        Registry = new(Keys, Layout, Mirror);
        Manager = new(Time);
        Units = new(Manager, new(Path.Combine(_directory, "launched")), new SpecifierContext { HostName = "host" });
        Containers = new(new("unix:///nowhere/docker.sock"), Time, Log);
        Checks = new(Time);
        Health = new(Checks, new(Checks, Registry, Time), new(Keys, Layout, Id, Ttl, Time), Id, () => "127.0.0.1", Time, Log);
        var open = new OpenRuns(Path.Combine(_directory, "runs"));
        Runs = new(Registry, Manager, Units, open, worker: null, Id, Time, Log);
        Repairs = new(Time);
        Retries = new(Manager, Units, Time, Log);
        var credentials = new CredentialFiles(Path.Combine(_directory, "credentials"), new StoredSecrets(keys: null, Registry));
        var cache = new FetchCache(Path.Combine(_directory, "fetched"), limit: 1 << 20, Time);
        _files = new(Registry, Units, new(credentials, cache, Registry, Id, Time, Log), new(Units, Id), open, Time)
        {
            Siblings = new(Path.Combine(_directory, "siblings")),
        };
        Publisher = new(Registry, Watch, Manager, Units, Containers, Health, Runs, Repairs, Retries, Id, Ttl, Time, Log);
    }

    /// <summary>Returns the fence of a machine with <c>fence=true</c>. Without a time it is that of a default machine.</summary>
    public UnitFence NewFence(TimeSpan? stopAfter = null)
    {
        var settings = new FenceSettings(stopAfter ?? Ttl, TimeSpan.FromSeconds(10), IsForAll: stopAfter is not null);
        return new(Watch, new(PathOf("fence"), "boot"), settings, Time, Log);
    }

    public AgentLoop NewAgent(UnitFence? fence = null, IPortFilter? filter = null) => new(
        Registry, Watch, Manager, Units, Publisher, new(Registry, Publisher, Id), NewStops(), _files, Runs, Repairs, Retries,
        new(Manager, Units, Path.Combine(_directory, "stopped")), Known, fence ?? NewFence(), Id, Time, Log)
    {
        Filter = filter,
    };

    /// <summary>Guards the units of a fence until the end of the test. It kills nothing, and reaches no member.</summary>
    public void Guard(UnitFence fence)
    {
        var guard = new FenceGuard(fence, Watch, Manager, Units, NewStops(), Id, Time, Log)
        {
            KillAsync = (_, _) => Task.CompletedTask,
            LacksQuorumAsync = _ => Task.FromResult(false),
            NoticedOutage = Ttl,
        };
        Run(guard.StopWhenDueAsync);
    }

    /// <summary>agent_ttl.</summary>
    public static TimeSpan Ttl { get; } = TimeSpan.FromSeconds(30);

    public static StoredUnit Unit { get; } = new(UnitText.HashOf(Text), Text);

    public SteppedTime Time { get; } = new();

    public RecordedLog Log { get; } = new();

    public RegistryKeys Layout { get; } = new("/_coreos.com/fleet/");

    public FakeKeys Keys { get; }

    public KnownRegistry Known { get; }

    public RegistryMirror Mirror { get; }

    public AssignmentWatch Watch { get; }

    public EtcdRegistry Registry { get; }

    public MemoryUnitManager Manager { get; }

    public LocalUnits Units { get; }

    public UnitRuns Runs { get; }

    public UnitRepairs Repairs { get; }

    public UnitRetries Retries { get; }

    public MachineContainers Containers { get; }

    public HttpChecks Checks { get; }

    public UnitHealth Health { get; }

    public UnitStatePublisher Publisher { get; }

    /// <summary>Runs a part until the end of the test.</summary>
    public void Run(Func<CancellationToken, Task> part) => _running.Add(part(_stop.Token));

    /// <summary>Tells the agent that an engine of coreutil or of upstream fleet leads. The agent then knows where its assignment is.</summary>
    public void FollowEngine(RegistryLayout layout) => Watch.OnEngineSeen(new("m9", 1, layout));

    /// <summary>Writes the assignment of this machine.</summary>
    public Task AssignAsync(params (string Name, TargetState Target)[] units) => AssignAsync(epoch: null, units);

    /// <param name="epoch">The name of the registry from which the assignment comes.</param>
    public async Task AssignAsync(string? epoch, params (string Name, TargetState Target)[] units)
    {
        await Keys.SetAsync(Layout.Unit(Unit.Hash), RegistryJson.WriteUnit(Unit), new(), CancellationToken.None);
        foreach (var (name, target) in units)
        {
            await Keys.SetAsync(Layout.JobObject(name), RegistryJson.WriteJobObject(name, JobVersion.Of(Unit.Hash)), new(), CancellationToken.None);
            await Keys.SetAsync(Layout.TargetState(name), target.ToWireName(), new(), CancellationToken.None);
            await Keys.SetAsync(Layout.Target(name), Id, new(), CancellationToken.None);
        }

        var desired = units.Select(unit => new DesiredUnit(unit.Name, Unit.Hash, unit.Target));
        await Registry.WriteAssignmentAsync(Id, new(true, [.. desired]) { Epoch = epoch }, CancellationToken.None);
    }

    /// <summary>Lets the store answer again, and moves the clock until the watch has noticed it. The watch retries at growing pauses.</summary>
    public Task RecoverAsync()
    {
        Keys.ComeBack();
        return Eventually.IsTrueAsync(
            () =>
            {
                Time.Advance(Watch.IsWatching ? TimeSpan.Zero : TimeSpan.FromSeconds(1));
                return Watch.IsWatching;
            },
            "the watch does not stand again");
    }

    /// <summary>Makes the store unreachable, and returns when the watch has noticed it.</summary>
    public async Task LoseStoreAsync()
    {
        Keys.GoAway();
        await Eventually.IsTrueAsync(() => !Watch.IsWatching, "the loss is not noticed");
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Containers.Dispose();
        _stop.Dispose();
        RemoveFiles();
    }

    public void RemoveFiles() => Directory.Delete(_directory, recursive: true);

    public string PathOf(string file) => Path.Combine(_directory, file);

    /// <summary>Creates a launched unit in the registry, and schedules it to this machine.</summary>
    public async Task<DesiredUnit> ScheduleAsync(string name, string text)
    {
        var file = new StoredUnit(UnitText.HashOf(text), text);
        await Registry.CreateJobAsync(name, file, TargetState.Launched, CancellationToken.None);
        await Registry.ScheduleAsync(name, Id, CancellationToken.None);
        return new(name, file.Hash, TargetState.Launched);
    }

    /// <summary>Loads a unit as the agent does.</summary>
    public async Task<LocalUnit> LoadAsync(string name, string text = Text)
    {
        await Manager.LoadAsync(name, text, CancellationToken.None);
        return Units.Add(name, text);
    }

    private UnitStops NewStops() =>
        new(Watch, Manager, Units, Health, Publisher, Runs, new(Registry, Health, inspector: null, Id, Time, Log), Time, Log);
}
