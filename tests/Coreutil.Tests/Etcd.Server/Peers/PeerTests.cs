using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Raft;
using static Coreutil.Tests.Etcd.Server.Peers.ScriptedStreams;

namespace Coreutil.Tests.Etcd.Server.Peers;

/// <summary>A peer reads two streams from another member, and reopens them after every failure, until the member is removed.</summary>
public sealed class PeerTests : IAsyncLifetime
{
    private const string Appends = "append";
    private const string Others = "message";
    private static readonly Message.Heartbeat _heartbeat = new(Other, Self, 1, default, 0);
    private readonly EagerTime _time = new();
    private readonly ScriptedStreams _streams;
    private Peer? _peer;

    public PeerTests() => _streams = new ScriptedStreams(_time);

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await (_peer?.DisposeAsync() ?? ValueTask.CompletedTask);
        _streams.Dispose();
    }

    [Fact]
    public async Task An_unwrapped_error_of_the_socket_does_not_end_the_attempts()
    {
        _streams.Answer(Appends, () => throw new SocketException((int)SocketError.NotConnected));

        Start("http://a");

        Assert.Equal(("a", "a"), ((await _streams.AskedAsync(Appends)).Host, (await _streams.AskedAsync(Appends)).Host));
    }

    [Fact]
    public async Task The_pause_between_attempts_grows_to_a_second_and_a_lasting_stream_resets_it()
    {
        for (int failure = 0; failure < 6; failure++)
        {
            _streams.Fail(Appends, SocketError.HostUnreachable);
        }

        _streams.Answer(Appends, async () =>
        {
            await Task.Delay(TimeSpan.FromSeconds(2), _time);
            return new HttpResponseMessage(HttpStatusCode.OK);
        }).Fail(Appends, SocketError.HostUnreachable);

        Start("http://a");

        int[] expected = [100, 200, 400, 800, 1000, 1000, 2000, 100];
        var before = (await _streams.AskedAsync(Appends)).At;
        foreach (int pause in expected)
        {
            var at = (await _streams.AskedAsync(Appends)).At;
            Assert.Equal(pause, (at - before).TotalMilliseconds);
            before = at;
        }
    }

    // Each member checks writes against its own list, so a key is protected only if all lists contain it.
    [Theory]
    [InlineData("/a,/b%20c", 0)]
    [InlineData("/a", 1)]
    [InlineData(null, 1)]
    public async Task A_member_with_a_different_list_of_protected_keys_is_named(string? theirs, int warnings)
    {
        var log = new RecordedLog();
        foreach (string stream in (string[])[Appends, Others])
        {
            _streams.Answer(stream, () =>
            {
                var reply = new HttpResponseMessage(HttpStatusCode.OK);
                if (theirs is not null)
                {
                    reply.Headers.Add(PeerHeaders.ProtectedKeys, theirs);
                }

                reply.Content = new StreamContent(new Pipe().Reader.AsStream());
                return Task.FromResult(reply);
            });
        }

        _peer = new Peer(_streams.Context with { Log = log, ProtectedKeys = PeerHeaders.TextOf(["/b c", "/a"]) }, Other, ["http://a"]);

        await Eventually.IsTrueAsync(() => log.Count("became active") == 1, "the streams are not open");
        Assert.Equal(warnings, log.Count("--protected-keys"));
    }

    [Fact]
    public async Task A_member_with_other_frames_is_named_and_its_messages_are_not_read()
    {
        var log = new RecordedLog();
        _streams.Answer(Others, () =>
        {
            var reply = new HttpResponseMessage(HttpStatusCode.OK) { Content = new ByteArrayContent(Frame(_heartbeat)) };
            reply.Headers.Add(PeerHeaders.Wire, "1");
            return Task.FromResult(reply);
        });

        _peer = new Peer(_streams.Context with { Log = log }, Other, ["http://a"]);

        await _streams.AskedAsync(Others);
        await _streams.AskedAsync(Others);
        Assert.Equal((1, 0), (log.Count("its messages have a format"), _streams.ToldCount));
    }

    [Fact]
    public async Task A_request_to_a_silent_member_times_out()
    {
        _peer = new Peer(_streams.Context with { ReadPatience = TimeSpan.FromMilliseconds(1) }, Other, ["http://a"]);

        Assert.Null(await _peer.AskAsync(HttpMethod.Get, "/question", TestContext.Current.CancellationToken).Soon());
    }

    [Fact]
    public async Task A_process_counts_as_ended_after_all_its_addresses_refuse_and_this_is_reported_once()
    {
        for (int time = 0; time < 2; time++)
        {
            _streams.Fail(Appends, SocketError.ConnectionRefused).Fail(Appends, SocketError.ConnectionRefused)
                .Fail(Appends, SocketError.ConnectionRefused).Fail(Appends, SocketError.HostUnreachable);
        }

        Start("http://a", "http://b");

        for (int attempt = 0; attempt < 9; attempt++)
        {
            Assert.Equal(attempt % 2 == 0 ? "a" : "b", (await _streams.AskedAsync(Appends)).Host);
        }

        Assert.Equal(2, _streams.ToldCount);
        Assert.Equal(new Input.Gone(Other), await _streams.ToldAsync());
    }

    [Fact]
    public async Task A_member_is_active_while_both_of_its_streams_are_open()
    {
        var (appends, nextAppends, others) = (Open(Appends), Open(Appends), Open(Others));
        var peer = Start("http://a");
        await DeliverAsync(appends, _heartbeat);
        await DeliverAsync(others, _heartbeat);
        Assert.Equal(_time.GetUtcNow(), peer.ActiveSince);

        await appends.CompleteAsync();
        await DeliverAsync(nextAppends, _heartbeat);
        Assert.Equal(_time.GetUtcNow(), peer.ActiveSince);

        await others.CompleteAsync();
        await _streams.AskedAsync(Others);
        await _streams.AskedAsync(Others);
        Assert.Null(peer.ActiveSince);
    }

    [Fact]
    public async Task Frames_are_joined_from_any_pieces_and_empty_ones_are_ignored()
    {
        var stream = Open(Others);
        Start("http://a");
        byte[] bytes = [0, 0, 0, 0, .. Frame(_heartbeat), 0, 0, 0, 0, .. Frame(_heartbeat with { Term = 2 })];

        foreach (byte each in bytes)
        {
            await stream.WriteAsync(new[] { each });
        }

        Assert.Equal(new Input.Received(_heartbeat), await _streams.ToldAsync());
        Assert.Equal(new Input.Received(_heartbeat with { Term = 2 }), await _streams.ToldAsync());
    }

    [Fact]
    public async Task Only_messages_from_the_peer_to_this_member_are_accepted()
    {
        Message[] strange = [_heartbeat with { From = new(3) }, _heartbeat with { To = new(3) }, new Message.InstallSnapshot(Other, Self, 1, new(default, MemberSet.Empty))];
        PipeWriter[] streams = [.. strange.Select(_ => Open(Others))];
        Start("http://a");
        foreach (var (stream, message) in streams.Zip(strange))
        {
            await _streams.AskedAsync(Others);
            await stream.WriteAsync(Frame(message));
        }

        // After each wrong message the stream is closed and opened again.
        await _streams.AskedAsync(Others);
        Assert.Equal(0, _streams.ToldCount);
    }

    // Such an exception would prevent the whole member from stopping.
    [Fact]
    public async Task A_connection_that_fails_during_the_stop_causes_no_exception()
    {
        var body = new BodyToCome();
        _streams.Answer(Appends, HttpStatusCode.OK, body);
        var peer = Start("http://a");
        await body.Asked.Task.Soon();

        var stopping = peer.StopReadingAsync();
        body.Stream.SetException(new IOException("connection reset by peer"));

        await stopping.Soon();
    }

    [Theory]
    [InlineData(HttpStatusCode.Gone, true, 1)]
    [InlineData(HttpStatusCode.Gone, false, 0)] // another program at the member's address
    [InlineData(HttpStatusCode.NotFound, true, 0)]
    public async Task Only_a_member_can_report_the_removal_of_this_member(HttpStatusCode status, bool isMember, int removals)
    {
        _streams.Answer(Appends, () =>
        {
            var refusal = new HttpResponseMessage(status);
            if (isMember)
            {
                refusal.Headers.Add(PeerHeaders.Wire, PeerHeaders.WireText);
            }

            return Task.FromResult(refusal);
        });
        Start("http://a");

        await _streams.AskedAsync(Appends);
        await _streams.AskedAsync(Appends);

        Assert.Equal(removals, _streams.Removals);
    }

    [Fact]
    public async Task Unread_appends_report_the_peer_as_unreachable_once_a_second()
    {
        var peer = Start("http://a");
        for (int time = 1; time <= 2; time++)
        {
            await Task.Delay(TimeSpan.FromSeconds(1), _time);
            peer.Send(new Message.AnswerHeartbeat(Self, Other, 1, 0));
            Assert.Equal(0, _streams.ToldCount);
            peer.Send(new Message.Append(Self, Other, 1, default, [], 0));
            peer.Send(new Message.Append(Self, Other, 1, default, [], 0));

            Assert.Equal(1, _streams.ToldCount);
            Assert.Equal(new Input.Unreachable(Other), await _streams.ToldAsync());
        }

        Assert.Equal(6, peer.Statistics.Latency.Fails);
    }

    private Peer Start(params string[] urls) => _peer = new Peer(_streams.Context, Other, [.. urls]);

    private PipeWriter Open(string stream)
    {
        var pipe = new Pipe();
        _streams.Answer(stream, HttpStatusCode.OK, new StreamContent(pipe.Reader.AsStream()));
        return pipe.Writer;
    }

    private async Task DeliverAsync(PipeWriter stream, Message message)
    {
        await stream.WriteAsync(Frame(message));
        Assert.Equal(new Input.Received(message), await _streams.ToldAsync());
    }

    private static byte[] Frame(Message message)
    {
        var frame = new System.Buffers.ArrayBufferWriter<byte>();
        MessageCodec.Write(frame, message);
        return frame.WrittenSpan.ToArray();
    }

    /// <summary>A response body that stays open until the test ends it, even if its reader has timed out.</summary>
    private sealed class BodyToCome : HttpContent
    {
        public TaskCompletionSource Asked { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource<Stream> Stream { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        protected override Task<Stream> CreateContentReadStreamAsync()
        {
            Asked.TrySetResult();
            return Stream.Task;
        }

        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) => throw new NotSupportedException();

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }
    }
}
