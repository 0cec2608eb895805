using Coreutil.Etcd.Server.Api.V2;
using Coreutil.Tests.Etcd.Server.Http;

namespace Coreutil.Tests.Etcd.Server.Api.V2;

public sealed class LargeListingsTests
{
    private const long Large = 100_000_000;
    private readonly LargeListings _listings = new();

    [Fact]
    public async Task A_third_large_listing_waits_until_an_earlier_one_is_sent()
    {
        var first = await BeginAsync();
        await BeginAsync();
        using var gone = new CancellationTokenSource();
        var abandoned = new UnsentRequest { Context = { RequestAborted = gone.Token } };
        var (given, waiting) = (_listings.EnterAsync(abandoned.Context, Large).AsTask(), BeginAsync());

        await _listings.EnterAsync(new UnsentRequest().Context, bytes: 1000);
        await gone.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(given.Soon);
        Assert.False(waiting.IsCompleted);

        await first.CompleteAsync();
        await (await waiting.Soon()).CompleteAsync();
        await BeginAsync().Soon();
    }

    private async Task<UnsentRequest> BeginAsync()
    {
        var request = new UnsentRequest();
        await _listings.EnterAsync(request.Context, Large);
        return request;
    }
}
