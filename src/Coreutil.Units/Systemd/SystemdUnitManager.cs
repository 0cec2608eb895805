using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Units.Files;
using Tmds.DBus.Protocol;

namespace Coreutil.Units.Systemd;

/// <summary>The connection to systemd, and the directory for fleet's unit files.</summary>
public sealed record SystemdOptions
{
    public required string UnitsDirectory { get; init; }

    /// <summary>True for the manager of the current user. False for the manager of the machine.</summary>
    public bool IsUser { get; init; }

    /// <summary>The <c>OOMScoreAdjust=</c> of the services that set none. Null: systemd's default.</summary>
    public int? OomScore { get; init; }

    /// <summary>Reads an environment variable with a bus address.</summary>
    public required Func<string, string?> Variable { get; init; }
}

/// <summary>Runs units with systemd, by the same calls as upstream fleet. It links unit files at runtime, and does not wait for jobs.</summary>
public sealed class SystemdUnitManager : IUnitManager, IDisposable
{
    /// <summary>An unload waits this long for the stop. The next pass of the agent then tries again.</summary>
    private static readonly TimeSpan _stopPatience = TimeSpan.FromSeconds(2);

    private readonly SystemdOptions _options;
    private readonly TimeProvider _time;
    private readonly SystemdBus _bus;
    private readonly SystemdManagerCalls _calls;
    private readonly StartResults _starts;
    private readonly SystemdRuns _runs;
    private readonly SystemdEnds _ends;
    private readonly DefaultDropIns _dropIns;
    private bool _isHostStopping;
    private TaskCompletionSource _changed = NewSignal();

    // By object path, with the last count of restarts that systemd reported. A unit is watched from its first read until it is unloaded.
    private readonly ConcurrentDictionary<string, (string Name, int Restarts)> _watched = new(StringComparer.Ordinal);

    // For each watched service: whether its last signal has told a failure, and whether the run before its last restart has ended well.
    private readonly ConcurrentDictionary<string, (bool HasFailed, bool WasClean)> _results = new(StringComparer.Ordinal);

    // For each watched unit: the time of its last change of state, and its job.
    private readonly ConcurrentDictionary<string, (ulong Time, uint Job)> _lastChanges = new(StringComparer.Ordinal);

    public SystemdUnitManager(SystemdOptions options, TimeProvider time)
    {
        _options = options;
        _time = time;
        _starts = new(Path.Combine(options.UnitsDirectory, ".starts"), options.IsUser);
        _bus = new SystemdBus(SystemdSocket.Candidates(options.IsUser, options.Variable), OnSignal, time);
        _calls = new SystemdManagerCalls(_bus);
        _runs = new(_bus, options, time);
        _ends = new(_bus, options);
        _dropIns = new(options);
    }

    /// <summary>Known after <see cref="PingAsync"/>. It cannot change afterwards, because a soft reboot ends this process.</summary>
    public uint SoftReboots { get; private set; }

    /// <summary>CREDENTIALS_TOTAL_SIZE_MAX in systemd's source.</summary>
    public long CredentialsLimit => 1 << 20;

    /// <summary>Sends harmless calls, so that fleetd reports an unreachable systemd when it starts.</summary>
    public async Task PingAsync(CancellationToken cancel)
    {
        await CallAsync("reach systemd", "", () => _calls.ListAsync(["-.slice"], cancel));
        SoftReboots = await CallAsync("count its soft reboots", "", () => _calls.CountSoftRebootsAsync(cancel));
    }

    /// <summary>Lets the services that are loaded from now on find the links to this program in a directory.</summary>
    public async Task OfferProgramsAsync(string directory, string program, CancellationToken cancel)
    {
        const string Name = "PATH=";
        string[] variables = await CallAsync("read its PATH", "", () => _bus.ReadManagerTextsAsync("Environment", cancel));
        string? path = Array.Find(variables, variable => variable.StartsWith(Name, StringComparison.Ordinal));
        _dropIns.SearchPath = ProgramLinks.PutFirst(directory, program, path?[Name.Length..]);
    }

    public async Task LoadAsync(string name, string normalisedText, CancellationToken cancel)
    {
        string path = PathOf(name);
        Directory.CreateDirectory(_options.UnitsDirectory);
        string half = path + ".new";
        await File.WriteAllTextAsync(half, normalisedText, cancel);
        File.SetUnixFileMode(half, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead);
        File.Move(half, path, overwrite: true);
        try
        {
            await CallAsync("link", name, () => _calls.LinkRuntimeAsync(path, cancel));
            bool hasInstall = UnitFileParser.Parse(normalisedText) is UnitFileResult.Parsed parsed && parsed.File.HasSection("Install");
            if (hasInstall && !await CallAsync("enable", name, () => _calls.EnableRuntimeAsync(path, cancel)))
            {
                throw new SystemdException($"{name} has an [Install] section that installs nothing");
            }

            _dropIns.Write(name, normalisedText);
        }
        catch (SystemdException)
        {
            // systemd refused the file. Remove it, because it would otherwise count as a loaded unit.
            File.Delete(path);
            throw;
        }
    }

    public async Task<LastRun> UnloadAsync(string name, CancellationToken cancel)
    {
        await IgnoreUnknownAsync(() => _calls.StopAsync(name, cancel), "stop", name);
        bool isDown = await IsDownWithinAsync(name, _stopPatience, cancel);
        if (!isDown && _isHostStopping)
        {
            // The next attempt could not see the end, because its own stop waits for its turn again.
            await CallAsync("stop", name, () => EndDeadlockAsync(name, cancel));
            isDown = await IsDownWithinAsync(name, _stopPatience, cancel);
        }

        if (!isDown)
        {
            throw new SystemdException($"{name} is still stopping: its file is removed when it is down");
        }

        // systemd keeps the last run only of a unit that has failed.
        var rows = await CallAsync("read the state of", name, () => _calls.ListAsync([name], cancel));
        var last = rows is [{ State.Activity: Activity.Failed }] ? await ReadLastRunAsync(name, cancel) : default;
        await CallAsync("unlink", name, () => _calls.DisableRuntimeAsync(name, cancel));
        await ResetFailedAsync(name, cancel);
        _starts.Jobs.Remove(name);
        _ends.Forget(name);
        _dropIns.Remove(name);
        _results.TryRemove(SystemdManagerCalls.ObjectPath(name), out _);
        File.Delete(PathOf(name));
        _watched.TryRemove(SystemdManagerCalls.ObjectPath(name), out _);
        _lastChanges.TryRemove(SystemdManagerCalls.ObjectPath(name), out _);
        return last;
    }

    public Task ReloadAsync(CancellationToken cancel) => CallAsync("reload unit files", "", () => _calls.ReloadAsync(cancel));

    public async Task StartAsync(string name, CancellationToken cancel)
    {
        _starts.Jobs.Reset(name);
        _starts.Jobs.Follow(name, await CallAsync("start", name, () => _calls.StartAsync(name, cancel)));
    }

    public Task ResetFailedAsync(string name, CancellationToken cancel) =>
        IgnoreUnknownAsync(() => _calls.ResetFailedAsync(name, cancel), "reset", name);

    public Task StopAsync(string name, CancellationToken cancel)
    {
        _starts.Jobs.Reset(name);
        return CallAsync("stop", name, () => _calls.StopAsync(name, cancel));
    }

    public async Task<ImmutableDictionary<string, UnitState>> ReadStatesAsync(ImmutableArray<string> names, CancellationToken cancel)
    {
        if (names.Length == 0)
        {
            return ImmutableDictionary<string, UnitState>.Empty;
        }

        foreach (string name in names)
        {
            _watched.TryAdd(SystemdManagerCalls.ObjectPath(name), (name, 0));
        }

        var known = names.Distinct(StringComparer.Ordinal).ToDictionary(name => name, _starts.Jobs.Of, StringComparer.Ordinal);
        var rows = (await CallAsync("read states", "", () => _calls.ListAsync(names, cancel))).ToLookup(row => row.Name);
        var states = ImmutableDictionary.CreateBuilder<string, UnitState>(StringComparer.Ordinal);
        foreach (var (name, start) in known)
        {
            var row = rows[name].FirstOrDefault();
            states[name] = (row?.State.WithJob(row.JobType) ?? UnitState.NotFound) with
            {
                Restarts = _watched.GetValueOrDefault(SystemdManagerCalls.ObjectPath(name)).Restarts,
                IsRestartClean = _results.GetValueOrDefault(SystemdManagerCalls.ObjectPath(name)).WasClean,
                LastStart = row is null ? StartResult.Pending : await _starts.FindAsync(row, start, cancel),
            };
        }

        return states.ToImmutable();
    }

    public Task<LastRun> ReadLastRunAsync(string service, CancellationToken cancel) =>
        CallAsync("read the last run of", service, () => _runs.ReadLastRunAsync(service, cancel));

    public Task<bool> WasSkippedAsync(string name, DateTimeOffset requested, CancellationToken cancel) =>
        CallAsync("read the conditions of", name, () => _runs.WasSkippedAsync(name, requested, cancel));

    public Task<TimerTimes> ReadTimerAsync(string timer, CancellationToken cancel) =>
        CallAsync("read the times of", timer, () => _runs.ReadTimerAsync(timer, cancel));

    public void SetLastTrigger(string timer, DateTimeOffset time) => _runs.Stamps.Write(timer, time);

    public Task<UnitEnd> ReadEndAsync(string name, CancellationToken cancel) =>
        CallAsync("read the end of", name, () => _ends.ReadAsync(name, cancel));

    public Task<ImmutableArray<int>> ReadProcessesAsync(string name, CancellationToken cancel) =>
        CallAsync("list the processes of", name, () => _calls.ListProcessesAsync(name, cancel));

    public Task<ImmutableDictionary<string, string>> ReadEnvironmentAsync(string service, CancellationToken cancel) =>
        CallAsync("read the environment of", service, () => SystemdEnvironment.ReadAsync(_bus, service, _options.IsUser, cancel));

    public async Task<ImmutableDictionary<string, string>> ReadLoadedUnitsAsync(CancellationToken cancel)
    {
        var units = ImmutableDictionary.CreateBuilder<string, string>(StringComparer.Ordinal);
        if (!Directory.Exists(_options.UnitsDirectory))
        {
            return units.ToImmutable();
        }

        foreach (string path in Directory.EnumerateFiles(_options.UnitsDirectory))
        {
            string name = Path.GetFileName(path);
            if (name.Contains('.', StringComparison.Ordinal) && UnitName.AgentTypes.Contains(UnitName.Suffix(name)))
            {
                units[name] = await File.ReadAllTextAsync(path, cancel);
            }
        }

        return units.ToImmutable();
    }

    public Task<UnitStatusText> ReadStatusAsync(string name, CancellationToken cancel) =>
        HostCommand.RunAsync("systemctl", [.. Scope, "status", "-l", "--no-pager", name], HostCommand.JournalDeadline, cancel);

    public IAsyncEnumerable<string> ReadJournalAsync(string name, JournalQuery query, CancellationToken cancel) => JournalLines.ReadAsync(
        [
            .. Scope, _options.IsUser ? "--user-unit" : "--unit", name, "--no-pager", "-n", query.Since is null ? query.Lines.ToString(CultureInfo.InvariantCulture) : "all",
            .. query.Since is { } since ? (string[])[string.Create(CultureInfo.InvariantCulture, $"--since=@{since.ToUnixTimeSeconds()}")] : [],
            .. query.Until is { } until ? (string[])[$"--until=@{until.ToUnixTimeSeconds()}"] : [],
            .. query.IsFollowing ? (string[])["-f"] : [],
            .. query.IsJson ? (string[])["--output=json", "--all", "--output-fields=MESSAGE,UNIT,USER_UNIT,_LINE_BREAK,PODMAN_EVENT"] : [],
        ],
        cancel);

    public async Task WaitForChangeAsync(TimeSpan atMost, CancellationToken cancel)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        await Task.WhenAny(_changed.Task, Task.Delay(atMost, _time, limit.Token));
        await limit.CancelAsync();
        cancel.ThrowIfCancellationRequested();
        _changed = _changed.Task.IsCompleted ? NewSignal() : _changed;
    }

    public static async Task RebootAsync(CancellationToken cancel)
    {
        // The shutdown may end systemctl with a signal before that has answered.
        if (await HostCommand.RunAsync("systemctl", ["reboot"], TimeSpan.FromMinutes(10), cancel) is { ExitCode: > 0 and < 128 } refusal)
        {
            throw new SystemdException($"systemctl reboot ended with {refusal.ExitCode}: {refusal.Text.Trim()}");
        }
    }

    public async Task<bool> IsHostStoppingAsync(CancellationToken cancel)
    {
        try
        {
            // Ask the manager of the machine even if units belong to a user, because both stop together.
            // systemd sends SIGTERM to all processes of a stopping service. That can end the first systemctl before it has answered.
            const int MostTries = 5;
            for (int tries = 1; ; tries++)
            {
                var answer = await HostCommand.RunAsync("systemctl", ["is-system-running"], TimeSpan.FromMinutes(2), cancel);
                string state = answer.Text.Trim();
                if (state is "stopping" or "running" or "degraded" || tries == MostTries)
                {
                    _isHostStopping = state == "stopping";
                    return _isHostStopping;
                }
            }
        }
        catch (SystemdException)
        {
            return false;
        }
    }

    public void Dispose() => _bus.Dispose();

    private string[] Scope => _options.IsUser ? ["--user"] : [];

    private string PathOf(string name) => Path.GetFullPath(Path.Combine(_options.UnitsDirectory, name));

    /// <summary>
    /// In a shutdown systemd stops sockets, paths and mounts only after all services, and so after this process, which waits for them.
    /// That is the case when no job runs but our own stop. Our units still keep their order among each other.
    /// </summary>
    private async Task EndDeadlockAsync(string name, CancellationToken cancel)
    {
        string[] own = (SmallFile.TryReadText("/proc/self/cgroup") ?? "").Split('/', '\n');
        var jobs = await _calls.ListJobsAsync(cancel);
        string[] later =
            (await _bus.ReadPropertiesAsync(SystemdManagerCalls.ObjectPath(name), "Unit", cancel))["Before"].GetArray<string>();
        bool isStuck = jobs.TrueForAll(job => !job.IsRunning || own.Contains(job.Unit));
        if (isStuck && !jobs.Exists(job => later.Contains(job.Unit) && File.Exists(PathOf(job.Unit))))
        {
            await _calls.StopOutOfTurnAsync(name, cancel);
        }
    }

    private async Task<bool> IsDownWithinAsync(string name, TimeSpan patience, CancellationToken cancel)
    {
        long begin = _time.GetTimestamp();
        for (; ; )
        {
            var rows = await CallAsync("read the state of", name, () => _calls.ListAsync([name], cancel));
            if (rows is [{ JobId: 0, State.ActiveState: "inactive" or "failed" }] or [])
            {
                return true;
            }

            if (_time.GetElapsedTime(begin) > patience)
            {
                return false;
            }

            await Task.Delay(TimeSpan.FromMilliseconds(20), _time, cancel);
        }
    }

    /// <summary>Returns after a change of a watched unit, or after systemd has restarted itself.</summary>
    private void OnSignal(Message signal)
    {
        _ends.Signals.OnSignal(signal);
        string path = signal.MemberAsString == "JobRemoved" ? OnJobRemoved(signal) : signal.PathAsString!;
        bool isNews = signal.MemberAsString switch
        {
            "PropertiesChanged" => _watched.ContainsKey(path) && OnPropertiesChanged(path, signal),
            "JobRemoved" => _watched.ContainsKey(path),
            "Reloading" or "NameOwnerChanged" => true,
            _ => false,
        };
        if (isNews)
        {
            _changed.TrySetResult();
        }
    }

    /// <summary>systemd tells a failure before the restart that follows, and then forgets it.</summary>
    private void NoteResult(string path, bool hasFailed, long newRestarts)
    {
        var known = _results.GetValueOrDefault(path);
        bool wasClean = newRestarts == 1 && !hasFailed && !known.HasFailed;
        _results[path] = (hasFailed, newRestarts == 0 ? known.WasClean : wasClean);
    }

    private void CountRestarts(string path, int restarts)
    {
        if (_watched.TryGetValue(path, out var unit) && _watched.TryUpdate(path, (unit.Name, restarts), unit) && restarts > unit.Restarts)
        {
            _starts.Jobs.OnRestarted(unit.Name);
        }
    }

    /// <summary>
    /// Returns true if the unit has really changed. systemd loads an inactive unit anew for each read, and then sends this signal for all
    /// units that it depends on. So each read would cause the next one.
    /// </summary>
    private bool OnPropertiesChanged(string path, Message signal)
    {
        var reader = signal.GetBodyReader();
        bool isGeneric = reader.ReadString() == "org.freedesktop.systemd1.Unit";
        var properties = reader.ReadDictionaryOfStringToVariantValue();
        if (properties.TryGetValue("NRestarts", out var restarts))
        {
            int before = _watched.GetValueOrDefault(path).Restarts;
            bool hasFailed = properties.TryGetValue("Result", out var result) && result.GetString() != "success";
            NoteResult(path, hasFailed, restarts.GetUInt32() - before);
            CountRestarts(path, (int)restarts.GetUInt32());
            return restarts.GetUInt32() != before;
        }

        if (!properties.TryGetValue("StateChangeTimestampMonotonic", out var time) || !properties.TryGetValue("Job", out var job))
        {
            return isGeneric;
        }

        var change = (time.GetUInt64(), job.GetItem(0).GetUInt32());
        bool isNew = _lastChanges.GetValueOrDefault(path) != change;
        _lastChanges[path] = change;
        return isNew;
    }

    /// <summary>Returns the object path of the job's unit.</summary>
    private string OnJobRemoved(Message signal)
    {
        var reader = signal.GetBodyReader();
        uint job = reader.ReadUInt32();
        reader.ReadObjectPathAsString();
        string unit = reader.ReadString();
        _starts.Jobs.OnRemoved(unit, job, reader.ReadString());
        return SystemdManagerCalls.ObjectPath(unit);
    }

    private static async Task IgnoreUnknownAsync(Func<Task> call, string what, string name)
    {
        try
        {
            await call();
        }
        catch (DBusErrorReplyException unknown) when (unknown.ErrorName == SystemdManagerCalls.NoSuchUnit)
        {
            // The unit is not loaded, so there is nothing to do.
        }
        catch (DBusExceptionBase failure)
        {
            throw Explain(what, name, failure);
        }
    }

    private static async Task CallAsync(string what, string name, Func<Task> call)
    {
        try
        {
            await call();
        }
        catch (DBusExceptionBase failure)
        {
            throw Explain(what, name, failure);
        }
    }

    private static async Task<T> CallAsync<T>(string what, string name, Func<Task<T>> call)
    {
        try
        {
            return await call();
        }
        catch (DBusExceptionBase failure)
        {
            throw Explain(what, name, failure);
        }
    }

    private static SystemdException Explain(string what, string name, DBusExceptionBase failure) =>
        new($"systemd cannot {what}{(name.Length > 0 ? $" {name}" : "")}: {(failure as DBusErrorReplyException)?.ErrorMessage ?? failure.Message}", failure);

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);
}
