using Coreutil.Benchmarks.Tools;

namespace Coreutil.Benchmarks.Groups;

/// <summary>The start of a short program. Both clients ask coreutil's etcd.</summary>
internal static class Etcdctl
{
    public static void Measure(Bench bench)
    {
        using var cluster = new Cluster(bench, Contender.Ours("etcd"));
        Connection.Put(cluster.Leader, "/key", "value");
        string[] get = ["--endpoints", cluster.Leader.Url, "get", "/key"];
        foreach (var etcdctl in bench.Turns(Contender.Find(bench, "etcdctl")))
        {
            string output = bench.Run([.. etcdctl.Command, .. get]);
            Bench.Require(output == "value\n", $"{etcdctl.Name} printed a wrong value: {output}");
            Hyperfine.Record(bench, etcdctl, "etcdctl --version", ["--version"]);
            Hyperfine.Record(bench, etcdctl, "etcdctl get", get);
        }
    }
}
