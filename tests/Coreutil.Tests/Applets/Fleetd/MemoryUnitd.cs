using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Requests;
using Coreutil.Supervisor.Supervision;
using Coreutil.Tests.Shared.Fleet;
using Coreutil.Units;

namespace Coreutil.Tests.Applets.Fleetd;

/// <summary>Answers on unitd's socket and keeps the units in memory. fleetd then finds a running supervisor and does not start one.</summary>
internal sealed class MemoryUnitd : IAsyncDisposable
{
    /// <summary>The status of each unit shows this process.</summary>
    public const string CommandLine = "/a --password hunter2";

    private readonly Socket _listener = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _accepting;
    private volatile bool _isShutDown;

    public MemoryUnitd(string stateDirectory)
    {
        Directory.CreateDirectory(stateDirectory);
        _listener.Bind(new UnixDomainSocketEndPoint(Path.Combine(stateDirectory, UnitdOptions.SocketName)));
        _listener.Listen(64);
        _accepting = AcceptAsync();
    }

    /// <summary>The line that each unit has printed, or null.</summary>
    public string? Printed { get; set; }

    public MemoryUnitManager Manager { get; } = new(TimeProvider.System);

    /// <summary>True after a shutdown request. The server then answers no further request.</summary>
    public bool IsShutDown => _isShutDown;

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _accepting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _listener.Dispose();
        _stop.Dispose();
    }

    private static UnitRow RowOf(string name, UnitState state) =>
        new(name, state.LoadState, state.ActiveState, state.SubState, "") { LastStart = state.LastStart };

    private async Task AcceptAsync()
    {
        var answering = new List<Task>();
        while (!_isShutDown && !_stop.IsCancellationRequested)
        {
            var caller = await _listener.AcceptAsync(_stop.Token).AsTask().ContinueWith(accepted => accepted.IsCompletedSuccessfully ? accepted.Result : null, TaskScheduler.Default);
            if (caller is not null)
            {
                answering.Add(AnswerAsync(caller));
            }
        }

        await Task.WhenAll(answering).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task AnswerAsync(Socket caller)
    {
        await using var stream = new NetworkStream(caller, ownsSocket: true);
        using var reader = new StreamReader(stream);
        if (await reader.ReadLineAsync(_stop.Token) is { } line)
        {
            var request = JsonSerializer.Deserialize(line, UnitdJson.Default.UnitdRequest)!;
            var reply = await AskAsync(request);
            await stream.WriteAsync(JsonSerializer.SerializeToUtf8Bytes(reply, UnitdJson.Default.UnitdReply), _stop.Token);
            await stream.WriteAsync("\n"u8.ToArray(), _stop.Token);
            if (request.Verb == "journal" && Printed is not null)
            {
                string entry = request.IsJson ? new JsonObject { ["MESSAGE"] = Printed }.ToJsonString() : Printed;
                await stream.WriteAsync(Encoding.UTF8.GetBytes($"{entry}\n"), _stop.Token);
            }
        }
    }

    private async Task<UnitdReply> AskAsync(UnitdRequest request)
    {
        string name = request.Names.FirstOrDefault("");
        switch (request.Verb)
        {
            case "load":
                await Manager.LoadAsync(name, request.Text, _stop.Token);
                break;
            case "unload":
                await Manager.UnloadAsync(name, _stop.Token);
                break;
            case "start":
                await Manager.StartAsync(name, _stop.Token);
                break;
            case "stop":
                await Manager.StopAsync(name, _stop.Token);
                break;
            case "loaded":
                return new() { Texts = await Manager.ReadLoadedUnitsAsync(_stop.Token) };
            case "states":
                return new()
                {
                    Units = [.. (await Manager.ReadStatesAsync(request.Names, _stop.Token)).Select(unit => RowOf(unit.Key, unit.Value))],
                };
            case "status":
                string journal = Printed is null ? "" : $"\n{Printed}\n";
                return new() { Text = $"     CGroup: /{name}\n             └─7 {CommandLine}\n{journal}" };
            case "wait":
                await Manager.WaitForChangeAsync(TimeSpan.FromMinutes(1), _stop.Token);
                break;
            case "shutdown":
                _isShutDown = true;
                _listener.Dispose();
                break;
            default:
                break;
        }

        return new();
    }
}
