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
}
