using System.Text.Json;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Routes;
using Coreutil.Fleet.Supplies;
using Coreutil.Proxy;
using Coreutil.Proxy.Control;
using Coreutil.Units;

namespace Coreutil.Fleet.Proxies;

/// <summary>
/// Keeps one proxy running as a unit of the machine's manager, so it outlasts this fleetd. Another program or other ports give the unit
/// another name, and the new proxy then takes over from the old one. Not thread-safe.
/// </summary>
internal sealed class ProxyProcess
{
    private const UnixFileMode OnlyOwner = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
    private static readonly TimeSpan _startPause = TimeSpan.FromSeconds(10);
    private readonly IUnitManager _manager;
    private readonly TimeProvider _time;
    private readonly string _prefix;
    private readonly string _socket;
    private readonly string _command;
    private readonly string _name;
    private (int Process, ProxyTable? Table, string Json) _sent;
    private long? _startedAt;

    // The loaded units of this role. Null until they have been read.
    private HashSet<string>? _units;

    public ProxyProcess(string role, string arguments, string stateDirectory, IUnitManager manager, TimeProvider time)
    {
        (_manager, _time) = (manager, time);
        _prefix = $"fleet-{role}-";
        _socket = Path.GetFullPath(Path.Combine(stateDirectory, "proxy", role));
        string program = Environment.ProcessPath ?? "coreutil";
        _command = $"@{LoadedText.Quote(program)} coreutil proxy --name %n --control {LoadedText.Quote(_socket)} {arguments}";
        _name = $"{_prefix}{UnitText.HashOf($"{_command} {File.GetLastWriteTimeUtc(program).Ticks}")[..8]}.service";
    }

    /// <summary>Why the wanted proxy has not started at the last attempt, or null. An earlier one may still serve.</summary>
    public string? Error { get; private set; } = IngressState.Starting;

    /// <summary>Starts the proxy if it does not run, and gives it the table. Returns null if no proxy answers.</summary>
    /// <param name="table">Null: the proxy keeps what it has.</param>
    public async Task<ProxyStatus?> KeepAsync(ProxyTable? table, CancellationToken cancel)
    {
        var status = await AskAsync(new(), cancel);
        if (status?.Name == _name)
        {
            (Error, _startedAt) = (null, null);
            await UnloadEndedAsync(cancel);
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
        foreach (string name in (await ListAsync(cancel)).ToArray())
        {
            await UnloadAsync(name, cancel);
        }
    }

    private async Task<HashSet<string>> ListAsync(CancellationToken cancel)
    {
        // A machine that never had a proxy need not ask its manager.
        _units ??= Directory.Exists(Path.GetDirectoryName(_socket)) ? null : [];
        return _units ??=
        [
            .. from unit in await _manager.ReadLoadedUnitsAsync(cancel)
               where unit.Key.StartsWith(_prefix, StringComparison.Ordinal) && ProxyUnit.Is(unit.Value)
               select unit.Key,
        ];
    }

    private async Task UnloadEndedAsync(CancellationToken cancel)
    {
        foreach (string name in (await ListAsync(cancel)).Where(name => name != _name).ToArray())
        {
            if ((await ReadStateAsync(name, cancel)).Activity != Activity.Active)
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
        bool isNew = (await ListAsync(cancel)).Add(_name);
        Directory.CreateDirectory(Path.GetDirectoryName(_socket)!).UnixFileMode = OnlyOwner;
        if (isNew || state.Loading != LoadStatus.Loaded)
        {
            // Without Restart=, because only fleetd can give a new process its table.
            string text = $"""
                {ProxyUnit.Heading}[Unit]
                Description=A proxy of fleet
                StartLimitIntervalSec=0

                [Service]
                ExecStart={_command}
                NoNewPrivileges=yes

                """;
            await _manager.LoadAsync(_name, text, cancel);
            await _manager.ReloadAsync(cancel);
        }
    }

    private async Task<UnitState> ReadStateAsync(string name, CancellationToken cancel) =>
        (await _manager.ReadStatesAsync([name], cancel)).GetValueOrDefault(name, UnitState.NotFound);
}
