using Coreutil.Etcd.Server.Http;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcd.Server.Http;

public sealed class BodyBudgetTests
{
    private const int Maximum = 3_000_000;
    private readonly SteppedTime _time = new();
    private readonly BodyBudget _budget;

    public BodyBudgetTests() => _budget = new(Maximum, _time);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Unfinished_bodies_that_fill_the_budget_finish_one_after_the_other()
    {
        var (first, second, third) = (Open(), Open(), Open());
        foreach (var share in (BodyBudget.Share[])[first, second, third])
        {
            Assert.True(await share.GrowAsync(Maximum / 3, Cancel));
        }

        Assert.True(await second.GrowAsync(Maximum / 2, Cancel));
        var waiting = first.GrowAsync(Maximum, Cancel).AsTask();
        Assert.True(await second.GrowAsync(Maximum, Cancel));
        Assert.False(waiting.IsCompleted);

        second.Dispose();
        second.Dispose();
        Assert.True(await waiting.Soon());
        waiting = third.GrowAsync(Maximum, Cancel).AsTask();
        Assert.False(waiting.IsCompleted);
        first.Dispose();
        Assert.True(await waiting.Soon());
    }

    [Fact]
    public async Task The_wait_for_room_is_bounded_and_ends_with_its_client()
    {
        Assert.True(await Open().GrowAsync(Maximum + 1, Cancel));
        using var gone = new CancellationTokenSource();
        var (left, late) = (Open().GrowAsync(1, gone.Token).AsTask(), Open().GrowAsync(1, Cancel).AsTask());

        await gone.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(left.Soon);
        Assert.False(late.IsCompleted);
        _time.Advance(TimeSpan.FromSeconds(30));

        Assert.False(await late.Soon());
    }

    [Fact]
    public async Task A_client_that_stops_sending_is_disconnected_only_when_another_one_waits()
    {
        var (stalled, proposed) = (new AbortableRequest(), new AbortableRequest());
        var share = _budget.Open(stalled.Context);
        await share.GrowAsync(Maximum, Cancel);
        share.Client.BeginWait();
        _time.Advance(TimeSpan.FromMinutes(1));
        await _budget.Open(proposed.Context).GrowAsync(Maximum / 2, Cancel);
        _time.Advance(TimeSpan.FromMinutes(1));
        Assert.False(stalled.IsAborted);

        var waiting = Open().GrowAsync(1, Cancel).AsTask();

        Assert.Equal((true, false), (stalled.IsAborted, proposed.IsAborted));
        share.Dispose();
        Assert.True(await waiting.Soon());
    }

    private BodyBudget.Share Open() => _budget.Open(new DefaultHttpContext());
}
