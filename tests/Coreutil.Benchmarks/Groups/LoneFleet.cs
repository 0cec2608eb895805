using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;

namespace Coreutil.Benchmarks.Groups;

/// <summary>One machine on which etcd, unitd and fleetd are separate processes, so that the cost of fleetd shows.</summary>
internal sealed record LoneFleet(string State, Child Fleetd)
{
    public string[] Fleetctl => [Bench.Binary, "fleetctl", "--endpoint", SocketIn(State)];

    /// <summary>The machine is new, and ends after the call.</summary>
    public static T Run<T>(Bench bench, Func<LoneFleet, T> measure)
    {
        using var etcd = new Cluster(bench, new("coreutil", Role.Ours, Bench.Binary, "etcd"));
        string state = Directory.CreateDirectory(bench.NewPath("fleet")).FullName;
        File.WriteAllText($"{state}/key", $"{Guid.NewGuid()}");

        // fleetd would start a unitd that outlives it.
        using var unitd = new Child(bench, Bench.Binary, "unitd", "--state-dir", $"{state}/unitd");
        bench.Until("unitd's socket", unitd, () => File.Exists($"{state}/unitd/unitd.sock"));
        using var fleetd = new Child(
            bench, Bench.Binary, "fleetd", "--config=/dev/null", $"--etcd-servers={etcd.Leader.Url}", $"--state-dir={state}",
            $"--listen={SocketIn(state)}", $"--docker-endpoint=unix://{state}/docker.sock", "--unit-manager=embedded",
            $"--secret-key-file={state}/key", $"--credentials-dir={state}/credentials", $"--fetch-dir={state}/fetched",
            "--machine-id=m1", "--public-ip=127.0.0.1");
        var fleet = new LoneFleet(state, fleetd);
        bench.Until("fleetd's API", fleetd, () => bench.Succeeds([.. fleet.Fleetctl, "list-machines"]));
        return measure(fleet);
    }

    private static string SocketIn(string state) => $"unix://{state}/fleet.sock";
}
