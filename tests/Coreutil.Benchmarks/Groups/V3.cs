using System.Diagnostics;
using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;
using Coreutil.Etcd.Rpc;
using Coreutil.Tests.Shared;
using Google.Protobuf;

namespace Coreutil.Benchmarks.Groups;

/// <summary>The v3 API over gRPC, beside the etcd of Debian 13.</summary>
internal sealed class V3(Bench bench, Contender etcd, Cluster cluster) : IDisposable
{
    private const int Connections = 64;
    private const int ValueBytes = 256;
    private const int KeysPerTransaction = 100;
    private const int WatchesPerStream = 100;
    private const int PageKeys = 500;
    private const string Key = "/bench/key";

    private readonly V3Client _client = new(cluster.Leader.Url);

    public static void Measure(Bench bench)
    {
        string program = CacheDirectory.Of("etcd-3.5/usr/bin/etcd");
        string version = Contender.VersionOf(bench, program) ?? throw new SkippedException($"{program} is missing");

        // The cluster finds its leader through v2, which takes no part in the load.
        Contender[] etcds =
        [
            new("coreutil", Role.Ours, Bench.Binary, "etcd", "--enable-v3"),
            new($"Debian's etcd {version}", Role.Peer, program, "--enable-v2"),
        ];
        foreach (var etcd in bench.Turns(etcds))
        {
            With(bench, etcd, members: 1, v3 => v3.MeasureCalls("1 member"));
            With(bench, etcd, members: 3, v3 => v3.MeasureCalls("3 members"));
            With(bench, etcd, members: 1, v3 => v3.MeasureWatchesAsync(bench.Scale.Watchers[^1]).GetAwaiter().GetResult());
            With(bench, etcd, members: 1, v3 => v3.MeasureHistoryAsync(bench.Scale.PastKeys).GetAwaiter().GetResult());
        }

        foreach (var etcd in bench.Turns(etcds, mostRounds: 1))
        {
            With(bench, etcd, members: 1, v3 => v3.MeasureMemory(bench.Scale.Keys[^1], bench.Scale.Overwrites));
        }
    }

    public void Dispose() => _client.Dispose();

    private static void With(Bench bench, Contender etcd, int members, Action<V3> measure)
    {
        using var cluster = new Cluster(bench, etcd, members);
        using var v3 = new V3(bench, etcd, cluster);
        measure(v3);
    }

    private long Version() => _client.GetAsync(Key).GetAwaiter().GetResult()?.Version ?? 0;

    private void MeasureCalls(string members)
    {
        var put = V3Client.Put(Key, new string('v', ValueBytes));
        var exists = new Compare { Key = V3Client.Bytes(Key), Result = Compare.Types.CompareResult.Greater, Version = 0 };
        MeasureWrites(members, "Put", put.RequestPut);
        MeasureWrites(members, "Txn", new TxnRequest { Compare = { exists }, Success = { put } });
        var (load, bytes) = Record(members, "Range", new RangeRequest { Key = V3Client.Bytes(Key) });
        Bench.Require(bytes >= load.Requests * ValueBytes, $"{etcd.Name} has answered {load.Requests} ranges with only {bytes} bytes");
    }

    private void MeasureWrites(string members, string method, IMessage request)
    {
        long before = Version();
        var (load, _) = Record(members, method, request);
        Bench.Require(Version() - before >= load.Requests, $"{etcd.Name} has refused calls of {method}");
    }

    private (Load Load, long Bytes) Record(string members, string method, IMessage request)
    {
        double cpu = cluster.CpuSeconds;
        var (load, bytes) =
            H2Load.Run(bench, $"{cluster.Leader.Url}/etcdserverpb.KV/{method}", request, Connections, bench.Scale.ClusterSeconds);
        string row = $"v3, {members}: {method}, {Connections} connections";
        bench.Record(etcd, row, load.Rate, "/s");
        bench.Record(etcd, $"{row}, p99", load.P99, "ms");
        bench.Record(etcd, $"{row}, CPU per request", (cluster.CpuSeconds - cpu) / load.Requests * 1e6, "µs");
        return (load, bytes);
    }

    private async Task MeasureWatchesAsync(int count)
    {
        var request = new WatchCreateRequest { Key = V3Client.Bytes(Key) };
        int[] sizes = [.. Enumerable.Range(0, count).Chunk(WatchesPerStream).Select(watches => watches.Length)];
        V3Client[] clients = [.. sizes.Select(_ => new V3Client(cluster.Leader.Url))];
        var streams = await Task.WhenAll(clients.Select(client => client.WatchAsync(request)));
        foreach (var (stream, size) in streams.Zip(sizes))
        {
            Enumerable.Repeat(new WatchRequest { CreateRequest = request }, size - 1).ToList().ForEach(stream.Send);
        }

        await ReadAllAsync(response => response is { Created: true, Canceled: false });
        List<double> times = [];
        while (times.Count < bench.Scale.Repeats)
        {
            bench.Pause(200);
            var watch = Stopwatch.StartNew();
            await Task.WhenAll(ReadAllAsync(response => response.Events.Count == 1), _client.PutAsync(Key));
            times.Add(watch.Elapsed.TotalMilliseconds);
        }

        bench.Record(etcd, $"v3: one event to {count:N0} watches", Statistics.Median(times), "ms");
        Array.ForEach(streams, stream => stream.Dispose());
        Array.ForEach(clients, client => client.Dispose());

        Task ReadAllAsync(Func<WatchResponse, bool> isExpected) => Task.WhenAll(streams.Zip(sizes, async (stream, size) =>
        {
            for (int read = 0; read < size; read++)
            {
                Bench.Require(isExpected(await stream.ReadAsync()), $"{etcd.Name} has sent a wrong message to a watch");
            }
        }));
    }

    private async Task MeasureHistoryAsync(int keys)
    {
        long first = await _client.PutAsync(Key);
        Write(keys, keys);
        await MeasureResumeAsync(bench.Scale.Watchers[^1], first);
        long past = await _client.PutAsync(Key);
        Write(keys, keys);
        await MeasurePagesAsync(keys, past);
    }

    /// <summary>Each watch has one event at the end of the history, which shows that it has caught up.</summary>
    private async Task MeasureResumeAsync(int count, long revision)
    {
        string[][] streams = [.. Enumerable.Range(0, count).Select(number => $"/resumed/{number}/").Chunk(WatchesPerStream)];
        foreach (string[] prefixes in streams)
        {
            await _client.TransactAsync(new() { Success = { prefixes.Select(prefix => V3Client.Put($"{prefix}key")) } });
        }

        double cpu = cluster.CpuSeconds;
        await Task.WhenAll(streams.Select(ResumeAsync));
        RecordCpu($"v3: CPU to resume {count:N0} watches from an old revision", cpu);

        async Task ResumeAsync(string[] prefixes)
        {
            using var client = new V3Client(cluster.Leader.Url);
            using var stream = await client.WatchAsync(WatchOf(prefixes[0]));
            Array.ForEach(prefixes[1..], prefix => stream.Send(new WatchRequest { CreateRequest = WatchOf(prefix) }));
            for (int events = 0; events < prefixes.Length;)
            {
                var response = await stream.ReadAsync();
                Bench.Require(!response.Canceled, $"{etcd.Name} has cancelled a resumed watch");
                events += response.Events.Count;
            }
        }

        WatchCreateRequest WatchOf(string prefix) =>
            new() { Key = V3Client.Bytes(prefix), RangeEnd = V3Client.EndOf(prefix), StartRevision = revision };
    }

    private async Task MeasurePagesAsync(int keys, long revision)
    {
        var request = new RangeRequest { Key = V3Client.Bytes("/fill/"), RangeEnd = V3Client.EndOf("/fill/"), Limit = PageKeys };
        request.Revision = revision;
        double cpu = cluster.CpuSeconds;
        for (int left = keys; left > 0; left -= PageKeys)
        {
            var page = await _client.RangeAsync(request);
            Bench.Require(page.Count == left && page.Kvs.All(key => key.Version == 1), $"{etcd.Name} has sent a wrong page");
            request.Key = ByteString.CopyFrom([.. page.Kvs[^1].Key.Span, 0]);
        }

        RecordCpu($"v3: CPU for {keys / PageKeys:N0} pages of a past revision", cpu);
    }

    /// <summary>The kernel counts in ticks of 10 ms, and a ratio needs at least one.</summary>
    private void RecordCpu(string row, double before) => bench.Record(etcd, row, Math.Max(10, (cluster.CpuSeconds - before) * 1e3), "ms");

    private void MeasureMemory(int keys, int overwrites)
    {
        Write(keys, keys);
        bench.Record(etcd, $"v3: memory with {keys:N0} keys", cluster.Leader.Process.Usage.ResidentBytes / 1e6, "MB");
        Write(keys, overwrites);
        bench.Record(etcd, $"v3: memory after {overwrites:N0} overwrites of them", cluster.Leader.Process.Usage.ResidentBytes / 1e6, "MB");
    }

    private void Write(int keys, int puts)
    {
        string value = new('v', ValueBytes);
        foreach (int[] numbers in Enumerable.Range(0, puts).Select(number => number % keys).Chunk(KeysPerTransaction))
        {
            bench.Cancel.ThrowIfCancellationRequested();
            var request = new TxnRequest { Success = { numbers.Select(number => V3Client.Put($"/fill/{number % 100}/{number}", value)) } };
            _client.TransactAsync(request).GetAwaiter().GetResult();
        }

        var all = new RangeRequest { Key = V3Client.Bytes("/fill/"), RangeEnd = V3Client.EndOf("/fill/"), CountOnly = true };
        Bench.Require(_client.RangeAsync(all).GetAwaiter().GetResult().Count == keys, $"{etcd.Name} has not {keys} keys");
        bench.Pause(2000);
    }
}
