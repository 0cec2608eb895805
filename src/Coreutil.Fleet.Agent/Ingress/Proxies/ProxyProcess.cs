using System.Text.Json;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Releases;
using Coreutil.Fleet.Supplies;
using Coreutil.Proxy;
using Coreutil.Proxy.Control;
using Coreutil.Units;

namespace Coreutil.Fleet.Ingress.Proxies;

/// <summary>
/// Keeps one proxy running as a unit of the machine's manager, so it outlasts this fleetd. Another program or other ports give the unit
/// another name, and the new proxy then takes over from the old one. Not thread-safe.
/// </summary>
internal sealed class ProxyProcess
{
    public const string IngressRole = "ingress";

    /// <summary>A busy machine may cause one timeout of ten seconds.</summary>
    private const int MostTimeouts = 2;

    private const UnixFileMode OnlyOwner = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
    private static readonly TimeSpan _startPause = TimeSpan.FromSeconds(10);
    private readonly IUnitManager _manager;
    private readonly TimeProvider _time;
    private readonly string _role;
    private readonly string _prefix;
    private readonly string _socket;
    private readonly string _command;
    private readonly string _name;
    private (int Process, ProxyTable? Table, string Json) _sent;
    private long? _startedAt;
    private int _timeouts;

    // The texts of the loaded units of this role. Null until they have been read.
    private Dictionary<string, string>? _units;

    public ProxyProcess(string role, string arguments, string stateDirectory, IUnitManager manager, TimeProvider time)
    {
        (_role, _manager, _time) = (role, manager, time);
        _prefix = $"fleet-{role}-";
        _socket = Path.GetFullPath(Path.Combine(stateDirectory, "proxy", role));
        string program = Environment.ProcessPath ?? "coreutil";
        _command = $"@{LoadedText.Quote(program)} coreutil proxy --name %n --control {LoadedText.Quote(_socket)} {arguments}";
        _name = $"{_prefix}{UnitText.HashOf($"{_command} {File.GetLastWriteTimeUtc(program).Ticks}")[..8]}.service";
    }

    /// <summary>Why the wanted proxy has not started at the last attempt, or null. An earlier one may still serve.</summary>
    public string? Error { get; private set; } = IngressState.Starting;

    /// <summary>An earlier proxy still finishes its connections.</summary>
    public bool HasPredecessor => _units?.Keys.Any(name => name != _name) == true;

    /// <summary>Starts the proxy if it does not run, and gives it the table. Returns null if no proxy answers.</summary>
    /// <param name="table">Null: the proxy keeps what it has.</param>
    public async Task<ProxyStatus?> KeepAsync(ProxyTable? table, CancellationToken cancel)
    {
        var status = await CheckAsync(cancel);
        if (status?.Name == _name)
        {
            await UnloadEndedAsync(cancel);
            (Error, _startedAt) = (null, null);
        }
        else
        {
            await ContinueStartAsync(cancel);
        }

        if (status is null || table is null || (status.Process == _sent.Process && ReferenceEquals(table, _sent.Table)))
        {
            return status;
        }

        var request = new ProxyRequest(table);
        string json = JsonSerializer.Serialize(request, ProxyJson.Default.ProxyRequest);
        if ((status.Process, json) != (_sent.Process, _sent.Json))
        {
            status = await AskAsync(request, cancel);
        }

        _sent = (status?.Process ?? 0, table, json);
        return status;
    }

    /// <summary>Any thread may call this.</summary>
    public Task<ProxyStatus?> AskAsync(ProxyRequest request, CancellationToken cancel) =>
        ControlConnection.AskAsync(_socket, request, cancel);

    public async Task StopAsync(CancellationToken cancel)
    {
        Error = IngressState.Starting;
        foreach (string name in (await ListAsync(cancel)).Keys.ToArray())
        {
            await UnloadAsync(name, cancel);
        }
    }

    /// <summary>Stops a proxy that hangs, so that a later pass starts a new one. It could not hand its sockets over.</summary>
    private async Task<ProxyStatus?> CheckAsync(CancellationToken cancel)
    {
        try
        {
            var status = await AskAsync(new(), cancel);
            _timeouts = 0;
            return status;
        }
        catch (TimeoutException silence)
        {
            string[] hanging = ++_timeouts >= MostTimeouts ? [.. (await ListAsync(cancel)).Keys] : [];
            foreach (string name in hanging)
            {
                await _manager.StopAsync(name, cancel);
            }

            throw new TimeoutException("the proxy does not answer, so fleetd replaces it", silence);
        }
    }

    private async Task<Dictionary<string, string>> ListAsync(CancellationToken cancel)
    {
        // A machine that never had a proxy need not ask its manager.
        _units ??= Directory.Exists(Path.GetDirectoryName(_socket)) ? null : [];
        return _units ??= (await _manager.ReadLoadedUnitsAsync(cancel))
            .Where(unit => unit.Key.StartsWith(_prefix, StringComparison.Ordinal) && ProxyUnit.Is(unit.Value)).ToDictionary();
    }

    private async Task UnloadEndedAsync(CancellationToken cancel)
    {
        foreach (string name in (await ListAsync(cancel)).Keys.Where(name => name != _name).ToArray())
        {
            if ((await ReadStateAsync(name, cancel)).Activity.IsDown())
            {
                await UnloadAsync(name, cancel);
            }
        }
    }

    private async Task UnloadAsync(string name, CancellationToken cancel)
    {
        await _manager.UnloadAsync(name, cancel);
        _units!.Remove(name);
    }

    /// <summary>It never waits for the start, because an earlier proxy needs its tables meanwhile.</summary>
    private async Task ContinueStartAsync(CancellationToken cancel)
    {
        var state = await ReadStateAsync(_name, cancel);
        if (state.Activity == Activity.Failed)
        {
            var lines = await _manager.ReadJournalAsync(_name, new(Lines: 10), cancel).ToListAsync(cancel);
            string? cause = lines.Select(line => line.Split(ProxyServer.ErrorMark)).LastOrDefault(parts => parts.Length > 1)?[^1];
            Error = cause ?? $"the proxy has ended: see the journal of {_name}";
        }

        if (_startedAt is { } started && _time.GetElapsedTime(started) < _startPause)
        {
            return;
        }

        if (state.Activity.IsDown())
        {
            _startedAt = _time.GetTimestamp();
            await LoadAsync(state, cancel);
            await _manager.StartAsync(_name, cancel);
        }
    }

    private async Task LoadAsync(UnitState state, CancellationToken cancel)
    {
        var units = await ListAsync(cancel);
        Directory.CreateDirectory(Path.GetDirectoryName(_socket)!).UnixFileMode = OnlyOwner;
        if (!units.ContainsKey(_name) || state.Loading != LoadStatus.Loaded)
        {
            // Without Restart=, because only fleetd can give a new process its table.
            string text = $"""
                {ProxyUnit.Heading}{PreviousRelease.ProxyUnitLine}
                [Unit]
                Description=A proxy of fleet
                StartLimitIntervalSec=0

                [Service]
                ExecStart={_command}
                NoNewPrivileges=yes
                OOMScoreAdjust={OomScore.OfPlatform}
                TimeoutStopSec=15

                """;
            units[_name] = text;
            await _manager.LoadAsync(_name, text, cancel);
            await _manager.ReloadAsync(cancel);
        }
    }

    private async Task<UnitState> ReadStateAsync(string name, CancellationToken cancel) =>
        (await _manager.ReadStatesAsync([name], cancel)).GetValueOrDefault(name, UnitState.NotFound);
}
