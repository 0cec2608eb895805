using System.Net;
using System.Net.Sockets;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Raft;
using static Coreutil.Tests.Etcd.Server.Peers.ScriptedStreams;

namespace Coreutil.Tests.Etcd.Server.Peers;

public sealed class SnapshotTransferTests
{
    private const string Route = "snapshot";
    private static readonly Message.InstallSnapshot _message = new(Self, Other, 1, new(new(1, 9), MemberSet.Of([Self, Other])));

    [Fact]
    public async Task Each_end_of_a_transfer_is_a_result()
    {
        using var streams = new ScriptedStreams(new EagerTime());
        await using var peer = new Peer(streams.Context, Other, ["http://a"]);
        string file = typeof(SnapshotTransferTests).Assembly.Location;
        var transfer = new SnapshotTransfer(streams.Context, position => position == _message.Snapshot.Position ? file : "/nowhere");
        streams.Answer(Route, HttpStatusCode.InsufficientStorage).Fail(Route, SocketError.ConnectionReset)
            .Answer(Route, () => throw new SocketException((int)SocketError.NotConnected)).Answer(Route, HttpStatusCode.NoContent);

        Assert.False(await SendAsync(_message));
        Assert.False(await SendAsync(_message));
        Assert.False(await SendAsync(_message));
        Assert.False(await SendAsync(_message with { Snapshot = new(new(1, 8), MemberSet.Empty) })); // it was deleted in the meantime
        Assert.True(await SendAsync(_message));

        Task<bool> SendAsync(Message.InstallSnapshot message) => transfer.SendAsync(peer, message, CancellationToken.None).Soon();
    }
}
