using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Tasks;
using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Guard;
using Coreutil.Supervisor.Journal;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Migrations;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.Requests;
using Coreutil.Supervisor.Supervision;

namespace Coreutil.Supervisor;

/// <summary>unitd: the supervisor behind a unix socket. A state directory has only one supervisor.</summary>
public sealed class UnitdServer : IDisposable
{
    /// <summary>The running program itself, even if its file was replaced. An executor of another version would not understand the spec.</summary>
    private const string Self = "/proc/self/exe";

    /// <summary>0055: the rights of other users on the directory of the unit files, which may lie outside the state directory.</summary>
    private const uint EverybodyReads = 0x2D;

    private static readonly TimeSpan _acceptPause = TimeSpan.FromMilliseconds(200);

    private readonly UnitdOptions _options;
    private readonly Action<string> _log;
    private readonly UnitSupervisor _supervisor;
    private readonly UnitRequests _requests;
    private readonly TimeProvider _time;
    private readonly FileStream _lock;
    private readonly Socket _listener;
    private readonly GuardLink? _guard;
    private readonly TaskCompletionSource _shutdown = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <param name="options">The options of the supervisor.</param>
    /// <param name="executorApplet">The applet as which a child process begins.</param>
    /// <param name="time">The clock.</param>
    /// <param name="log">Receives messages for the operator.</param>
    /// <exception cref="UnitdException">The state directory cannot be used, or another unitd uses it.</exception>
    public UnitdServer(UnitdOptions options, string executorApplet, TimeProvider time, Action<string> log)
    {
        _options = options;
        _log = log;
        _time = time;
        try
        {
            if (DirectoryFormat.Refusal(options.StateDirectory) is { } refusal)
            {
                throw new UnitdException(refusal);
            }

            StateDirectory.Protect(options.StateDirectory, rightsOfOthers: 0);
            StateDirectory.Protect(options.LoadedUnits, EverybodyReads);
            _lock = new FileStream(Path.Combine(options.StateDirectory, "lock"), FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
            new FirstRunFiles(options, time, log).Convert();
        }
        catch (Exception unusable) when (unusable is IOException or UnauthorizedAccessException)
        {
            string advice = Permission.IsDenied(unusable) ? "use sudo, or another --state-dir" : "is another unitd running on it?";
            throw new UnitdException($"cannot use the state directory {options.StateDirectory}: {unusable.Reason()}; {advice}", unusable);
        }

        options = options with { OpenFiles = OpenFiles.Raise() };
        _guard = options.GuardDescriptor is { } line ? new GuardLink(line) : null;
        _listener = _guard?.TryTakeSocket(GuardLink.ListenerKey) ?? Listen();
        _guard?.KeepDescriptor(GuardLink.ListenerKey, (int)_listener.Handle);
        _supervisor = new UnitSupervisor(
            options,
            _guard,
            watch => new ChildWatch(new Spawner(Self, executorApplet), watch),
            ControlGroupRoot.TryCreate(options.Identity, log),
            HostFacts.Specifiers(),
            HostFacts.BaseEnvironment(options),
            time,
            log);
        _requests = new UnitRequests(_supervisor, time, () => _shutdown.TrySetResult());
    }

    private Socket Listen()
    {
        File.Delete(_options.SocketPath);
        var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            listener.Bind(new UnixDomainSocketEndPoint(_options.SocketPath));
            File.SetUnixFileMode(_options.SocketPath, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        }
        catch (Exception unusable) when (unusable is SocketException or ArgumentOutOfRangeException)
        {
            throw new UnitdException($"cannot listen on {_options.SocketPath}: {unusable.Message}", unusable);
        }

        listener.Listen(64);
        return listener;
    }

    /// <summary>
    /// Serves requests until <paramref name="cancel"/> or a shutdown request, and then stops all units in order. An unexpected failure is thrown, and stops no
    /// unit.
    /// </summary>
    /// <param name="output">Receives the output of the main units.</param>
    /// <param name="error">Receives unitd's messages about the main units.</param>
    /// <param name="cancel">Stops all units.</param>
    public async Task RunAsync(TextWriter output, TextWriter error, CancellationToken cancel)
    {
        using var ending = new CancellationTokenSource();
        using var syslog = SyslogSocket.TryOpen("/dev/log", _supervisor.WaitForRoom, _supervisor.OnSyslog);
        var main = _options.MainUnits.IsEmpty ? null : new MainUnits(_supervisor, _options.MainUnits, output, error);
        int? client = _guard?.TryTakeDescriptor(GuardLink.ClientKey);
        Task loop = _supervisor.RunAsync(ending.Token);
        Task serving = ServeAsync(ending.Token);
        if (client is { } asked && !loop.IsCompleted)
        {
            await AnswerLateAsync(asked);
        }

        var ended = main?.RunAsync(ending.Token) ?? new TaskCompletionSource<int>().Task;
        Task stopping = Task.WhenAny(_shutdown.Task, ended, Task.Delay(Timeout.InfiniteTimeSpan, _time, cancel));
        if (await Task.WhenAny(loop, serving, stopping) == stopping)
        {
            _requests.IsStopping = true;
            await await _supervisor.AskAsync(supervisor => supervisor.StopAll());
            if (ended.IsCompletedSuccessfully)
            {
                _supervisor.EndGuardWith(await ended);
            }
        }

        await ending.CancelAsync();
        await loop.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await serving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (var part in (Task[])[loop, serving])
        {
            if (part.IsFaulted)
            {
                await part;
            }
        }
    }

    public void Dispose()
    {
        File.Delete(_options.SocketPath);
        _listener.Dispose();
        _supervisor.Dispose();
        _lock.Dispose();
    }

    private async Task ServeAsync(CancellationToken cancel)
    {
        var connections = new HashSet<Task>();
        while (!cancel.IsCancellationRequested)
        {
            try
            {
                var connection = await _listener.AcceptAsync(cancel);
                connections.RemoveWhere(task => task.IsCompleted);
                connections.Add(AnswerAsync(connection, cancel));
            }
            catch (SocketException full)
            {
                // New clients must wait until a connected client leaves.
                _log($"cannot take a connection: {full.Message}");
                await Task.Delay(_acceptPause, _time, cancel);
            }
        }

        await Task.WhenAll(connections);
    }

    /// <summary>Answers the client that requested an upgrade from the previous unitd.</summary>
    private async Task AnswerLateAsync(int client)
    {
        _guard!.DropDescriptor(GuardLink.ClientKey);
        var reply = _options.Refusal is { } refusal
            ? new UnitdReply { ExitCode = 1, Error = $"Failed to reexecute: {refusal}. The program before it goes on." }
            : new UnitdReply();
        try
        {
            await using var stream = new NetworkStream(SocketDescriptor.Adopt(client), ownsSocket: true);
            await stream.WriteAsync(Encoding.UTF8.GetBytes($"{JsonSerializer.Serialize(reply, UnitdJson.Default.UnitdReply)}\n"));
        }
        catch (IOException)
        {
            // The client did not wait for the answer.
        }
    }

    /// <summary>
    /// Ends this unitd, so that the guard starts the program on disk. The next unitd answers the client. Returns only if this unitd cannot end.
    /// </summary>
    private async Task<UnitdReply> LeaveAsync(Socket client)
    {
        if (_guard is not { IsThere: true })
        {
            return Failed("the guard process, which would start the next unitd, is gone");
        }

        // If the next program refused the directory, the guard would fall back to this one, which would refuse it too.
        if (DirectoryFormat.Refusal(_options.StateDirectory) is { } refusal)
        {
            return Failed(refusal);
        }

        return Failed(await _supervisor.AskAsync(supervisor => supervisor.Leave(() =>
        {
            _guard.KeepDescriptor(GuardLink.ClientKey, (int)client.Handle);
            LibC.Exit(GuardLink.Succession);
        })));

        static UnitdReply Failed(string reason) => new() { ExitCode = 1, Error = $"Failed to reexecute: {reason}" };
    }

    private async Task AnswerAsync(Socket connection, CancellationToken cancel)
    {
        try
        {
            await using var stream = new NetworkStream(connection, ownsSocket: true);
            using var reader = new StreamReader(stream, Encoding.UTF8);
            await using var writer = new StreamWriter(stream, new UTF8Encoding(encoderShouldEmitUTF8Identifier: false)) { NewLine = "\n" };
            string? line = await reader.ReadLineAsync(cancel);
            if (line is null)
            {
                return;
            }

            var request = JsonSerializer.Deserialize(line, UnitdJson.Default.UnitdRequest) ?? throw new JsonException("the request is null");
            var reply = request.Verb == "daemon-reexec" ? await LeaveAsync(connection) : await _requests.AnswerAsync(request, cancel);
            await writer.WriteLineAsync(JsonSerializer.Serialize(reply, UnitdJson.Default.UnitdReply).AsMemory(), cancel);
            await writer.FlushAsync(cancel);
            if (request.Verb == "journal" && reply.ExitCode == 0)
            {
                await WhileConnectedAsync(stream, stop => WriteJournalAsync(request, writer, stop), cancel);
            }
            else if (request.Verb == "monitor")
            {
                await WhileConnectedAsync(stream, stop => WriteChangesAsync(writer, stop), cancel);
            }

            await writer.FlushAsync(cancel);
        }
        catch (Exception broken) when (broken is IOException or JsonException or OperationCanceledException or SocketException)
        {
            // The client is gone, or does not speak the protocol. No answer is possible.
        }
    }

    /// <summary>A quiet unit causes no write that could fail, so only a read shows that the client has gone.</summary>
    private static Task WhileConnectedAsync(Stream client, Func<CancellationToken, Task> write, CancellationToken cancel) =>
        Waiting.UntilFirstEndAsync([write, stop => client.CopyToAsync(Stream.Null, bufferSize: 1, stop)], cancel);

    private async Task WriteChangesAsync(StreamWriter writer, CancellationToken cancel)
    {
        await foreach (var change in _supervisor.MonitorAsync(cancel))
        {
            await writer.WriteLineAsync($"{change.Name} {change.LoadState} {change.ActiveState} {change.SubState}".AsMemory(), cancel);
            await writer.FlushAsync(cancel);
        }
    }

    private async Task WriteJournalAsync(UnitdRequest request, StreamWriter writer, CancellationToken cancel)
    {
        var filter = new JournalFilter(request.HighestPriority, request.LowestPriority, request.IsThisBoot ? HostFacts.Boot : null, request.Since, request.Until);
        var journals = await _supervisor.AskAsync(
            supervisor => request.Names.Distinct().Select(name => (Name: name, Journal: supervisor.JournalOf(name))).ToArray());

        // A whole journal can be large, so it is sent in parts.
        bool isWhole = journals.Length == 1 && request.Lines == int.MaxValue;
        var (start, end) = isWhole ? journals[0].Journal.FindBounds() : default;
        var read = journals.Select(unit => isWhole ? unit.Journal.ReadOn(start, filter) : unit.Journal.ReadLast(request.Lines, filter))
            .ToArray();
        for (var (boot, most) = ((string?)null, request.Lines); ; most = int.MaxValue)
        {
            // Each journal is in order. Sorting keeps the order of equal times.
            foreach (var (unit, line) in journals.Zip(read, (unit, part) => part.Lines.Select(line => (unit.Name, Line: line))).SelectMany(lines => lines).OrderBy(entry => entry.Line.Time).TakeLast(most))
            {
                if (boot is not null && boot != line.Boot && !request.IsJson)
                {
                    await writer.WriteLineAsync($"-- Boot {line.Boot} --".AsMemory(), cancel);
                }

                boot = line.Boot;
                await writer.WriteLineAsync((request.IsJson ? line.FormatJson(HostFacts.HostName, unit) : line.Format(HostFacts.HostName)).AsMemory(), cancel);
            }

            await writer.FlushAsync(cancel);
            bool hasMore = isWhole && read[0].Next.IsBefore(end) && read[0].Next.IsBefore(journals[0].Journal.FindBounds().End);
            if (!request.IsFollowing && !hasMore)
            {
                return;
            }

            await Task.WhenAny(journals.Zip(read, (unit, part) => unit.Journal.WaitAsync(part.Next))).WaitAsync(cancel);
            read = [.. journals.Zip(read, (unit, part) => unit.Journal.ReadOn(part.Next, filter))];
        }
    }
}
