using System.Net.Sockets;
using System.Text;
using Coreutil.Cluster.Join;
using Coreutil.Core.Files;
using Coreutil.Core.Net;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Coreutil.Cluster.Node;

/// <summary>The unix socket over which root requests an invitation for another machine.</summary>
/// <param name="openForMembers">Opens the ports for other members. They are closed while the node is alone.</param>
public sealed partial class InvitationSocket(
    NodeRequest request, string memberId, ClusterDirectory cluster, Func<CancellationToken, Task> openForMembers, ILogger log, TimeProvider time) : IAsyncDisposable
{
    private static readonly TimeSpan _sweepInterval = TimeSpan.FromMinutes(1);
    private readonly Socket _socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly JoinPort _port = new(request.Member, cluster, log, time);

    /// <summary>Asks the node that listens on the socket for an invitation.</summary>
    /// <returns>The command for the new machine.</returns>
    /// <exception cref="JoinException">The node has refused, or has ended.</exception>
    public static async Task<string> AskAsync(string socket, CancellationToken cancel)
    {
        await using var stream = await UnixSocket.ConnectAsync(socket, cancel);
        using var reader = new StreamReader(stream);
        string answer = await reader.ReadToEndAsync(cancel);
        if (answer.Length == 0)
        {
            throw new JoinException("the node has ended");
        }

        return answer[0] == '0' ? answer[1..] : throw new JoinException(answer[1..]);
    }

    /// <summary>Opens the unix socket for root.</summary>
    public async Task ListenAsync(CancellationToken cancel)
    {
        string path = request.InvitationSocket;
        await UnixSocket.RemoveStaleAsync(path, cancel);
        _socket.Bind(new UnixDomainSocketEndPoint(path));
        // The socket accepts no connection before Listen, so nobody can connect before its mode is set.
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        _socket.Listen();
    }

    /// <summary>Answers each client of the unix socket with an exit code and a text. The text is the command for the new machine, or an error.</summary>
    public async Task RunAsync(CancellationToken cancel)
    {
        await TellAddressAsync(cancel);
        var accepting = _socket.AcceptAsync(cancel).AsTask();
        for (; ; )
        {
            await Task.WhenAny(accepting, Task.Delay(_sweepInterval, time, cancel));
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

    public async ValueTask DisposeAsync()
    {
        _socket.Dispose();
        await _port.DisposeAsync();
    }

    private async Task AnswerAsync(Socket client, CancellationToken cancel)
    {
        string answer;
        try
        {
            answer = $"0{await InviteAsync(cancel)}";
        }
        catch (Exception failure) when (failure is JoinException or EtcdStartException or EtcdUnavailableException or EtcdApiException
            or IOException or UnauthorizedAccessException)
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

    private async Task<string> InviteAsync(CancellationToken cancel)
    {
        if (cluster.Address is null)
        {
            await openForMembers(cancel);
        }

        await _port.PublishAddressAsync(memberId, cancel);
        return request.CommandToJoin(await _port.InviteAsync(cancel));
    }

    /// <summary>Publishes the address of this member, which may have changed since the last start.</summary>
    private async Task TellAddressAsync(CancellationToken cancel)
    {
        try
        {
            await (cluster.Address is null ? Task.CompletedTask : _port.PublishAddressAsync(memberId, cancel));
        }
        catch (Exception failure) when (failure is EtcdApiException or EtcdUnavailableException)
        {
            LogMoved(log, request.Member.PeerUrl, memberId, failure.Message);
        }
    }

    [LoggerMessage(EventId = 7, Level = LogLevel.Warning, Message = "the other members cannot find this one at its new address: run 'etcdctl member update {Id} {PeerUrl}' as root on one of them ({Reason})")]
    private static partial void LogMoved(ILogger logger, string peerUrl, string id, string reason);
}
