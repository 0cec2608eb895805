using System.Net.Sockets;
using System.Text;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Tokens;
using Coreutil.Core.Files;
using Coreutil.Core.Net;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Fleet.Hosts;
using Microsoft.Extensions.Logging;

namespace Coreutil.Cluster.Node;

/// <summary>The unix socket over which root requests an invitation for another machine.</summary>
public sealed partial class InvitationSocket : IAsyncDisposable
{
    private const string ForWorker = "worker";
    private static readonly TimeSpan _sweepInterval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan _retry = TimeSpan.FromSeconds(1);

    private readonly Socket _socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly Turns _openings = new();
    private readonly NodeRequest _request;
    private readonly ClusterDirectory _cluster;
    private readonly ClusterStore _store;
    private readonly JoinPort _port;
    private readonly Func<CancellationToken, Task> _openForMembers;
    private readonly ILogger _log;
    private readonly TimeProvider _time;

    /// <param name="openForMembers">Opens the ports for other machines. They are closed while the node is alone.</param>
    public InvitationSocket(
        NodeRequest request, ClusterDirectory cluster, Func<CancellationToken, Task> openForMembers, ILogger log, TimeProvider time)
    {
        (_request, _cluster, _openForMembers, _log, _time) = (request, cluster, openForMembers, log, time);
        _store = new(cluster, request.Member.RootSocket, time);
        _port = new(request.Member, cluster, new(NodeRequest.PlaceIn(request.DataDirectory), _store, time), log, time);
    }

    /// <summary>Asks the node that listens on the socket for an invitation.</summary>
    /// <returns>The command for the new machine, and the warnings about it.</returns>
    /// <exception cref="JoinException">The node has refused, or has ended.</exception>
    public static async Task<(string Command, string[] Warnings)> AskAsync(string socket, bool isWorker, CancellationToken cancel)
    {
        await using var stream = await UnixSocket.ConnectAsync(socket, cancel);
        await stream.WriteAsync(Encoding.UTF8.GetBytes($"{(isWorker ? ForWorker : "member")}\n"), cancel);
        using var reader = new StreamReader(stream);
        string answer = await reader.ReadToEndAsync(cancel);
        if (answer.Length == 0)
        {
            throw new JoinException("the node has ended");
        }

        string[] lines = answer[1..].Split('\n');
        return answer[0] == '0' ? (lines[0], lines[1..]) : throw new JoinException(answer[1..]);
    }

    /// <summary>Opens the unix socket for root.</summary>
    public async Task ListenAsync(CancellationToken cancel)
    {
        string path = _request.InvitationSocket;
        await UnixSocket.RemoveStaleAsync(path, cancel);
        _socket.Bind(new UnixDomainSocketEndPoint(path));
        // The socket accepts no connection before Listen, so nobody can connect before its mode is set.
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        _socket.Listen();
    }

    /// <summary>Answers each client of the unix socket with an exit code and a text. The text is the command for the new machine, or an error.</summary>
    public async Task RunAsync(CancellationToken cancel)
    {
        await RegisterAsync(cancel);
        var accepting = _socket.AcceptAsync(cancel).AsTask();
        for (; ; )
        {
            await Task.WhenAny(accepting, Task.Delay(_sweepInterval, _time, cancel));
            cancel.ThrowIfCancellationRequested();
            await _port.SweepAsync(cancel);
            if (accepting.IsCompleted)
            {
                using var client = await accepting;
                accepting = _socket.AcceptAsync(cancel).AsTask();
                await AnswerAsync(client, cancel);
            }
        }
    }

    /// <summary>Ends only when it is cancelled.</summary>
    public Task ServeTokensAsync(RosterWatch roster, CancellationToken cancel)
    {
        bool isOpen = false;
        return TokenWatch.RunAsync(roster, ServeAsync, _log, _time, cancel);

        async Task ServeAsync(bool hasToken)
        {
            if (hasToken && !isOpen)
            {
                await OpenAsync(cancel);
                isOpen = true;
            }

            await _port.ServeTokensAsync(hasToken, cancel);
        }
    }

    public async ValueTask DisposeAsync()
    {
        _socket.Dispose();
        await _port.DisposeAsync();
        _store.Dispose();
    }

    private async Task AnswerAsync(Socket client, CancellationToken cancel)
    {
        string answer;
        try
        {
            answer = $"0{await InviteAsync(new(await AsksForWorkerAsync(client, cancel)), cancel)}";
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure)
            || failure is JoinException or EtcdStartException or IOException or UnauthorizedAccessException)
        {
            answer = $"1{failure.Reason()}";
        }

        try
        {
            await client.SendAsync(Encoding.UTF8.GetBytes(answer), cancel);
        }
        catch (SocketException)
        {
            // The client has disconnected. The invitation will expire.
        }
    }

    /// <summary>A silent client must not hold up the others.</summary>
    private async Task<bool> AsksForWorkerAsync(Socket client, CancellationToken cancel)
    {
        using var deadline = new Deadline(_retry, _time, cancel);
        using var reader = new StreamReader(new NetworkStream(client, ownsSocket: false));
        try
        {
            return await reader.ReadLineAsync(deadline.Token) == ForWorker;
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            return false;
        }
    }

    /// <summary>Returns the command, and a line for each warning.</summary>
    private async Task<string> InviteAsync(Offer offer, CancellationToken cancel)
    {
        string[] warnings = await InvitationCheck.JudgeAsync(_cluster, _store, offer, machines: 1, "node", cancel);
        await OpenAsync(cancel);
        return string.Join('\n', [_request.CommandToJoin(await _port.InviteAsync(offer, cancel)), .. warnings]);
    }

    private async Task OpenAsync(CancellationToken cancel)
    {
        using var turn = await _openings.TakeAsync(cancel);
        if (_cluster.Address is null)
        {
            await _openForMembers(cancel);
        }

        await _store.PublishAddressAsync(await _store.Members!.IdentifyAsync(cancel), _store.Own, cancel);
    }

    /// <summary>
    /// Publishes the key and the address of this member, which may have changed since the last start. It waits for a quorum, which an
    /// invitation needs too.
    /// </summary>
    private async Task RegisterAsync(CancellationToken cancel)
    {
        if (_store.Own.IsWorker)
        {
            return;
        }

        for (string? memberId = null; ;)
        {
            try
            {
                if (memberId is null)
                {
                    memberId = await _store.Members!.IdentifyAsync(cancel);
                    await TellAddressAsync(memberId, cancel);
                }

                await _store.RegisterAsync(cancel);
                return;
            }
            catch (Exception failure) when (ClusterStore.IsFailure(failure))
            {
                // fleetd logs that the store takes no writes.
                await Task.Delay(_retry, _time, cancel);
            }
        }
    }

    private async Task TellAddressAsync(string memberId, CancellationToken cancel)
    {
        try
        {
            if (_cluster.Address is not null)
            {
                await _store.PublishAddressAsync(memberId, _store.Own, cancel);
            }
        }
        catch (Exception failure) when (failure is EtcdApiException or EtcdUnavailableException { Divergence: null })
        {
            LogMoved(_log, _request.Member.PeerUrl, memberId, failure.Message);
        }
    }

    [LoggerMessage(EventId = 7, Level = LogLevel.Warning, Message = "the other members cannot find this one at its new address: run 'etcdctl member update {Id} {PeerUrl}' as root on one of them ({Reason})")]
    private static partial void LogMoved(ILogger logger, string peerUrl, string id, string reason);
}
