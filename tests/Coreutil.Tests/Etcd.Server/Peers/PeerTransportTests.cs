using System.IO.Pipelines;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Metrics;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Raft;
using Coreutil.Tests.Etcd.Client;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Etcd.Server.Peers;

/// <summary>The transport connects to the present members.</summary>
public sealed class PeerTransportTests : IAsyncLifetime
{
    private static readonly NodeId _self = new(1);
    private static readonly NodeId _second = new(2);
    private readonly SteppedTime _time = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly PeerTransport _transport;
    private LoopbackServer? _server;

    public PeerTransportTests() => _transport = Create();

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        var disposing = _transport.DisposeAsync().AsTask();
        while (!disposing.IsCompleted)
        {
            // The transport disconnects from a removed member after one second.
            _time.Advance(TimeSpan.FromSeconds(1));
            await Task.Delay(1);
        }

        await disposing;
        await (_server?.DisposeAsync() ?? ValueTask.CompletedTask);
        _stop.Dispose();
    }

    [Fact]
    public void Peers_are_the_other_members_at_their_newest_addresses()
    {
        _transport.Follow([Member(1), Member(2), Member(3)]);
        Assert.Equal(["2", "3"], Known());

        _transport.Follow([Member(1), Member(3) with { PeerUrls = ["http://127.0.0.1:2"] }, Member(4)]);

        Assert.Equal(["3", "4"], Known());
        Assert.Equal(["http://127.0.0.1:2"], _transport.Find(new(3))!.Urls.AsEnumerable());
    }

    // The member knows some peers before the log tells it who belongs to the cluster.
    [Fact]
    public void A_member_that_is_not_admitted_yet_keeps_its_peers()
    {
        _transport.Follow([Member(1), Member(2), Member(3)]);

        _transport.Follow([Member(2)]);

        Assert.Equal(["2", "3"], Known());
    }

    [Fact]
    public async Task Only_the_last_heartbeats_are_repeated()
    {
        _transport.Follow([Member(1), Member(2)]);
        var sent = Fetch("message");
        var heartbeat = new Message.Heartbeat(_self, _second, 1, default, 0);
        _transport.Send([heartbeat, new Message.Heartbeat(_self, new(9), 1, default, 0)]);
        _transport.Send([heartbeat with { Term = 2 }]);
        _transport.Send([new Message.TimeoutNow(_self, _second, 3)]);

        _transport.RepeatHeartbeats();

        foreach (ulong term in (ulong[])[1, 2, 3, 2])
        {
            Assert.Equal(term, (await NextAsync(sent)).Term);
        }
    }

    [Fact]
    public async Task Appends_have_a_stream_of_their_own()
    {
        _transport.Follow([Member(1), Member(2)]);
        var (appends, others) = (Fetch("append"), Fetch("message"));

        _transport.Send([new Message.Append(_self, _second, 1, default, [], 0), new Message.AnswerHeartbeat(_self, _second, 2, 0)]);

        Assert.IsType<Message.Append>(await NextAsync(appends));
        Assert.IsType<Message.AnswerHeartbeat>(await NextAsync(others));
    }

    // The connections to a quorum. Clients of an isolated member get an error.
    [Fact]
    public async Task A_member_is_connected_if_it_reaches_a_majority()
    {
        _server = await LoopbackServer.StartAsync(async request =>
        {
            await request.Response.Body.FlushAsync();
            await Task.Delay(Timeout.Infinite, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        });
        _time.Advance(TimeSpan.FromSeconds(1));
        var before = _time.GetUtcNow();
        _time.Advance(TimeSpan.FromSeconds(1));
        _transport.Follow([Member(1), Member(2) with { PeerUrls = [_server.Url.OriginalString] }, Member(3)]);
        for (int attempt = 0; _transport.Find(_second)!.ActiveSince is null; attempt++)
        {
            Assert.True(attempt < 10_000, "the streams were not opened");
            await Task.Delay(5);
        }

        var now = _time.GetUtcNow();
        Assert.Equal((true, true, false), (_transport.IsConnectedSince(_self, now), _transport.IsConnectedSince(_second, now), _transport.IsConnectedSince(new(3), now)));
        Assert.Equal((false, false), (_transport.IsConnectedSince(_self, before), _transport.IsConnectedSince(_second, before)));
        foreach (int members in (int[])[4, 5])
        {
            _transport.Follow([.. Enumerable.Range(1, members).Select(id => Member((ulong)id))]);
            Assert.False(_transport.IsConnectedSince(_self, now), $"two of {members}");
        }
    }

    // A stopping server waits for its active requests, and these streams are requests.
    [Fact]
    public async Task The_streams_of_all_members_end_with_the_transport()
    {
        var transport = Create();
        transport.Follow([Member(1), Member(2), Member(3)]);
        Task[] streams = [.. transport.Peers.SelectMany(peer => ((string[])["append", "message"]).Select(stream => peer.Outbox(stream)!.RunAsync(new Pipe().Writer, _stop.Token)))];

        await transport.DisposeAsync().AsTask().Soon();

        Assert.All(streams, stream => Assert.True(stream.IsCompleted || SpinWait.SpinUntil(() => stream.IsCompleted, TimeSpan.FromMinutes(1))));
        Assert.Empty(transport.Peers);
    }

    private PeerTransport Create() =>
        new(_self, cluster: 7, TlsSettings.None, TimeSpan.FromHours(1), _ => "/nowhere", new MemberMetrics(), _time, NullLogger.Instance);

    /// <summary>No process listens at this address.</summary>
    private static Member Member(ulong id) => new(id, $"m{id}", ["http://127.0.0.1:1"], []);

    private IEnumerable<string> Known() => _transport.Peers.Select(peer => $"{peer.Id.Value}").Order(StringComparer.Ordinal);

    /// <summary>Opens a stream as the second member.</summary>
    private Stream Fetch(string stream)
    {
        var pipe = new Pipe();
        _ = _transport.Find(_second)!.Outbox(stream)!.RunAsync(pipe.Writer, _stop.Token);
        return pipe.Reader.AsStream();
    }

    private static async Task<Message> NextAsync(Stream stream)
    {
        byte[] length = new byte[MessageCodec.LengthSize];
        await stream.ReadExactlyAsync(length).AsTask().Soon();
        byte[] frame = new byte[BitConverter.ToInt32(length)];
        await stream.ReadExactlyAsync(frame).AsTask().Soon();
        return MessageCodec.Read(frame);
    }
}
