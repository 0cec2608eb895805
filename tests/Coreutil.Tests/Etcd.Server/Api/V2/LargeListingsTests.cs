using Coreutil.Etcd.Server.Api.V2;
using Coreutil.Etcd.Server.V2;
using Coreutil.Tests.Etcd.Server.Http;

namespace Coreutil.Tests.Etcd.Server.Api.V2;

public sealed class LargeListingsTests
{
    private const int Versions = 4;
    private readonly SteppedTime _time = new();
    private readonly LargeListings _listings;
    private readonly List<AbortableRequest> _requests = [];
    private StoreView _view = StoreView.Empty;

    public LargeListingsTests() => _listings = new(() => _view, _time);

    [Fact]
    public async Task Stalled_readers_of_an_unchanged_store_neither_hold_up_others_nor_lose_their_connections()
    {
        for (int count = 0; count < 100; count++)
        {
            (await EnterAsync().Soon()).Client.BeginWait();
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        Assert.DoesNotContain(_requests, request => request.IsAborted);
    }

    [Fact]
    public async Task The_reader_that_has_stalled_longest_gives_up_its_version()
    {
        var turns = await FillAsync();
        turns[2].Client.BeginWait();
        _time.Advance(TimeSpan.FromSeconds(1));
        turns[0].Client.BeginWait();
        _time.Advance(TimeSpan.FromSeconds(1));

        var entered = await EnterAsync().Soon();

        Assert.Same(_view, entered.View);
        Assert.Same(_requests[2], Assert.Single(_requests, request => request.IsAborted));
    }

    [Fact]
    public async Task Listings_wait_for_readers_that_make_progress_and_then_share_a_version_that_is_not_older_than_they_are()
    {
        var turns = await FillAsync();
        var first = EnterAsync();
        Write();
        var second = EnterAsync();
        turns[0].Client.BeginWait();
        turns[0].Client.EndWait();
        _time.Advance(TimeSpan.FromSeconds(10));
        Assert.False(first.IsCompleted || second.IsCompleted);

        turns[1].Dispose();
        await Eventually.IsTrueAsync(
            () =>
            {
                _time.Advance(TimeSpan.FromSeconds(1));
                return first.IsCompleted && second.IsCompleted;
            },
            "a listing still waits");

        Assert.All(await Task.WhenAll(first, second), turn => Assert.Same(_view, turn.View));
        Assert.DoesNotContain(_requests, request => request.IsAborted);
    }

    private async Task<List<LargeListings.Turn>> FillAsync()
    {
        List<LargeListings.Turn> turns = [];
        while (turns.Count < Versions)
        {
            turns.Add(await EnterAsync().Soon());
            Write();
        }

        return turns;
    }

    private void Write() => _view = _view with { Index = _view.Index + 1 };

    private Task<LargeListings.Turn> EnterAsync()
    {
        _requests.Add(new AbortableRequest());
        return _listings.EnterAsync(_requests[^1].Context);
    }
}
