using Coreutil.Etcd.Rpc;

namespace Coreutil.FunctionalTests.Cluster;

/// <summary>Clients take one lock through any member, and check that nobody else is inside. Their leases outlast every fault.</summary>
internal sealed class LockClients(IReadOnlyList<string> urls, string name, int seed) : IDisposable
{
    private const int Clients = 3;
    private readonly V3Members _members = new(urls, TimeSpan.FromSeconds(2));
    private int _inside;
    private int _taken;

    public int Taken => _taken;

    public Task RunAsync(CancellationToken until) =>
        Task.WhenAll(Enumerable.Range(0, Clients).Select(client => RunAsync(new Random((seed * 37) + client), until)));

    public void Dispose() => _members.Dispose();

    private async Task RunAsync(Random random, CancellationToken until)
    {
        while (!until.IsCancellationRequested)
        {
            // Each turn has its own lease, because a release that arrives late would otherwise end the next turn.
            if (await V3Members.TryAsync(_members.Any(random).GrantAsync(600)) is ({ } lease, _))
            {
                await TakeTurnAsync(lease.ID, random, until);
                await ReleaseAsync(lease.ID, random);
            }

            await Task.Delay(random.Next(20), CancellationToken.None);
        }
    }

    private async Task TakeTurnAsync(long lease, Random random, CancellationToken until)
    {
        while (await V3Members.TryAsync(_members.Any(random).LockAsync(name, lease)) is (null, _))
        {
            await Task.Delay(20, CancellationToken.None);
            if (until.IsCancellationRequested)
            {
                return;
            }
        }

        Assert.True(Interlocked.Increment(ref _inside) == 1, $"two clients hold the lock {name}");
        await Task.Delay(random.Next(30), CancellationToken.None);
        Interlocked.Decrement(ref _inside);
        Interlocked.Increment(ref _taken);
    }

    private async Task ReleaseAsync(long lease, Random random)
    {
        using var late = new CancellationTokenSource(TimeSpan.FromMinutes(2));
        try
        {
            while (await V3Members.TryAsync(_members.Any(random).RevokeAsync(lease)) is (null, _))
            {
                await Task.Delay(20, late.Token);
            }
        }
        catch (RpcException refused) when (refused.Error.Code == RpcCode.NotFound)
        {
            // An earlier attempt has succeeded.
        }
    }
}
