using Coreutil.Etcd.Rpc;
using static Coreutil.Etcd.Rpc.RangeRequest.Types;
using static Coreutil.Tests.Shared.V3Client;

namespace Coreutil.FunctionalTests.SmallMachines;

/// <summary>The requests that need the most memory, on a store that they fill to its quota.</summary>
internal sealed class FullStore(SmallMember member, int valueBytes) : IDisposable
{
    private const string Prefix = "/jobs/";
    private const int LargeBytes = 1_000_000;
    private const int Writers = 4;

    private readonly V3Client _client = new(member.Url) { Patience = TimeSpan.FromMinutes(5) };
    private readonly int _keysPerWrite = Math.Clamp(300_000 / valueBytes, 1, 100);
    private readonly string _value = new('v', valueBytes);

    /// <summary>The number of acknowledged keys.</summary>
    public int Count { get; private set; }

    private static RangeRequest All => new() { Key = Bytes(Prefix), RangeEnd = EndOf(Prefix) };

    private long ValueBytes => (long)Count * valueBytes;

    /// <param name="refusal">A part of the error that ends the writes.</param>
    public async Task FillAsync(long lease = 0, string refusal = "database space exceeded")
    {
        await _client.PutAsync("/large", new string('l', LargeBytes));
        var refused = await Assert.ThrowsAsync<RpcException>(async () =>
        {
            for (; ; Count += _keysPerWrite)
            {
                await WriteAsync(Count, _value, lease);
            }
        });
        Assert.Contains(refusal, refused.Message, StringComparison.Ordinal);
        await CheckAsync("filled");
    }

    public async Task ReadAtOnceAsync(int readersOfEachKind)
    {
        long revision = (await _client.StatusAsync()).Header.Revision;
        await WriteAsync(first: 0, _value, lease: 0);
        var readers = Enumerable.Range(0, readersOfEachKind).SelectMany(_ => OpenReaders(revision)).Concat(OpenBackups());
        await Task.WhenAll(readers.Select(async reader => await (await reader).ExpectAsync(ValueBytes, isEndless: false)));
        await CheckAsync("read");
    }

    /// <summary>Each stalled client holds the values that are replaced.</summary>
    public async Task OverwriteBesideStalledClientsAsync()
    {
        using var ofV2 = await WatchWithV2Async("/jobs");
        var stalled = await Task.WhenAll([.. OpenReaders(revision: 0), .. OpenBackups(), .. OpenWatchers(Prefix)]);
        await OverwriteAsync('a');
        await OverwriteAsync('b');
        Array.ForEach(stalled, answer => answer.Dispose());
    }

    public async Task OverwriteAsync(char letter)
    {
        string value = new(letter, valueBytes);
        var writers = new ParallelOptions { MaxDegreeOfParallelism = Writers };
        await Parallel.ForAsync(0, Count / _keysPerWrite, writers, async (number, _) =>
            await member.UntilAsync(() => TryWriteAsync(number * _keysPerWrite, value), "no memory becomes free"));
        await CheckAsync("overwritten");
    }

    public async Task SendLargeValueAsync(int watchersOfEachKind)
    {
        List<RawAnswer> watchers = [];
        for (int count = 0; count < watchersOfEachKind; count++)
        {
            watchers.AddRange(await Task.WhenAll([.. OpenWatchers("/large"), WatchWithV2Async("/large")]));
        }

        await _client.PutAsync("/large", new string('m', LargeBytes));
        await Task.WhenAll(watchers.Select(watcher => watcher.ExpectAsync(2 * LargeBytes, isEndless: true)));
        await CheckAsync($"sent to {watchers.Count} watchers");
    }

    public Task DeleteAsync() => RemoveAsync("deleted", async () =>
    {
        var request = new DeleteRangeRequest { Key = All.Key, RangeEnd = All.RangeEnd, PrevKv = true };
        var answer = await RawAnswer.CallAsync($"{member.Url}/etcdserverpb.KV/DeleteRange", request);
        await answer.ExpectAsync(ValueBytes, isEndless: false);
    });

    /// <summary>A member without memory may refuse a watch.</summary>
    public async Task RemoveUnwatchedAsync()
    {
        Count -= (int)(await _client.DeleteAsync(new DeleteRangeRequest { Key = All.Key, RangeEnd = All.RangeEnd })).Deleted;
        await CheckAsync("deleted");
    }

    public Task RemoveWithV2Async(HttpMethod method, string query) => RemoveAsync($"removed by {query}", async () =>
    {
        using var http = new HttpClient();
        using var request = new HttpRequestMessage(method, $"{member.Url}/v2/keys/jobs?{query}");
        using var reply = await http.SendAsync(request);
        reply.EnsureSuccessStatusCode();
    });

    public async Task FillAndRevokeAsync()
    {
        long lease = (await _client.GrantAsync(ttlSeconds: 3600)).ID;
        await FillAsync(lease);
        await RemoveAsync("revoked", () => _client.RevokeAsync(lease));
    }

    public async Task FillAndLetExpireAsync()
    {
        long lease = (await _client.GrantAsync(ttlSeconds: 30)).ID;
        var filling = FillAsync(lease);
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1));
        while (await Task.WhenAny(filling, timer.WaitForNextTickAsync().AsTask()) != filling)
        {
            await _client.KeepAliveAsync(lease);
        }

        await filling;
        await RemoveAsync("expired", () => Task.CompletedTask);
    }

    public async Task CrashAsync()
    {
        await member.KillAsync();
        await member.StartAsync();
        await CheckAsync("restarted");
    }

    public void Dispose() => _client.Dispose();

    private async Task RemoveAsync(string step, Func<Task> remove)
    {
        using var stalled = await WatchWithV2Async("/jobs");
        var watchers = await Task.WhenAll(OpenWatchers(Prefix));
        await Task.WhenAll([remove(), .. watchers.Select(watcher => watcher.ExpectAsync(ValueBytes, isEndless: true))]);
        Count = 0;
        await CheckAsync(step);
    }

    private async Task CheckAsync(string step)
    {
        Assert.Equal(Count, (await _client.RangeAsync(new(All) { CountOnly = true })).Count);
        TestContext.Current.TestOutputHelper?.WriteLine($"{step}: {Count} keys of {valueBytes} bytes, peak {member.ReadPeak()} MiB");
    }

    private Task<TxnResponse> WriteAsync(int first, string value, long lease)
    {
        var puts = Enumerable.Range(first, _keysPerWrite).Select(number => Put($"{Prefix}done/{number:D7}", value, lease));
        return _client.TransactAsync(new() { Success = { puts } });
    }

    private async Task<bool> TryWriteAsync(int first, string value)
    {
        try
        {
            await WriteAsync(first, value, lease: 0);
            return true;
        }
        catch (RpcException refused) when (refused.Message.Contains("no memory left", StringComparison.Ordinal))
        {
            return false;
        }
    }

    private Task<RawAnswer>[] OpenReaders(long revision) =>
    [
        RawAnswer.CallAsync($"{member.Url}/etcdserverpb.KV/Range", new RangeRequest(All) { Revision = revision }),
        RawAnswer.CallAsync($"{member.Url}/etcdserverpb.KV/Range", new RangeRequest(All) { SortTarget = SortTarget.Mod }),
        RawAnswer.PostAsync($"{member.Url}/v3/kv/range", All),
        RawAnswer.GetAsync($"{member.Url}/v2/keys/jobs?recursive=true"),
        RawAnswer.GetAsync($"{member.Url}/v2/keys/jobs/done"),
    ];

    private Task<RawAnswer>[] OpenBackups() =>
    [
        RawAnswer.CallAsync($"{member.Url}/etcdserverpb.Maintenance/Snapshot", new EmptyRequest()),
        RawAnswer.GetAsync($"{member.Url}/v2/backup"),
    ];

    private Task<RawAnswer>[] OpenWatchers(string prefix)
    {
        var watch = new WatchRequest { CreateRequest = new() { Key = Bytes(prefix), RangeEnd = EndOf(prefix), PrevKv = true } };
        return [RawAnswer.CallAsync($"{member.Url}/etcdserverpb.Watch/Watch", watch), RawAnswer.PostAsync($"{member.Url}/v3/watch", watch)];
    }

    private Task<RawAnswer> WatchWithV2Async(string key) =>
        RawAnswer.GetAsync($"{member.Url}/v2/keys{key}?wait=true&stream=true&recursive=true");
}
