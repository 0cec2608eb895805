using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Tasks;
using Docker.DotNet;
using Docker.DotNet.Models;
using Docker.DotNet.NativeHttp;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Containers;

/// <summary>
/// Tracks containers with the event stream of Docker's API, which Podman offers too. It contacts the engine only if a unit runs a container
/// there. While the engine does not answer, the containers are unknown, nothing waits for them, and the connection is tried again.
/// </summary>
internal sealed class DockerContainers : IDisposable
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _retry = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _moment = TimeSpan.FromSeconds(1);

    // Podman says "remove" for "destroy", and Podman 4.3 "died" for "die". Both engines accept a name that they do not know.
    private static readonly string[] _events =
        ["create", "start", "restart", "die", "died", "stop", "pause", "unpause", "rename", "destroy", "remove", "health_status"];

    private readonly EngineSocket _socket;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly DockerClient _docker;
    private readonly Lock _gate = new();
    private readonly SemaphoreSlim _work = new(0, 1);
    private readonly HashSet<string> _stale = new(StringComparer.Ordinal);
    private volatile ImmutableHashSet<string> _followed = ImmutableHashSet.Create<string>(StringComparer.Ordinal);
    private ImmutableDictionary<string, Container> _known = ImmutableDictionary.Create<string, Container>(StringComparer.Ordinal);
    private volatile ImmutableHashSet<string> _answered = [];
    private string? _lastFailure;

    public DockerContainers(EngineSocket socket, TimeProvider time, ILogger log)
    {
        (_socket, _time, _log) = (socket, time, log);
        DockerJson.Install();

        // The library's own transport for unix sockets leaks a socket each time a connection fails.
        _docker = new DockerClientBuilder().WithEndpoint(new("http://docker")).WithTimeout(Timeout.InfiniteTimeSpan).WithTransportOptions(new NativeHttpTransportOptions
        {
            ConfigureHandler = handler => handler.ConnectCallback = (_, cancel) => socket.ConnectAsync(cancel),
        }).Build();
    }

    /// <summary>Follows exactly these containers from now on. Returns what is known of them at present.</summary>
    public ImmutableDictionary<string, Container> Follow(ImmutableHashSet<string> names)
    {
        lock (_gate)
        {
            if (!_followed.SetEquals(names))
            {
                // The names are stored before the loop wakes, because it would otherwise find none, and sleep again.
                var added = names.Except(_followed);
                _followed = names;
                Refresh(added);
                _known = _known.RemoveRange(_known.Keys.Where(name => !names.Contains(name)));
                _answered = _answered.Intersect(names);
            }

            return _known;
        }
    }

    /// <summary>Returns the engine's last answer about a container that is followed, or null.</summary>
    public Container? FindKnown(string name)
    {
        lock (_gate)
        {
            return _known.GetValueOrDefault(name);
        }
    }

    /// <summary>True until the engine has answered about the container. A failure is no answer, as it may only be busy.</summary>
    public bool IsUnasked(string name) => !_answered.Contains(name);

    /// <summary>Asks Docker about one container and returns a line for people.</summary>
    public async Task<string> DescribeAsync(string name, CancellationToken cancel)
    {
        try
        {
            return await InspectAsync(name, cancel) is { } container ? container.ToString() : $"{name}: no such container";
        }
        catch (Exception failure) when (!cancel.IsCancellationRequested)
        {
            return $"{name}: not known, {_socket.Engine} does not answer on {_socket.Description}: {Describe(failure)}";
        }
    }

    /// <summary>Returns null if the container does not run.</summary>
    /// <exception cref="IOException">The engine does not answer.</exception>
    public async Task<RunningContainer?> FindRunningAsync(string name, CancellationToken cancel)
    {
        try
        {
            return await AskAsync(name, cancel) is { State.Pid: > 0 } found ? new(_socket.Engine, found.ID, (int)found.State.Pid) : null;
        }
        catch (Exception failure) when (!cancel.IsCancellationRequested)
        {
            throw new IOException($"{_socket.Engine} does not answer on {_socket.Description}: {Describe(failure)}", failure);
        }
    }

    /// <summary>
    /// True if a unit has a container here, and the engine takes a connection without answering. One that is stopped or missing does not
    /// hang, and its units fail with the reason.
    /// </summary>
    public async Task<bool> IsHungAsync(CancellationToken cancel)
    {
        if (_followed.IsEmpty)
        {
            return false;
        }

        try
        {
            await WithinPatienceAsync(_docker.System.PingAsync, cancel);
            return false;
        }
        catch (Exception failure) when (!cancel.IsCancellationRequested)
        {
            // After hours of a hang, the socket's queue of connections is full.
            return failure is TimeoutException
                || failure.GetBaseException() is SocketException { SocketErrorCode: SocketError.WouldBlock };
        }
    }

    public async Task RunAsync(CancellationToken cancel)
    {
        for (; ; )
        {
            await WaitForFollowedAsync(cancel);
            try
            {
                await FollowEventsAsync(cancel);
            }
            catch (Exception failure) when (!cancel.IsCancellationRequested)
            {
                TellFailure(Describe(failure));
            }

            lock (_gate)
            {
                _known = _known.Clear();
            }

            await Task.Delay(_retry, _time, cancel);
        }
    }

    public void Dispose()
    {
        _docker.Dispose();
        _work.Dispose();
    }

    private async Task WaitForFollowedAsync(CancellationToken cancel)
    {
        while (_followed.IsEmpty)
        {
            await _work.WaitAsync(cancel);
        }
    }

    /// <summary>Follows the events until Docker ends the stream.</summary>
    private async Task FollowEventsAsync(CancellationToken cancel)
    {
        using var together = CancellationTokenSource.CreateLinkedTokenSource(cancel);

        // Start the stream before reading any container. It then includes events that occur during the reads.
        string since = _time.GetUtcNow().ToUnixTimeSeconds().ToString(CultureInfo.InvariantCulture);
        await WithinPatienceAsync(_docker.System.PingAsync, cancel);
        lock (_gate)
        {
            Refresh(_followed);
        }

        var parameters = new ContainerEventsParameters
        {
            Since = since,
            Filters = new Dictionary<string, IDictionary<string, bool>>
            {
                ["type"] = new Dictionary<string, bool> { ["container"] = true },
                ["event"] = _events.ToDictionary(name => name, _ => true),
            },
        };
        var stream = _docker.System.MonitorEventsAsync(parameters, new EventSink(message => OnEvent(message, cancel)), together.Token);
        var refreshing = RefreshAsync(together.Token);
        var ending = Task.WhenAny(stream, refreshing);
        await TellRecoveryAsync(ending, together.Token);
        await ending;
        await together.CancelAsync();
        await Task.WhenAll(stream, refreshing).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancel.ThrowIfCancellationRequested();
        await (refreshing.IsFaulted ? refreshing : Task.CompletedTask);
        throw stream.Exception?.GetBaseException() is DockerApiException refused ? refused : new IOException("it ended the stream of events", stream.Exception);
    }

    private void OnEvent(Message message, CancellationToken cancel)
    {
        lock (_gate)
        {
            // A unit may refer to its container by its ID, or by the beginning of the ID.
            var actor = message.Actor ?? new();
            string name = actor.Attributes?.TryGetValue("name", out string? named) is true ? named : "";
            string[] names = [.. _followed.Where(one => one == name || actor.ID.StartsWith(one, StringComparison.Ordinal))];

            // A renamed container has lost its old name, and Podman does not tell which one that was.
            Refresh(message.Action == "rename" ? _followed : names);

            // Podman 4.3 sends this event before it saves the result of the check, and the next check may be minutes away.
            if (_socket.Engine == ContainerEngine.Podman && message.Action == "health_status" && names.Length > 0)
            {
                _ = RefreshLaterAsync(names, cancel);
            }
        }
    }

    private async Task RefreshLaterAsync(string[] names, CancellationToken cancel)
    {
        await Task.Delay(_moment, _time, cancel);
        lock (_gate)
        {
            Refresh(names);
        }
    }

    private void Refresh(IEnumerable<string> names)
    {
        _stale.UnionWith(names);
        if (_stale.Count > 0 && _work.CurrentCount == 0)
        {
            _work.Release();
        }
    }

    private async Task RefreshAsync(CancellationToken cancel)
    {
        for (; ; )
        {
            await _work.WaitAsync(cancel);
            foreach (string name in TakeStale())
            {
                await RefreshAsync(name, cancel);
            }
        }
    }

    private async Task RefreshAsync(string name, CancellationToken cancel)
    {
        try
        {
            var container = await InspectAsync(name, cancel);
            lock (_gate)
            {
                _known = container is null ? _known.Remove(name) : _followed.Contains(name) ? _known.SetItem(name, container) : _known;
                _answered = _answered.Add(name);
            }
        }
        catch (TimeoutException)
        {
            // The host is busy: Docker does not answer about a container while it starts it. Docker counts as lost only if the ping fails too.
            await WithinPatienceAsync(_docker.System.PingAsync, cancel);
            lock (_gate)
            {
                Refresh([name]);
            }
        }
    }

    private string[] TakeStale()
    {
        lock (_gate)
        {
            string[] names = [.. _stale];
            _stale.Clear();
            return names;
        }
    }

    private async Task<Container?> InspectAsync(string name, CancellationToken cancel) =>
        await AskAsync(name, cancel) is { } answer ? InspectedContainer.Read(name, answer) : null;

    private async Task<ContainerInspectResponse?> AskAsync(string name, CancellationToken cancel)
    {
        try
        {
            ContainerInspectResponse? answer = null;
            await WithinPatienceAsync(async limit => answer = await _docker.Containers.InspectContainerAsync(name, limit), cancel);
            return answer;
        }
        catch (DockerApiException refused) when (refused.StatusCode == HttpStatusCode.NotFound)
        {
            return null;
        }
    }

    /// <exception cref="TimeoutException">Docker did not answer in time.</exception>
    private async Task WithinPatienceAsync(Func<CancellationToken, Task> ask, CancellationToken cancel)
    {
        using var limit = new Deadline(_patience, _time, cancel);
        try
        {
            await ask(limit.Token);
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            throw new TimeoutException(string.Create(CultureInfo.InvariantCulture, $"no answer within {_patience.TotalSeconds} seconds"));
        }
    }

    // Prefer the text of the socket error, or of the failed connection. The outer exception only tells that the stream ended.
    private static string Describe(Exception failure)
    {
        if (failure.GetBaseException() is SocketException socket)
        {
            return socket.SocketErrorCode == SocketError.AddressNotAvailable ? "there is no such socket" : socket.Message;
        }

        return failure is HttpRequestException { InnerException: IOException cause } ? cause.Message : failure.Message;
    }

    // A Podman that keeps no events answers each ping and then ends the stream at once, so its stream must last for a moment.
    private async Task TellRecoveryAsync(Task ending, CancellationToken cancel)
    {
        if (_lastFailure is null)
        {
            return;
        }

        if (_socket.Engine == ContainerEngine.Podman)
        {
            await Task.WhenAny(ending, Task.Delay(_moment, _time, cancel));
            if (ending.IsCompleted || cancel.IsCancellationRequested)
            {
                return;
            }
        }

        _log.EngineAnswers(_socket.Engine, _socket.Description);
        _lastFailure = null;
    }

    // Log a repeated failure only once.
    private void TellFailure(string message)
    {
        if (_lastFailure is null)
        {
            _log.EngineLost(_socket.Engine, _socket.Description, message);
        }

        _lastFailure = message;
    }

    // Progress<T> would report the events in the thread pool, in any order.
    private sealed class EventSink(Action<Message> onEvent) : IProgress<Message>
    {
        public void Report(Message value) => onEvent(value);
    }
}
