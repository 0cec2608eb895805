using System.Collections.Concurrent;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Journal;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Mounts;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.Units;

namespace Coreutil.Tests.Supervisor.Units;

/// <summary>systemd.automount(5). The test plays the role of the kernel and of the mount unit's jobs.</summary>
public sealed class AutomountUnitTests : IDisposable, IAutofs
{
    private const int HostDown = 112;
    private const int NoSuchDevice = 19;

    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-").FullName;
    private readonly SteppedTime _time = new();
    private readonly DescriptorWatch _watch = new();
    private readonly ConcurrentQueue<Action> _steps = [];
    private readonly ConcurrentQueue<string> _log = [];
    private readonly List<Point> _points = [];
    private readonly PassiveUnit _mount;
    private AutomountUnit _unit;
    private bool _isRefused;

    public AutomountUnitTests()
    {
        _mount = new PassiveUnit(new UnitDefinition { Name = "x.mount", StartLimitBurst = 0 }, _time);
        _unit = Create();
    }

    public void Dispose()
    {
        _unit.Forget();
        _watch.Dispose();
        _points.ForEach(point => point.Dispose());
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public void Waiting_processes_are_answered_once_for_each_mount_and_unmount()
    {
        _unit.TryStart();
        Assert.Equal(("waiting", "mount"), (_unit.State.SubState, Log));
        for (uint time = 1; time <= 3; time++)
        {
            Ask(time);
            Ask(10 + time);
            Assert.Equal(("running", "start x.mount start x.mount"), (_unit.State.SubState, Log));
            Arrive(isActive: true);
            Assert.Equal($"{time}:0 {10 + time}:0", Log);

            Ask(20 + time, isExpiry: true);
            Assert.Equal("stop x.mount", Log);
            Arrive(isActive: false);
            Assert.Equal(("waiting", $"{20 + time}:0"), (_unit.State.SubState, Log));
        }
    }

    // While the mount unit has a job, its present state may be temporary.
    [Fact]
    public void Waiting_processes_are_answered_after_the_job_of_the_mount()
    {
        _unit.TryStart();
        Ask(1);
        HasJob = true;
        Arrive(isActive: true);
        Assert.Equal("mount start x.mount", Log);

        HasJob = false;
        _unit.OnTriggeredJobEnded(_mount);

        Assert.Equal("1:0", Log);
    }

    [Fact]
    public void A_failed_mount_is_an_error_for_waiting_processes_and_can_succeed_later()
    {
        _unit.TryStart();
        Ask(1);
        _unit.OnTriggeredJobEnded(_mount);
        Assert.Equal(("waiting", $"mount start x.mount 1:{NoSuchDevice}"), (_unit.State.SubState, Log));

        Ask(2);
        Arrive(isActive: true);

        Assert.Equal(("running", "start x.mount 2:0"), (_unit.State.SubState, Log));
    }

    [Fact]
    public void A_file_system_in_use_stays_mounted()
    {
        _unit.TryStart();
        Ask(1);
        Arrive(isActive: true);
        Ask(2, isExpiry: true);
        _ = Log;

        _unit.OnTriggeredJobEnded(_mount);

        Assert.Equal(("running", $"2:{NoSuchDevice}"), (_unit.State.SubState, Log));
    }

    // TimeoutIdleSec=: systemd checks three times within this time.
    [Fact]
    public void Idle_file_systems_are_checked_while_one_is_mounted()
    {
        _unit.TryStart();
        Pass(30);
        for (int life = 0; life < 2; life++)
        {
            Ask(1);
            Arrive(isActive: true);
            _ = Log;
            Pass(7);
            Assert.Equal("look look", Log);

            Ask(2, isExpiry: true);
            Pass(30);
            Arrive(isActive: false);
            Pass(30);
            Assert.Equal("stop x.mount 2:0", Log);
        }

        Assert.Empty(_time.Awaited);
    }

    [Fact]
    public void Nobody_looks_for_idle_users_after_a_stop()
    {
        _unit.TryStart();
        Ask(1);
        Arrive(isActive: true);
        Assert.NotEmpty(_time.Awaited);

        _unit.Stop(isRestart: false);

        Assert.Empty(_time.Awaited);
    }

    [Fact]
    public void A_stop_releases_waiting_processes_and_unmounts_the_automount()
    {
        for (uint life = 1; life <= 2; life++)
        {
            _unit.TryStart();
            Ask(life);
            _unit.Stop(isRestart: false);

            Assert.Equal(("inactive", $"mount start x.mount {life}:{HostDown} unmount"), (_unit.State.ActiveState, Log));
            Arrive(isActive: true);
            Arrive(isActive: false);
            Assert.Equal("", Log);
            Assert.Empty(_time.Awaited);
        }
    }

    [Fact]
    public void An_automount_that_was_unmounted_from_outside_has_failed()
    {
        _unit.TryStart();
        _points[^1].Say(null);
        Settle();

        Assert.Equal(("failed", ServiceResult.Unmounted), (_unit.State.ActiveState, _unit.Result));
        _unit.TryStart();
        Assert.Equal(("waiting", ServiceResult.Success, "mount unmount mount"), (_unit.State.SubState, _unit.Result, Log));
    }

    [Fact]
    public void A_refused_mount_fails_the_automount_or_its_start()
    {
        _isRefused = true;
        _unit.TryStart();
        Assert.Equal(("failed", ServiceResult.Resources, ""), (_unit.State.ActiveState, _unit.Result, Log));

        _isRefused = false;
        _unit.TryStart();
        _isRefused = true;
        Ask(1);

        Assert.Equal(("failed", ServiceResult.Resources, $"mount start x.mount 1:{HostDown} unmount"), (_unit.State.ActiveState, _unit.Result, Log));
    }

    // The kernel has already released the processes that waited for the previous supervisor.
    [Fact]
    public void The_next_supervisor_answers_new_requests()
    {
        _unit.TryStart();
        Ask(1);
        _ = Log;
        var memory = _unit.Remember();
        _unit = Create();
        _unit.Recall(memory);
        Assert.Equal(("running", "take over"), (_unit.State.SubState, Log));

        Ask(2);
        Arrive(isActive: true);
        Assert.Equal("start x.mount 2:0", Log);
        Pass(3);

        Assert.Equal("look", Log);
    }

    [Fact]
    public void The_next_supervisor_ignores_a_stopped_automount()
    {
        _unit.TryStart();
        _unit.Stop(isRestart: false);
        _ = Log;
        var memory = _unit.Remember();

        _unit = Create();
        _unit.Recall(memory);

        Assert.Equal(("inactive", ""), (_unit.State.ActiveState, Log));
        Assert.Empty(_time.Awaited);
    }

    private bool HasJob { get; set; }

    /// <summary>The requests to the kernel and to the mount unit since the last read.</summary>
    private string Log
    {
        get
        {
            string log = string.Join(' ', _log);
            _log.Clear();
            return log;
        }
    }

    IAutofsMount IAutofs.Mount(string where, string? extraOptions, TimeSpan? timeout) => _isRefused ? throw new IOException("refused") : Add("mount");

    IAutofsMount IAutofs.TakeOver(string where, TimeSpan? timeout) => Add("take over");

    private Point Add(string what)
    {
        _log.Enqueue(what);
        _points.Add(new Point(_log));
        return _points[^1];
    }

    private AutomountUnit Create() => new(
        new UnitDefinition
        {
            Name = "x.automount",
            StartLimitBurst = 0,
            Automount = new() { Where = Path.Combine(_directory, "x"), Mount = "x.mount", IdleTimeout = TimeSpan.FromSeconds(9) },
        },
        new TriggerHost
        {
            Time = _time,
            Startup = _time.GetUtcNow(),
            StateDirectory = _directory,
            Journals = new UnitJournals(_directory, "boot", _time),
            Post = _steps.Enqueue,
            Find = _ => _mount,
            HasJob = _ => HasJob,
            InstancesOf = _ => 0,
            Start = name => Ask("start", name),
            Stop = name => Ask("stop", name),
        },
        _watch,
        this);

    private string? Ask(string verb, string name)
    {
        _log.Enqueue($"{verb} {name}");
        return _isRefused ? "refused" : null;
    }

    /// <summary>The kernel requests the file system, or its unmount.</summary>
    private void Ask(uint token, bool isExpiry = false)
    {
        _points[^1].Say(new AutofsRequest(token, isExpiry, Environment.ProcessId));
        Settle();
    }

    private void Arrive(bool isActive)
    {
        if (isActive)
        {
            _mount.TryStart();
        }
        else
        {
            _mount.Stop(isRestart: false);
        }

        _unit.OnTriggeredChanged(_mount);
    }

    /// <summary>Waits for a step from the watch, which uses its own thread.</summary>
    private void Settle()
    {
        Assert.True(SpinWait.SpinUntil(() => !_steps.IsEmpty, TimeSpan.FromMinutes(1)), "the watch does not read the request");
        RunSteps();
    }

    private void Pass(int seconds)
    {
        var end = _time.GetUtcNow().AddSeconds(seconds);
        while (_time.TryRingNext(end))
        {
            RunSteps();
        }
    }

    private void RunSteps()
    {
        while (_steps.TryDequeue(out var step))
        {
            step();
        }
    }

    /// <summary>An automount point for which the test plays the role of the kernel.</summary>
    private sealed unsafe class Point : IAutofsMount, IDisposable
    {
        private readonly ConcurrentQueue<AutofsRequest?> _requests = [];
        private readonly ConcurrentQueue<string> _log;
        private readonly int _kernel;

        public Point(ConcurrentQueue<string> log)
        {
            int* ends = stackalloc int[2];
            Assert.Equal(0, LibC.Pipe(ends, LibC.OpenCloseOnExec));
            (_log, Pipe, _kernel) = (log, ends[0], ends[1]);
        }

        public int Pipe { get; }

        public void Say(AutofsRequest? request)
        {
            _requests.Enqueue(request);
            byte one = 1;
            Assert.Equal(1, LibC.Write(_kernel, &one, 1));
        }

        public AutofsRequest? TryRead()
        {
            byte one;
            Assert.Equal(1, LibC.Read(Pipe, &one, 1));
            return _requests.TryDequeue(out var request) ? request : null;
        }

        public void Answer(uint token, int error) => _log.Enqueue($"{token}:{error}");

        public void BeginExpiring() => _log.Enqueue("look");

        public void Unmount() => _log.Enqueue("unmount");

        public void Dispose()
        {
            Assert.Equal(0, LibC.Close(Pipe));
            Assert.Equal(0, LibC.Close(_kernel));
        }
    }
}
