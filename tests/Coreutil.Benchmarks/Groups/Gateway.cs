using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;
using Coreutil.Etcd.Rpc;
using Coreutil.Tests.Shared;

namespace Coreutil.Benchmarks.Groups;

/// <summary>The write of a unit's state in Debian's etcd 3, over gRPC and through its JSON gateway.</summary>
internal static class Gateway
{
    private const int Connections = 64;
    private const string Key = "/_coreos.com/fleet/states/web@1.service/0123456789abcdef0123456789abcdef";

    public static void Measure(Bench bench)
    {
        string version = Contender.VersionOf(bench, Fleet.DebiansEtcd) ?? throw new SkippedException($"{Fleet.DebiansEtcd} is missing");
        Contender[] ways =
        [
            new("gRPC", Role.Ours, Fleet.DebiansEtcd, "--enable-v2"),
            new("JSON gateway", Role.Peer, Fleet.DebiansEtcd, "--enable-v2"),
        ];
        foreach (var way in bench.Turns(ways))
        {
            using var cluster = new Cluster(bench, way);
            using var client = new V3Client(cluster.Leader.Url);
            var (url, seconds, cpu) = (cluster.Leader.Url, bench.Scale.ClusterSeconds, cluster.CpuSeconds);
            var load = way.Role == Role.Ours
                ? H2Load.Run(bench, $"{url}/etcdserverpb.KV/Txn", Write(), Connections, seconds).Load
                : H2Load.RunJson(bench, $"{url}/v3/kv/txn", Write(), Connections, seconds);
            long? writes = client.GetAsync(Key).GetAwaiter().GetResult()?.Version;
            Bench.Require(writes >= load.Requests, $"etcd has refused writes over {way.Name}");
            string row = $"etcd {version}: write of a state, {Connections} connections";
            bench.Record(way, row, load.Rate, "/s");
            bench.Record(way, $"{row}, CPU per request", (cluster.CpuSeconds - cpu) / load.Requests * 1e6, "µs");
        }
    }

    /// <summary>As fleetd sends it: no key may be above or below the written one, and a refusal reads these places.</summary>
    private static TxnRequest Write()
    {
        string[] names = Key.Split('/');
        var directories = Enumerable.Range(2, names.Length - 2).Select(count => string.Join('/', names[..count]));
        RangeRequest[] places =
        [
            new() { Key = V3Client.Bytes($"{Key}/"), RangeEnd = V3Client.EndOf($"{Key}/") },
            .. directories.Select(directory => new RangeRequest { Key = V3Client.Bytes(directory) }),
        ];
        return new()
        {
            Compare = { places.Select(place => new Compare { Key = place.Key, RangeEnd = place.RangeEnd, Version = 0 }) },
            Success = { V3Client.Put(Key, new string('v', 256)) },
            Failure = { places.Prepend(new() { Key = V3Client.Bytes(Key) }).Select(place => new RequestOp { RequestRange = place }) },
        };
    }
}
