using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using Coreutil.Core.Files;
using Coreutil.Core.Tasks;
using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.Requests;
using Coreutil.Supervisor.Supervision;
using Coreutil.Supervisor.Units;
using Coreutil.Units;

namespace Coreutil.Supervisor;

/// <summary>A client of unitd. It is fleet's unit manager, and unitctl sends its requests through it.</summary>
public sealed class UnitdClient(string socketPath) : IUnitManager
{
    private static readonly TimeSpan _crowded = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan _startPoll = TimeSpan.FromMilliseconds(10);

    // After a boot, a slow disk and many units can delay the first answer for long.
    private static readonly TimeSpan _startTimeout = TimeSpan.FromMinutes(1);

    private long _generation;

    private TimerStamps Stamps => TimerUnit.StampsIn(Path.GetDirectoryName(socketPath) ?? "");

    /// <summary>Starts unitd in its own session if none answers, and waits until it answers.</summary>
    /// <exception cref="UnitdException">unitd did not start. The message names its log.</exception>
    public static async Task EnsureRunningAsync(UnitdOptions options, string executable, string daemonApplet, TimeProvider time, CancellationToken cancel)
    {
        // Another user could answer in the place of unitd, or redirect its log.
        StateDirectory.Protect(options.StateDirectory, rightsOfOthers: 0);
        var client = new UnitdClient(options.SocketPath);
        if (await client.AnswersAsync(cancel))
        {
            return;
        }

        string log = Path.Combine(options.StateDirectory, "unitd.log");
        int pid = 0;
        OpenFiles.StartWith(options.OpenFiles, () => pid = DetachedProcess.Start(
            executable,
            [
                "coreutil", daemonApplet, "--state-dir", options.StateDirectory, "--address", options.Address.ToString(), "--etcd-endpoint", options.EtcdEndpoint.ToString(),
                .. options.BinDirectory is { } bin ? (string[])["--bin-dir", bin] : [],
                .. options.UnitsDirectory is { } units ? (string[])["--units-dir", units] : [],
                "--unit-path", string.Join(':', options.UnitPath),
            ],
            log));

        // This wait cannot be cancelled. Until unitd listens it would miss the caller's request to shut down, and then run on alone.
        long begun = time.GetTimestamp();
        while (time.GetElapsedTime(begun) < _startTimeout && !DetachedProcess.HasEnded(pid) && !await client.ListensAsync())
        {
            await Task.Delay(_startPoll, time, CancellationToken.None);
        }

        while (time.GetElapsedTime(begun) < _startTimeout)
        {
            if (await client.AnswersAsync(cancel))
            {
                return;
            }

            await Task.Delay(_startPoll, time, cancel);
        }

        throw new UnitdException($"unitd does not answer on {options.SocketPath}; its log is {log}: {File.ReadLines(log).LastOrDefault()}");
    }

    public Task LoadAsync(string name, string normalisedText, CancellationToken cancel) =>
        DemandAsync(new UnitdRequest { Verb = "load", Names = [name], Text = normalisedText }, cancel);

    public async Task<LastRun> UnloadAsync(string name, CancellationToken cancel) =>
        (await DemandAsync(new UnitdRequest { Verb = "unload", Names = [name] }, cancel)).Units.FirstOrDefault()?.Run ?? default;

    public Task ReloadAsync(CancellationToken cancel) => DemandAsync(new UnitdRequest { Verb = "daemon-reload" }, cancel);

    public Task StartAsync(string name, CancellationToken cancel) =>
        DemandAsync(new UnitdRequest { Verb = "start", Names = [name] }, cancel);

    public Task ResetFailedAsync(string name, CancellationToken cancel) =>
        DemandAsync(new UnitdRequest { Verb = "reset-failed", Names = [name] }, cancel);

    public Task StopAsync(string name, CancellationToken cancel) =>
        DemandAsync(new UnitdRequest { Verb = "stop", Names = [name], IsForgettingStart = true }, cancel);

    public async Task<ImmutableDictionary<string, UnitState>> ReadStatesAsync(ImmutableArray<string> names, CancellationToken cancel)
    {
        if (names.Length == 0)
        {
            return ImmutableDictionary<string, UnitState>.Empty;
        }

        var reply = await CallAsync(new UnitdRequest { Verb = "states", Names = names }, cancel);
        _generation = reply.Generation;
        return reply.Units.ToImmutableDictionary(
            row => row.Name,
            row => new UnitState(row.LoadState, row.ActiveState, row.SubState).WithJob(row.Job) with
            {
                Restarts = row.Restarts,
                IsRestartClean = row.IsRestartClean,
                LastStart = row.LastStart ?? StartResult.Pending,
            },
            StringComparer.Ordinal);
    }

    public async Task<LastRun> ReadLastRunAsync(string service, CancellationToken cancel) =>
        (await ReadRowAsync(service, cancel))?.Run ?? default;

    public async Task<bool> WasSkippedAsync(string name, DateTimeOffset requested, CancellationToken cancel) =>
        await ReadRowAsync(name, cancel) is { WasSkipped: true };

    public async Task<TimerTimes> ReadTimerAsync(string timer, CancellationToken cancel)
    {
        var times = (await ReadRowAsync(timer, cancel))?.Timer;
        return new(times?.Last ?? Stamps.Read(timer), times?.Next);
    }

    public void SetLastTrigger(string timer, DateTimeOffset time) => Stamps.Write(timer, time);

    public async Task<UnitEnd> ReadEndAsync(string name, CancellationToken cancel) =>
        (await CallAsync(new UnitdRequest { Verb = "end", Names = [name] }, cancel)).End ?? UnitEnd.Unknown;

    public async Task<ImmutableArray<int>> ReadProcessesAsync(string name, CancellationToken cancel) =>
        (await DemandAsync(new UnitdRequest { Verb = "processes", Names = [name] }, cancel)).Processes ?? [];

    public async Task<ImmutableDictionary<string, string>> ReadEnvironmentAsync(string service, CancellationToken cancel) =>
        (await CallAsync(new UnitdRequest { Verb = "environment", Names = [service] }, cancel)).Texts;

    public async Task<ImmutableDictionary<string, string>> ReadLoadedUnitsAsync(CancellationToken cancel) =>
        (await CallAsync(new UnitdRequest { Verb = "loaded" }, cancel)).Texts;

    public async Task<UnitStatusText> ReadStatusAsync(string name, CancellationToken cancel)
    {
        var reply = await CallAsync(new UnitdRequest { Verb = "status", Names = [name] }, cancel);
        return new(reply.Text.Length > 0 ? reply.Text : $"{reply.Error}\n", reply.ExitCode);
    }

    public IAsyncEnumerable<string> ReadJournalAsync(string name, JournalQuery query, CancellationToken cancel) =>
        ReadLinesAsync(
            new UnitdRequest
            {
                Verb = "journal",
                Names = [name],
                Lines = query.Since is null ? query.Lines : int.MaxValue,
                IsFollowing = query.IsFollowing,
                Since = query.Since,
                Until = query.Until,
                IsJson = query.IsJson,
            },
            isRefusalEmpty: true,
            cancel);

    /// <summary>Returns the lines that follow the reply to <paramref name="request"/>, until unitd ends them.</summary>
    public IAsyncEnumerable<string> ReadLinesAsync(UnitdRequest request, CancellationToken cancel) =>
        ReadLinesAsync(request, isRefusalEmpty: false, cancel);

    /// <param name="isRefusalEmpty">unitd refuses the journal of a unit that it has never had. journalctl prints no lines for it.</param>
    private async IAsyncEnumerable<string> ReadLinesAsync(
        UnitdRequest request, bool isRefusalEmpty, [EnumeratorCancellation] CancellationToken cancel)
    {
        await using var stream = await ConnectAsync(cancel);
        using var reader = new StreamReader(stream, Encoding.UTF8);
        var reply = await ExchangeAsync(reader, request, cancel);
        if (reply.ExitCode != 0 && isRefusalEmpty)
        {
            yield break;
        }

        if (reply.ExitCode != 0)
        {
            throw new UnitdException(reply.Error);
        }

        while (await reader.ReadLineAsync(cancel) is { } line)
        {
            yield return line;
        }
    }

    public async Task<bool> IsHostStoppingAsync(CancellationToken cancel)
    {
        try
        {
            return (await CallAsync(new UnitdRequest { Verb = "ping" }, cancel)).Text == UnitdReply.Stopping;
        }
        catch (UnitdException)
        {
            // A unitd that ends stops its units and removes its socket. One that was killed leaves both.
            return !File.Exists(socketPath);
        }
    }

    public async Task WaitForChangeAsync(TimeSpan atMost, CancellationToken cancel)
    {
        using var limit = new Deadline(atMost, TimeProvider.System, cancel);
        try
        {
            _generation = (await CallAsync(new UnitdRequest { Verb = "wait", Generation = _generation }, limit.Token)).Generation;
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            // Nothing changed in that time.
        }
    }

    /// <exception cref="UnitdException">No unitd answers on the socket.</exception>
    public async Task<UnitdReply> CallAsync(UnitdRequest request, CancellationToken cancel)
    {
        await using var stream = await ConnectAsync(cancel);
        using var reader = new StreamReader(stream, Encoding.UTF8);
        return await ExchangeAsync(reader, request, cancel);
    }

    /// <summary>Asks unitd to stop its units and end, and waits until its socket is gone.</summary>
    public async Task ShutDownAsync(TimeProvider time, CancellationToken cancel)
    {
        try
        {
            await DemandAsync(new UnitdRequest { Verb = "shutdown" }, cancel);
        }
        catch (UnitdException)
        {
            // No unitd is running, or it ended before its answer was read.
        }

        while (File.Exists(socketPath) && await AnswersAsync(cancel))
        {
            await Task.Delay(TimeSpan.FromMilliseconds(50), time, cancel);
        }
    }

    private async Task<UnitRow?> ReadRowAsync(string name, CancellationToken cancel) =>
        (await CallAsync(new UnitdRequest { Verb = "states", Names = [name] }, cancel)).Units.FirstOrDefault();

    private async Task<bool> ListensAsync()
    {
        try
        {
            await using var stream = await ConnectAsync(CancellationToken.None);
            return true;
        }
        catch (UnitdException)
        {
            return false;
        }
    }

    private async Task<bool> AnswersAsync(CancellationToken cancel)
    {
        try
        {
            await CallAsync(new UnitdRequest { Verb = "ping" }, cancel);
            return true;
        }
        catch (UnitdException)
        {
            return false;
        }
    }

    private async Task<UnitdReply> DemandAsync(UnitdRequest request, CancellationToken cancel)
    {
        var reply = await CallAsync(request, cancel);
        return reply.ExitCode == 0 ? reply : throw new UnitdException(reply.Error);
    }

    private async Task<NetworkStream> ConnectAsync(CancellationToken cancel)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            var endpoint = new UnixDomainSocketEndPoint(socketPath);
            while (!await TryConnectAsync(socket, endpoint, cancel))
            {
                await Task.Delay(_crowded, TimeProvider.System, cancel);
            }

            return new NetworkStream(socket, ownsSocket: true);
        }
        catch (Exception unreachable) when (unreachable is SocketException or ArgumentOutOfRangeException)
        {
            socket.Dispose();
            throw new UnitdException(
                Permission.IsDenied(unreachable)
                    ? $"{Permission.Denied} for '{socketPath}': use sudo"
                    : $"no unitd answers on {socketPath}: start it, or name its directory with --state-dir",
                unreachable);
        }
    }

    /// <summary>Returns false if too many clients wait for a connection already. The kernel would make a blocking caller wait.</summary>
    private static async Task<bool> TryConnectAsync(Socket socket, EndPoint endpoint, CancellationToken cancel)
    {
        try
        {
            await socket.ConnectAsync(endpoint, cancel);
            return true;
        }
        catch (SocketException crowded) when (crowded.SocketErrorCode == SocketError.WouldBlock)
        {
            return false;
        }
    }

    private async Task<UnitdReply> ExchangeAsync(StreamReader reader, UnitdRequest request, CancellationToken cancel)
    {
        try
        {
            await reader.BaseStream.WriteAsync(JsonSerializer.SerializeToUtf8Bytes(request, UnitdJson.Default.UnitdRequest), cancel);
            await reader.BaseStream.WriteAsync("\n"u8.ToArray(), cancel);
            string? line = await reader.ReadLineAsync(cancel);
            return line is not null && JsonSerializer.Deserialize(line, UnitdJson.Default.UnitdReply) is { } reply
                ? reply
                : throw new UnitdException($"unitd on {socketPath} closed the connection without an answer");
        }
        catch (Exception broken) when (broken is IOException or JsonException)
        {
            // unitd may end before it has read the request, or in the middle of its answer.
            throw new UnitdException($"the connection to unitd on {socketPath} failed: {broken.Message}", broken);
        }
    }
}
