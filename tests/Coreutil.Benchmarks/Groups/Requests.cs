using System.Diagnostics;
using System.Text.Json.Nodes;
using Coreutil.Benchmarks.Tools;

namespace Coreutil.Benchmarks.Groups;

/// <summary>PUT and GET of 256 bytes on clusters of one, three and five members.</summary>
internal sealed class Requests(Bench bench, Contender etcd, Cluster cluster, int seconds)
{
    private const string Keys = "/v2/keys/bench";

    public static void MeasureOneMember(Bench bench)
    {
        foreach (var etcd in bench.Turns(Contender.Etcds(bench)))
        {
            using var cluster = new Cluster(bench, etcd);
            var (leader, seconds) = (cluster.Leader, bench.Scale.MemberSeconds);
            bench.Pause(500);
            bench.Record(etcd, "1 member: memory while idle", leader.Process.Usage.ResidentBytes / 1e6, "MB");
            var requests = new Requests(bench, etcd, cluster, seconds);
            requests.Put("1 member: PUT, 1 connection", leader, 1);
            requests.Put("1 member: PUT, 64 connections", leader, 64);
            requests.Get("1 member: GET, 64 connections", "");
            requests.Get("1 member: quorum GET, 64 connections", "?quorum=true");
            bench.Record(etcd, $"1 member: memory after {4 * seconds} s of PUT and GET", leader.Process.Usage.ResidentBytes / 1e6, "MB");
        }
    }

    public static void MeasureClusters(Bench bench)
    {
        foreach (var etcd in bench.Turns(Contender.Etcds(bench)))
        {
            using (var three = new Cluster(bench, etcd, 3))
            {
                var requests = new Requests(bench, etcd, three, bench.Scale.ClusterSeconds);
                requests.Put("3 members: PUT, 1 connection", three.Leader, 1);
                requests.Put("3 members: PUT, 64 connections", three.Leader, 64);
                requests.Put("3 members: PUT at a follower, 64 connections", three.Follower, 64);
                requests.Get("3 members: quorum GET, 64 connections", "?quorum=true");
                requests.FailOver("3 members: failover");
            }

            using var five = new Cluster(bench, etcd, 5);
            new Requests(bench, etcd, five, bench.Scale.ClusterSeconds).Put("5 members: PUT, 64 connections", five.Leader, 64);
        }
    }

    private void Put(string row, Member member, int connections)
    {
        long Writes() => (long)JsonNode.Parse(member.Get("/v2/stats/store"))!["setsSuccess"]!;

        long before = Writes();
        var load = Record(row, member.Url + Keys, connections, "put", "1000", "256");
        bench.Until($"{load.Requests} acknowledged writes in the store's statistics", member.Process, () => Writes() - before >= load.Requests);
    }

    private void Get(string row, string query)
    {
        string path = $"{Keys}/2{query}";
        string? value = (string?)JsonNode.Parse(cluster.Leader.Get(path))!["node"]!["value"];
        Bench.Require(value?.Length == 256, $"{etcd.Name} returns a wrong value for {path}: {value}");
        Record(row, cluster.Leader.Url + path, 64, "get");
    }

    private Load Record(string row, string url, int connections, params string[] script)
    {
        double cpu = cluster.CpuSeconds;
        var load = Wrk.Run(bench, url, connections, seconds, script);
        bench.Record(etcd, row, load.Rate, "/s");
        bench.Record(etcd, $"{row}, p50", load.P50, "ms");
        bench.Record(etcd, $"{row}, p99", load.P99, "ms");
        bench.Record(etcd, $"{row}, CPU per request", (cluster.CpuSeconds - cpu) / load.Requests * 1e6, "µs");
        Bench.Require(cluster.Leader.Leads(), $"{etcd.Name} changed its leader during '{row}'");
        return load;
    }

    private void FailOver(string row)
    {
        cluster.Leader.Process.Kill();
        var watch = Stopwatch.StartNew();
        bench.Until("a write after the leader's end", cluster.Follower.Process, () => cluster.Follower.TakesWriteWithin(TimeSpan.FromMilliseconds(100)));
        bench.Record(etcd, row, watch.Elapsed.TotalMilliseconds, "ms");
    }
}
