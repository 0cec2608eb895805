using System.Diagnostics;
using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;

namespace Coreutil.Benchmarks.Groups;

/// <summary>Plans a deployment of many units that are loaded on one machine. Upstream fleet has no deployments.</summary>
internal sealed class Deploy(Bench bench, string state, Child fleetd)
{
    private static readonly Contender _ours = new("coreutil", Role.Ours, Bench.Binary);

    private string[] Fleetctl => [Bench.Binary, "fleetctl", "--endpoint", SocketIn(state)];

    public static void Measure(Bench bench)
    {
        foreach (int count in bench.Scale.DeployedUnits)
        {
            using var etcd = new Cluster(bench, new("coreutil", Role.Ours, Bench.Binary, "etcd"));
            string state = Directory.CreateDirectory(bench.NewPath("fleet")).FullName;

            // fleetd would start a unitd that outlives it.
            using var unitd = new Child(bench, Bench.Binary, "unitd", "--state-dir", $"{state}/unitd");
            bench.Until("unitd's socket", unitd, () => File.Exists($"{state}/unitd/unitd.sock"));
            using var fleetd = new Child(
                bench, Bench.Binary, "fleetd", "--config=/dev/null", $"--etcd-servers={etcd.Leader.Url}", $"--state-dir={state}",
                $"--listen={SocketIn(state)}", $"--docker-endpoint=unix://{state}/docker.sock", "--unit-manager=embedded",
                "--machine-id=m1", "--public-ip=127.0.0.1");
            new Deploy(bench, state, fleetd).MeasureDryRun(count);
        }
    }

    private static string SocketIn(string state) => $"unix://{state}/fleet.sock";

    private void MeasureDryRun(int count)
    {
        bench.Until("fleetd's API", fleetd, () => bench.Succeeds([.. Fleetctl, "list-machines"]));
        bench.Run([.. Fleetctl, "load", .. Directory.GetFiles(WriteUnits(count, version: 1))]);
        string changed = WriteUnits(count, version: 2);

        double cpu = fleetd.Usage.CpuSeconds;
        double milliseconds = bench.Median(_ =>
        {
            var watch = Stopwatch.StartNew();
            string plan = bench.Run([.. Fleetctl, "deploy", "--dry-run", changed]);
            Bench.Require(plan.Contains($"unit{count}.service", StringComparison.Ordinal), $"the plan lacks a unit: {plan}");
            return watch.Elapsed.TotalMilliseconds;
        });
        double used = (fleetd.Usage.CpuSeconds - cpu) / bench.Scale.Repeats;
        bench.Record(_ours, $"{count:N0} units: deploy --dry-run", milliseconds, "ms");
        bench.Record(_ours, $"{count:N0} units: deploy --dry-run, CPU of fleetd", used * 1e3, "ms");
    }

    private string WriteUnits(int count, int version)
    {
        string directory = Directory.CreateDirectory(bench.NewPath("units")).FullName;
        foreach (int number in Enumerable.Range(1, count))
        {
            File.WriteAllText($"{directory}/unit{number}.service", $"[Service]\nExecStart=/bin/sleep {version}{number}\n");
        }

        return directory;
    }
}
