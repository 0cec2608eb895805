using System.Diagnostics;
using System.Net;
using System.Security.Cryptography;
using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;
using Coreutil.Tests.Shared;

namespace Coreutil.Benchmarks.Groups;

/// <summary>Plans and runs deployments on one machine. Upstream fleet has no deployments.</summary>
internal sealed class Deploy(Bench bench, LoneFleet fleet)
{
    private static readonly Contender _ours = new("coreutil", Role.Ours, Bench.Binary);

    private string[] Fleetctl => fleet.Fleetctl;

    public static void Measure(Bench bench)
    {
        foreach (int count in bench.Scale.DeployedUnits)
        {
            OnNewMachine(bench, deploy => deploy.MeasureDryRun(count));
        }

        OnNewMachine(bench, deploy => deploy.MeasureSupplies());
        OnNewMachine(bench, deploy => deploy.MeasureApplications());
    }

    private static void OnNewMachine(Bench bench, Action<Deploy> measure) => LoneFleet.Run(bench, fleet =>
    {
        measure(new Deploy(bench, fleet));
        return true;
    });

    /// <summary>Answers one request, so a later deployment works only with the cache.</summary>
    private static async Task ServeOnceAsync(HttpListener server, byte[] body) =>
        (await server.GetContextAsync()).Response.Close(body, willBlock: true);

    private void MeasureDryRun(int count)
    {
        bench.Run([.. Fleetctl, "load", .. Directory.GetFiles(WriteUnits(count, version: 1))]);
        string changed = WriteUnits(count, version: 2);

        double cpu = fleet.Fleetd.Usage.CpuSeconds;
        double milliseconds = bench.Median(_ =>
        {
            var watch = Stopwatch.StartNew();
            string plan = bench.Run([.. Fleetctl, "deploy", "--dry-run", changed]);
            Bench.Require(plan.Contains($"unit{count}.service", StringComparison.Ordinal), $"the plan lacks a unit: {plan}");
            return watch.Elapsed.TotalMilliseconds;
        });
        double used = (fleet.Fleetd.Usage.CpuSeconds - cpu) / bench.Scale.Repeats;
        bench.Record(_ours, $"{count:N0} units: deploy --dry-run", milliseconds, "ms");
        bench.Record(_ours, $"{count:N0} units: deploy --dry-run, CPU of fleetd", used * 1e3, "ms");
    }

    private void MeasureSupplies()
    {
        byte[] program = File.ReadAllBytes("/bin/sleep");
        string url = $"http://127.0.0.1:{FreePorts.Next()}/";
        using var server = new HttpListener { Prefixes = { url } };
        server.Start();
        _ = ServeOnceAsync(server, program);
        bench.Run([.. Fleetctl, "secret", "set", "password", $"{fleet.State}/key"]);
        string supplies = $"[X-Fleet]\nCredential=password\nFetch={url}sleep sha256:{Convert.ToHexStringLower(SHA256.HashData(program))}\n";

        // The first deployment of each unit creates it, and downloads the program.
        var times = Enumerable.Range(0, bench.Scale.Repeats + 1)
            .Select(version => (
                Plain: Time("plain", "/bin", version, ""),
                Supplied: Time("supplied", "${FETCH_DIRECTORY}", version, supplies)))
            .ToArray()[1..];
        bench.Record(_ours, "1 unit: deploy", Statistics.Median(times.Select(time => time.Plain)), "ms");
        bench.Record(
            _ours, "1 unit: deploy with a secret and a cached program", Statistics.Median(times.Select(time => time.Supplied)), "ms");

        double Time(string name, string directory, int version, string rules)
        {
            File.WriteAllText($"{fleet.State}/{name}.service", $"[Service]\nExecStart={directory}/sleep {1000 + version}\n{rules}");
            var watch = Stopwatch.StartNew();
            bench.Run([.. Fleetctl, "deploy", "--wait=0s", $"{fleet.State}/{name}.service"]);
            return watch.Elapsed.TotalMilliseconds;
        }
    }

    /// <summary>The two cases take turns. Without a time of observation, the figures show all the work that is not shared.</summary>
    private void MeasureApplications()
    {
        int version = 0;
        Time(count: 10);
        var times = Enumerable.Range(0, bench.Scale.Repeats).Select(_ => (One: Time(count: 1), Ten: Time(count: 10))).ToArray();
        bench.Record(_ours, "1 application of 2 units: deploy", Statistics.Median(times.Select(time => time.One)), "ms");
        bench.Record(_ours, "10 such applications at once: deploy", Statistics.Median(times.Select(time => time.Ten)), "ms");

        double Time(int count)
        {
            string files = WriteUnits(count: 2, 1000 + ++version);
            var watch = Stopwatch.StartNew();
            var apps = Enumerable.Range(1, count).Select(number => $"--app=app{number}");
            bench.RunTogether(apps.Select(app => (string[])[.. Fleetctl, "deploy", "--wait=0s", app, files]));
            return watch.Elapsed.TotalMilliseconds;
        }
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
