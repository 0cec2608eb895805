using Coreutil.Core.Files;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Metrics;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Settings;
using Coreutil.Units;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet;

/// <summary>
/// A machine of the fleet with its API sockets. The applets fleetd and node run it. A new configuration replaces the server behind the sockets. Clients that
/// connect during the change wait for a moment and are not refused.
/// </summary>
public sealed class FleetDaemon : IAsyncDisposable
{
    /// <summary>The paths of <see cref="AnswerMachine"/> begin with this. They are the machines' own protocol, and no public API.</summary>
    public const string MachinePath = "/coreutil/";

    private static readonly TimeSpan _sideRetry = TimeSpan.FromSeconds(2);

    private readonly IUnitManager _manager;
    private readonly ILogger _log;
    private readonly TimeProvider _time;
    private readonly FileStream _lock;
    private readonly SemaphoreSlim _turn = new(1);
    private readonly MetricsPort _metrics;
    private readonly CancellationTokenSource _ending = new();
    private RosterWatch? _roster;
    private FleetConfig _config;

    // The configuration of the open sockets. After a partly failed reload it differs from _config.
    private FleetConfig _opened;
    private FleetApiServer? _sockets;
    private string[] _sideFaults = [];
    private Task _retrying = Task.CompletedTask;
    private TaskCompletionSource<FleetServer> _server = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private TaskCompletionSource _replaced = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private bool _isDisposed;

    private FleetDaemon(FleetConfig config, IUnitManager manager, FileStream locked, ILogger log, TimeProvider time)
    {
        (_config, _opened, _manager, _lock, _log, _time) = (config, config, manager, locked, log, time);
        _metrics = new(config.MetricsListen, ReadMetricsAsync);
    }

    /// <summary>Null if the configuration has no <c>roster_file</c>.</summary>
    public RosterWatch? Roster => _roster;

    /// <summary>Null unless this machine is the engine, and its view is current.</summary>
    public RegistrySnapshot? RegistryOfLeader => _server.Task is { IsCompletedSuccessfully: true } up ? up.Result.RegistryOfLeader : null;

    /// <summary>Answers what a machine of the roster asks for itself. The answer may outlast the removal of that machine.</summary>
    public Func<HttpContext, Host, Task>? AnswerMachine { get; set; }

    /// <summary>True if the daemon has ended because this machine was removed from the cluster.</summary>
    public bool IsRemoved =>
        _server.Task is { IsCompletedSuccessfully: true, Result.Completion.Exception.InnerException: MachineRemovedException };

    /// <summary>False if only a new process would help. It is true during a start and a reload, however long they take.</summary>
    public bool IsAlive => _server.Task is not { IsCompletedSuccessfully: true, Result.IsHung: true };

    /// <summary>Opens the API, then starts all other parts.</summary>
    /// <param name="config">The configuration.</param>
    /// <param name="manager">The unit manager of this machine.</param>
    /// <param name="prepare">Runs after the API is open and before any unit is touched. If the daemon cannot listen, nothing has been started.</param>
    /// <param name="log">The log.</param>
    /// <param name="time">The clock.</param>
    /// <param name="cancel">Cancels the start.</param>
    /// <exception cref="FleetStartException">The configuration cannot be used.</exception>
    public static async Task<FleetDaemon> StartAsync(
        FleetConfig config, IUnitManager manager, Func<CancellationToken, Task> prepare, ILogger log, TimeProvider time, CancellationToken cancel)
    {
        var daemon = new FleetDaemon(config, manager, Lock(config.StateDirectory), log, time);
        try
        {
            TellIgnored(config, log);
            daemon._roster = ReadRoster(config);
            daemon._sockets = await FleetApiServer.StartAsync(config, daemon.AnswerAsync, log, cancel, daemon._roster);
            await daemon.OpenSideFeaturesAsync();
            await prepare(cancel);
            daemon._server.SetResult(FleetServer.Start(config, manager, log, time, roster: daemon._roster));
            daemon._retrying = daemon.RetrySideFeaturesAsync(daemon._ending.Token);
            return daemon;
        }
        catch (Exception failure) when (failure is FleetStartException or OperationCanceledException)
        {
            await daemon.CloseAsync();
            throw;
        }
    }

    /// <summary>Returns when a part of the daemon failed unexpectedly.</summary>
    public async Task WaitForFailureAsync(CancellationToken cancel)
    {
        for (; ; )
        {
            var replaced = _replaced.Task;
            var server = await _server.Task.WaitAsync(cancel);
            await Task.WhenAny(server.Completion, replaced).WaitAsync(cancel);
            if (!replaced.IsCompleted)
            {
                await server.Completion;
                return;
            }
        }
    }

    /// <summary>
    /// Continues with another configuration. Units and registration stay unchanged, and so do the sockets if their settings are the same. The new server reads
    /// its files while the old one still works, so an unusable configuration changes nothing.
    /// </summary>
    /// <returns>True if the sockets match the configuration. Otherwise the log contains the reason.</returns>
    /// <exception cref="FleetStartException">Neither the new nor the old sockets can be opened. This process must end.</exception>
    public async Task<bool> ReloadAsync(FleetConfig config, CancellationToken cancel)
    {
        await _turn.WaitAsync(cancel);
        try
        {
            _log.RestartingComponents();
            TellIgnored(config, _log);
            if (await TryPrepareAsync(KeepBound(config)) is var (server, used))
            {
                await ReplaceAsync(server, used, cancel);
                if (await _metrics.TryMoveAsync(config.MetricsListen) is { } refusal)
                {
                    _log.ReloadRefused(refusal);
                }
            }

            await OpenSideFeaturesAsync();
            return FleetApiServer.IsSame(_opened, config) && Equals(_metrics.Wanted, config.MetricsListen);
        }
        finally
        {
            _turn.Release();
        }
    }

    public async Task<string> DumpStateAsync() => (await _server.Task).DumpState();

    /// <summary>Ends normally. It stops and unregisters this machine's units, or leaves them running (leave_running).</summary>
    public async ValueTask DisposeAsync()
    {
        if (_isDisposed)
        {
            return;
        }

        _isDisposed = true;
        await _ending.CancelAsync();
        await _retrying.EndAsync();
        await _turn.WaitAsync();
        if (_sockets is not null)
        {
            await _sockets.DisposeAsync();
            _sockets = null;
        }

        await _metrics.CloseAsync();

        // A host that shuts down stops its units anyway. They may start elsewhere as soon as they have stopped.
        bool isStaying = !await _manager.IsHostStoppingAsync(CancellationToken.None) && _config.LeaveRunning;

        // After an internal error, the service manager starts fleetd again. Until then the units must continue.
        var server = await _server.Task;
        var mode = server.Completion.IsFaulted ? LeaveMode.HandOver : isStaying ? LeaveMode.Keep : LeaveMode.Purge;
        await server.StopAsync(IsRemoved ? LeaveMode.Purge : mode);
        await CloseAsync();
    }

    private async Task<(FleetServer Server, FleetConfig Config)?> TryPrepareAsync(FleetConfig config)
    {
        try
        {
            var server = FleetServer.Prepare(config, _manager, _log, _time, roster: _roster);
            var used = await ReopenAsync(config);
            if (ReferenceEquals(used, config))
            {
                return (server, config);
            }

            await server.DisposeAsync();
            return (FleetServer.Prepare(used, _manager, _log, _time, roster: _roster), used);
        }
        catch (FleetStartException refused) when (_sockets is not null)
        {
            _log.ReloadRefused(refused.Message);
            return null;
        }
    }

    private async Task ReplaceAsync(FleetServer after, FleetConfig config, CancellationToken cancel)
    {
        var before = await _server.Task;
        var next = new TaskCompletionSource<FleetServer>(TaskCreationOptions.RunContinuationsAsynchronously);
        _server = next;
        _replaced.SetResult();
        _replaced = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await before.StopAsync(LeaveMode.HandOver);
        after.Begin();
        _config = config;
        try
        {
            // Do not refuse waiting clients only because the new registration takes a moment.
            await after.WaitUntilServingAsync(3 * config.EtcdRequestTimeout, cancel);
        }
        finally
        {
            next.SetResult(after);
        }
    }

    private async Task AnswerAsync(HttpContext http)
    {
        bool isOfMachine = http.Request.Method == "POST" && $"{http.Request.Path}".StartsWith(MachinePath, StringComparison.Ordinal);
        if (isOfMachine && AnswerMachine is { } answer && http.Features.Get<Host>() is { } caller)
        {
            FleetApiServer.KeepForLastAnswer(http);
            await answer(http, caller);
            return;
        }

        var server = await _server.Task.WaitAsync(http.RequestAborted);
        await server.AnswerAsync(http);
    }

    private async Task<string> ReadMetricsAsync(TimeSpan patience, CancellationToken cancel)
    {
        var server = await _server.Task.WaitAsync(cancel);
        return await server.ReadMetricsAsync(patience, cancel);
    }

    /// <summary>The units need neither the metrics nor the group of a socket, so a failure of these is only logged.</summary>
    private async Task OpenSideFeaturesAsync()
    {
        string?[] results = [await _metrics.TryOpenAsync(), _sockets?.TrySetRights()];
        string[] faults = [.. results.OfType<string>()];
        foreach (string fault in faults.Except(_sideFaults))
        {
            _log.SideFeatureFails(fault);
        }

        if (faults.Length == 0 && _sideFaults.Length > 0)
        {
            _log.SideFeaturesWork();
        }

        _sideFaults = faults;
    }

    private async Task RetrySideFeaturesAsync(CancellationToken cancel)
    {
        for (; ; )
        {
            Task next;
            await _turn.WaitAsync(cancel);
            try
            {
                await OpenSideFeaturesAsync();
                next = _sideFaults.Length > 0 ? Task.Delay(_sideRetry, _time, cancel) : _replaced.Task;
            }
            finally
            {
                _turn.Release();
            }

            await next.WaitAsync(cancel);
        }
    }

    /// <summary>Keeps settings that need a restart: the lock, the roster, the unit manager and its units directory.</summary>
    private FleetConfig KeepBound(FleetConfig config)
    {
        Tell("state_dir", _config.StateDirectory, config.StateDirectory);
        Tell("unit_manager", Word(_config.UnitManager), Word(config.UnitManager));
        Tell("systemd_user", Word(_config.SystemdUser), Word(config.SystemdUser));
        Tell("units_directory", _config.UnitsDirectory, config.UnitsDirectory);
        Tell("roster_file", _config.RosterFile ?? "", config.RosterFile ?? "");
        return config with
        {
            RosterFile = _config.RosterFile,
            StateDirectory = _config.StateDirectory,
            UnitManager = _config.UnitManager,
            SystemdUser = _config.SystemdUser,
            UnitsDirectory = _config.UnitsDirectory,
        };

        static string Word<T>(T value) => $"{value}".ToLowerInvariant();

        void Tell(string option, string running, string configured)
        {
            if (running != configured)
            {
                _log.RestartNeeded(option, configured, running);
            }
        }
    }

    /// <summary>Opens the sockets of the new configuration. If that fails, it opens the old ones again and keeps their settings.</summary>
    private async Task<FleetConfig> ReopenAsync(FleetConfig config)
    {
        if (FleetApiServer.IsSame(_opened, config))
        {
            return config;
        }

        await _sockets!.DisposeAsync();
        _sockets = null;
        try
        {
            _sockets = await FleetApiServer.StartAsync(config, AnswerAsync, _log, CancellationToken.None, _roster);
            _opened = config;
            return config;
        }
        catch (FleetStartException refused)
        {
            _log.ReloadRefused(refused.Message);
            var kept = config with
            {
                Listen = _opened.Listen,
                SocketGroup = _opened.SocketGroup,
                TlsCertFile = _opened.TlsCertFile,
                TlsKeyFile = _opened.TlsKeyFile,
                TlsClientCaFile = _opened.TlsClientCaFile,
            };
            _sockets = await FleetApiServer.StartAsync(kept, AnswerAsync, _log, CancellationToken.None, _roster);
            return kept;
        }
    }

    private async Task CloseAsync()
    {
        if (_sockets is not null)
        {
            await _sockets.DisposeAsync();
        }

        await _metrics.CloseAsync();
        await _lock.DisposeAsync();
        _turn.Dispose();
        _ending.Dispose();
    }

    // Two daemons with the same directory would each treat the other's registration as its own.
    private static FileStream Lock(string directory)
    {
        try
        {
            if (DirectoryFormat.Refusal(directory) is { } refusal)
            {
                throw new FleetStartException(refusal);
            }

            Directory.CreateDirectory(directory);
            return new(Path.Combine(directory, "lock"), FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new FleetStartException($"cannot use state_dir {directory}: {failure.Reason()}", failure);
        }
    }

    private static RosterWatch? ReadRoster(FleetConfig config)
    {
        try
        {
            return config.RosterFile is { } file ? new(RosterFile.Read(file)) : null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new FleetStartException($"cannot use roster_file {config.RosterFile}: {failure.Reason()}", failure);
        }
    }

    private static void TellIgnored(FleetConfig config, ILogger log)
    {
        foreach (string option in config.IgnoredOptions)
        {
            log.OptionIgnored(option);
        }
    }
}
