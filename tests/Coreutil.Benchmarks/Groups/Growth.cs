using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;

namespace Coreutil.Benchmarks.Groups;

/// <summary>All programs are one binary, so each new feature costs all of them. The peer is the latest release.</summary>
internal static class Growth
{
    public static void Measure(Bench bench)
    {
        using var cluster = new Cluster(bench, Contender.Ours("etcd"));
        foreach (var etcdctl in bench.Turns([Contender.Ours("etcdctl"), new("latest release", Role.Peer, Contender.Release, "etcdctl")]))
        {
            Hyperfine.Record(bench, etcdctl, "start and end of etcdctl", ["--version"]);
            using var watch = new Child(bench, [.. etcdctl.Command, "--endpoints", cluster.Leader.Url, "watch", "/key"]);
            bench.Pause(1000);
            bench.Record(etcdctl, "private memory of etcdctl watch", watch.Usage.PrivateBytes / 1e6, "MB");
        }
    }

    public static void MeasureEtcd(Bench bench)
    {
        // Two rounds of one program differ by more than two releases do.
        Contender[] etcds = [Contender.Ours("etcd"), new("latest release", Role.Peer, Contender.Release, "etcd")];
        foreach (var etcd in Enumerable.Range(0, bench.Scale.Rounds).SelectMany(_ => bench.Turns(etcds)))
        {
            using (var cluster = new Cluster(bench, etcd))
            {
                var requests = new Requests(bench, etcd, cluster, bench.Scale.ClusterSeconds);
                requests.Put("v2: PUT, 64 connections", cluster.Leader, 64);
                requests.Get("v2: quorum GET, 64 connections", "?quorum=true");
            }

            V3.With(bench, etcd with { Command = [.. etcd.Command, "--enable-v3"] }, members: 1, v3 => v3.MeasureCalls("alone"));
        }
    }
}
