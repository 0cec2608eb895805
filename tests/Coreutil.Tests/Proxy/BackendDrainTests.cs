using System.IO.Pipelines;
using Coreutil.Proxy.Backends;
using Coreutil.Proxy.Ingress;

namespace Coreutil.Tests.Proxy;

// The end of event streams and WebSockets: docs/reference/ingress.md, "Stops".
public sealed class BackendDrainTests
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(10);
    private readonly SteppedTime _time = new();
    private readonly BackendDrain _drain;

    public BackendDrainTests() => _drain = new(_time);

    [Fact]
    public void A_later_table_does_not_put_off_the_end_of_the_streams()
    {
        for (int table = 0; table < 2; table++)
        {
            Assert.False(_drain.StreamsEnd.IsCancellationRequested);
            _drain.Begin(_timeout);
            _time.Advance(_timeout / 2);
        }

        Assert.True(_drain.StreamsEnd.IsCancellationRequested);
    }

    [Fact]
    public void A_stop_that_is_called_off_ends_no_stream()
    {
        var end = _drain.StreamsEnd;
        _drain.Begin(_timeout);

        _drain.Reset();
        _time.Advance(_timeout);

        Assert.Equal((false, false), (end.IsCancellationRequested, _drain.IsDone));
    }

    [Fact]
    public async Task A_broken_event_stream_ends_in_order_only_during_a_stop()
    {
        var events = new Pipe();
        await events.Writer.CompleteAsync(new IOException("reset"));
        await using var body = new EventStreamBody(events.Reader.AsStream(), _drain);
        await Assert.ThrowsAsync<IOException>(() => body.ReadAsync(new byte[1], ProxyBench.Cancel).Soon());

        _drain.Begin(_timeout);

        Assert.Equal(0, await body.ReadAsync(new byte[1], ProxyBench.Cancel));
    }

    [Fact]
    public void A_lingering_instance_waits_first_for_its_older_requests_and_then_only_for_the_newer_ones()
    {
        long older = _drain.Enter();
        _drain.Linger();
        long newer = _drain.Enter();
        _drain.Linger();
        Assert.False(_drain.IsSettled);

        _drain.Leave(older);
        Assert.True(_drain.IsSettled);

        _drain.Begin(_timeout);
        Assert.False(_drain.IsDone);

        _drain.Leave(newer);
        Assert.True(_drain.IsDone);
    }

    [Fact]
    public void A_request_that_outlasts_the_lingering_counts_again_only_in_another_stop()
    {
        _drain.Enter();
        _drain.Linger();
        _drain.Begin(_timeout);
        Assert.True(_drain.IsDone);

        _drain.Reset();
        _drain.Begin(_timeout);
        Assert.False(_drain.IsDone);
    }
}
