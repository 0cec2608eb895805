using System.Net;
using System.Net.Sockets;
using System.Text;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Guard;
using Coreutil.Supervisor.Journal;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Requests;
using Coreutil.Supervisor.Supervision;
using Coreutil.Supervisor.Units;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Supervisor;

/// <summary>A complete supervisor that receives requests like those from its socket. The test moves its clock and ends its processes.</summary>
internal sealed class SupervisedHost : IAsyncDisposable
{
    private static readonly TimeSpan _patience = TimeSpan.FromMinutes(1);

    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-").FullName;
    private readonly UnitdOptions _options;
    private UnitSupervisor _supervisor;
    private UnitRequests _requests;
    private CancellationTokenSource _ending = new();
    private Task _running = Task.CompletedTask;
    private int? _guardDescriptor;
    private bool _isOver;

    /// <param name="isGuarded">True if a guard runs above the supervisors, as above a real unitd.</param>
    /// <param name="etcd">The port of an etcd. While it answers, <c>etcd.service</c> is active.</param>
    public SupervisedHost(bool isGuarded = false, IPEndPoint? etcd = null)
    {
        Guard = isGuarded ? new GuardLine(Time) : null;
        _options = new() { StateDirectory = this["state"], UnitPath = [this["units"]], Address = IPAddress.Loopback, EtcdEndpoint = etcd ?? new(IPAddress.Loopback, 1) };
        Directory.CreateDirectory(this["units"]);
        (_supervisor, _requests) = Create();
    }

    public SteppedTime Time { get; } = new();

    public FakeChildren Children { get; } = new();

    public GuardLine? Guard { get; }

    /// <summary>The ID of the boot. After a change the next supervisor believes that the machine was restarted.</summary>
    public string Boot { get; set; } = "first";

    /// <summary>The messages that unitd logs for its operator.</summary>
    public List<string> Log { get; } = [];

    /// <summary>A path in the temporary directory of this host.</summary>
    public string this[string name] => Path.Combine(_directory, name);

    public async ValueTask DisposeAsync()
    {
        await EndAsync();
        if (_guardDescriptor is { } descriptor)
        {
            Close(descriptor);
        }

        _ending.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    /// <summary>Ends the supervisor in order, without a successor.</summary>
    public async Task EndAsync()
    {
        if (!_isOver)
        {
            _isOver = true;
            await StopLoopAsync();
            _supervisor.Dispose();
        }
    }

    public void Write(string unit, string text)
    {
        string path = Path.Combine(this["units"], unit);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
    }

    /// <summary>Loads a unit from a client instead of a file.</summary>
    public Task LoadAsync(string unit, string text) => DoAsync(new UnitdRequest { Verb = "load", Names = [unit], Text = text });

    /// <summary>Starts the supervisor, which starts the enabled units.</summary>
    public async Task BootAsync()
    {
        _running = _supervisor.RunAsync(_ending.Token);
        await SettleAsync();
    }

    /// <summary>Replaces the supervisor. All units keep running, and the next supervisor takes them over.</summary>
    /// <param name="isAsked">True if the supervisor was asked to end, as for an upgrade. Otherwise it is killed.</param>
    /// <param name="meanwhile">Runs between the two supervisors.</param>
    public async Task ReplaceSupervisorAsync(bool isAsked, Action? meanwhile = null)
    {
        Dictionary<string, string> files = [];
        int[] descriptors = _running.IsFaulted ? [] : await AskAsync(supervisor => supervisor.Units.All.OfType<SocketUnit>().SelectMany(socket => socket.Descriptors).ToArray());
        if (isAsked)
        {
            await AskAsync(supervisor => supervisor.Leave(ReadFiles));
        }

        await StopLoopAsync();
        if (!isAsked)
        {
            ReadFiles();
        }

        // A replaced supervisor does not clean up, whether it was asked to end or killed.
        _supervisor.Dispose();
        foreach (string path in Directory.GetFiles(this["state/run"], "*.json"))
        {
            File.Delete(path);
        }

        foreach (var (path, text) in files)
        {
            File.WriteAllText(path, text);
        }

        Array.ForEach([.. descriptors, .. _guardDescriptor is { } line ? (int[])[line] : []], Close);
        _ending.Dispose();
        _ending = new();
        meanwhile?.Invoke();
        (_supervisor, _requests) = Create();
        await BootAsync();

        void ReadFiles() => files = Directory.GetFiles(this["state/run"], "*.json").ToDictionary(path => path, File.ReadAllText);
    }

    public Task<UnitdReply> DoAsync(string verb, params string[] names) => DoAsync(new UnitdRequest { Verb = verb, Names = [.. names] });

    /// <summary>Sends a request, and waits for all immediate consequences.</summary>
    public async Task<UnitdReply> DoAsync(UnitdRequest request)
    {
        var reply = await _requests.AnswerAsync(request, CancellationToken.None).WaitAsync(_patience);
        await SettleAsync();
        return reply;
    }

    /// <summary>Begins a request that ends with its jobs.</summary>
    public Task<UnitdReply> BeginAsync(string verb, params string[] names) =>
        _requests.AnswerAsync(new UnitdRequest { Verb = verb, Names = [.. names], IsWaiting = true }, CancellationToken.None).WaitAsync(_patience);

    public async Task<T> AskAsync<T>(Func<UnitSupervisor, T> ask)
    {
        var answer = _supervisor.AskAsync(ask);
        if (await Task.WhenAny(answer, _running).WaitAsync(_patience) == _running)
        {
            await _running;
        }

        return await answer;
    }

    public IAsyncEnumerable<UnitRow> MonitorAsync() => _supervisor.MonitorAsync(CancellationToken.None);

    /// <summary>The active state and the sub state of each unit, for example <c>active/running</c>.</summary>
    public Task<string> StatesAsync(params string[] units) =>
        AskAsync(supervisor => string.Join(' ', units.Select(unit => supervisor.Units.Find(unit)!.State).Select(state => $"{state.ActiveState}/{state.SubState}")));

    public async Task<string?> ShowAsync(string unit, string property) =>
        (await DoAsync("show", unit)).Text.Split('\n').Where(line => line.StartsWith($"{property}=", StringComparison.Ordinal)).Select(line => line[(property.Length + 1)..]).SingleOrDefault();

    public Task<string[]> JournalAsync(string unit) => AskAsync(supervisor =>
        supervisor.JournalOf(supervisor.Units.Find(unit)!).ReadLast(100, JournalFilter.Everything).Lines.Select(line => line.Text).ToArray());

    public async Task ExitAsync(string command, int status = 0)
    {
        Children.Exit(command, status);
        await SettleAsync();
    }

    public async Task DieAsync(string command, int signal)
    {
        Children.Die(command, signal);
        await SettleAsync();
    }

    /// <summary>
    /// Sends a message as one of the processes of a service. The sender is the test process. The service needs NotifyAccess=all, and KillMode=none so that no
    /// signal reaches the test.
    /// </summary>
    public void Notify(string command, string message, params int[] descriptors)
    {
        var process = Children.Find(command);
        if (!File.ReadLines(process.Group).Contains($"{Environment.ProcessId}"))
        {
            File.AppendAllText(process.Group, $"{Environment.ProcessId}\n");
        }

        using var sender = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        string address = process.Variable("NOTIFY_SOCKET")!;
        sender.Connect(new UnixDomainSocketEndPoint(address.StartsWith('@') ? $"\0{address[1..]}" : address));
        Assert.Equal(message.Length, LocalSockets.Send((int)sender.Handle, Encoding.UTF8.GetBytes(message), descriptors));
    }

    /// <summary>
    /// Passes a message as if the command's own process had sent it. The kernel does not know this process, so the message does not use the socket.
    /// </summary>
    public async Task SayAsync(string command, string message)
    {
        var process = Children.Find(command);
        var fields = message.Split('\n').Select(line => line.Split('=', 2)).Select(pair => KeyValuePair.Create(pair[0], pair[^1])).ToArray();
        await AskAsync(supervisor => (supervisor.Units.Find(Path.GetFileName(Path.GetDirectoryName(process.Group))!) as ServiceUnit)?.TryNotify(process.Pid, fields));
        await SettleAsync();
    }

    /// <summary>Moves the clock. Each timer fires at its own time.</summary>
    public async Task PassAsync(TimeSpan time)
    {
        // The supervisor itself may look at something every two seconds.
        double most = Math.Max(10_000, time.TotalSeconds);
        var end = Time.GetUtcNow() + time;
        for (int fired = 0; Time.TryRingNext(end); fired++)
        {
            Assert.True(fired < most, "a timer fires without end");
            await SettleAsync();
        }
    }

    /// <summary>
    /// Passes four seconds, in which the supervisor makes a whole look at the host. It sets the timer of its next look on another thread,
    /// so the first period may pass before that timer exists.
    /// </summary>
    public async Task LookAsync()
    {
        var period = TimeSpan.FromSeconds(2);
        for (int round = 0; round < 2; round++)
        {
            await PassAsync(period);
            await Eventually.IsTrueAsync(() => Time.Awaited.Contains(period), () => "the supervisor plans no further look");
        }

        await SettleAsync();
    }

    /// <summary>Checks that no unit has a pending timer. Only the supervisor's own check every two seconds may be pending.</summary>
    public void AssertNothingIsAwaited() => Assert.All(Time.Awaited, pause => Assert.Equal(TimeSpan.FromSeconds(2), pause));

    /// <summary>Waits for a change that another thread reports to the supervisor.</summary>
    public async Task UntilAsync(string unit, string state)
    {
        string seen = "";
        for (int attempt = 0; attempt < 3000; attempt++)
        {
            seen = await StatesAsync(unit);
            if (seen == state)
            {
                return;
            }

            await Task.Delay(10);
        }

        Assert.Fail($"{unit} is {seen} and not {state}");
    }

    /// <summary>A step may add further steps to the end of the queue. Eight rounds are enough for all of them.</summary>
    private async Task SettleAsync()
    {
        for (int round = 0; round < 8; round++)
        {
            await AskAsync(_ => 0);
        }
    }

    private (UnitSupervisor Supervisor, UnitRequests Requests) Create()
    {
        _guardDescriptor = Guard?.TryOpen();
        Guard?.Begin();
        string groups = Directory.CreateDirectory(this["groups"]).FullName;
        var supervisor = new UnitSupervisor(
            _options with { Boot = Boot }, _guardDescriptor is { } line ? new GuardLink(line) : null, _ => Children, groups, new SpecifierContext { HostName = "h", BootId = Boot }, [], Time, Log.Add);
        return (supervisor, new UnitRequests(supervisor, Time, () => { }));
    }

    /// <summary>Closes the file like the end of a process. The number stays in use, because an object of the old supervisor may use it once more.</summary>
    private static void Close(int descriptor)
    {
        int nothing = LibC.Open("/dev/null", LibC.OpenReadWrite | LibC.OpenCloseOnExec, 0);
        Assert.Equal(descriptor, LibC.Duplicate(nothing, descriptor));
        Assert.Equal(0, LibC.Close(nothing));
    }

    private async Task StopLoopAsync()
    {
        await _ending.CancelAsync();
        await _running.WaitAsync(_patience).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
