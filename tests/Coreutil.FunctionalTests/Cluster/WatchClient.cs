using Coreutil.Etcd.Rpc;

namespace Coreutil.FunctionalTests.Cluster;

/// <summary>
/// Watches all keys through any member, and resumes at another one as the client of Go does. Each revision changes a key, so each one must
/// arrive exactly once.
/// </summary>
internal sealed class WatchClient(IReadOnlyList<string> urls, int seed) : IDisposable
{
    private readonly V3Members _members = new(urls, TimeSpan.FromSeconds(1));
    private readonly Random _random = new(seed);
    private long _revision = 1;

    /// <summary>The values of all puts so far.</summary>
    public HashSet<(string Key, string Value)> Puts { get; } = [];

    public async Task RunAsync(CancellationToken until)
    {
        while (!until.IsCancellationRequested)
        {
            await FollowAsync(() => until.IsCancellationRequested);
        }
    }

    public async Task CatchUpAsync()
    {
        using var late = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        using var reader = new V3Client(urls[0]);
        long last = (await reader.ListAsync("/none")).Header.Revision;
        while (_revision < last)
        {
            Assert.False(late.IsCancellationRequested, $"the watch stays at revision {_revision} of {last}");
            await FollowAsync(() => _revision >= last);
        }
    }

    public void Dispose() => _members.Dispose();

    private async Task FollowAsync(Func<bool> isDone)
    {
        try
        {
            var all = new WatchCreateRequest { Key = V3Client.Bytes("/"), RangeEnd = V3Client.EndOf("/"), StartRevision = _revision + 1 };
            using var stream = await _members.Any(_random).WatchAsync(all);
            while (!isDone())
            {
                Take(await stream.ReadAsync());
            }
        }
        catch (Exception failure) when (V3Members.IsLost(failure))
        {
            await Task.Delay(20);
        }
    }

    private void Take(WatchResponse response)
    {
        Assert.False(response.Canceled, $"{response}");
        foreach (var changes in response.Events.GroupBy(change => change.Kv.ModRevision))
        {
            Assert.Equal(++_revision, changes.Key);
            Puts.UnionWith(changes.Select(change => (change.Kv.Key.ToStringUtf8(), change.Kv.Value.ToStringUtf8())));
        }
    }
}
