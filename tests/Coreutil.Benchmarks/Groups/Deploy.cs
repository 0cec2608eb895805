using System.Diagnostics;
using System.Net;
using System.Security.Cryptography;
using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;
using Coreutil.Tests.Shared;

namespace Coreutil.Benchmarks.Groups;

/// <summary>Plans and runs deployments on one machine. Upstream fleet has no deployments.</summary>
internal sealed class Deploy(Bench bench, string state, Child fleetd)
{
    private static readonly Contender _ours = new("coreutil", Role.Ours, Bench.Binary);

    private string[] Fleetctl => [Bench.Binary, "fleetctl", "--endpoint", SocketIn(state)];

    public static void Measure(Bench bench)
    {
        foreach (int count in bench.Scale.DeployedUnits)
        {
            OnNewMachine(bench, deploy => deploy.MeasureDryRun(count));
        }

        OnNewMachine(bench, deploy => deploy.MeasureSupplies());
        OnNewMachine(bench, deploy => deploy.MeasureApplications());
    }

    private static void OnNewMachine(Bench bench, Action<Deploy> measure)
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
        var deploy = new Deploy(bench, state, fleetd);
        bench.Until("fleetd's API", fleetd, () => bench.Succeeds([.. deploy.Fleetctl, "list-machines"]));
        measure(deploy);
    }

    /// <summary>Answers one request, so a later deployment works only with the cache.</summary>
    private static async Task ServeOnceAsync(HttpListener server, byte[] body) =>
        (await server.GetContextAsync()).Response.Close(body, willBlock: true);

    private static string SocketIn(string state) => $"unix://{state}/fleet.sock";

    private void MeasureDryRun(int count)
    {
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

    private void MeasureSupplies()
    {
        byte[] program = File.ReadAllBytes("/bin/sleep");
        string url = $"http://127.0.0.1:{FreePorts.Next()}/";
        using var server = new HttpListener { Prefixes = { url } };
        server.Start();
        _ = ServeOnceAsync(server, program);
        bench.Run([.. Fleetctl, "secret", "set", "password", $"{state}/key"]);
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
            File.WriteAllText($"{state}/{name}.service", $"[Service]\nExecStart={directory}/sleep {1000 + version}\n{rules}");
            var watch = Stopwatch.StartNew();
            bench.Run([.. Fleetctl, "deploy", "--wait=0s", $"{state}/{name}.service"]);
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
            var commands = Enumerable.Range(1, count)
                .Select(number => new Child(bench, [.. Fleetctl, "deploy", "--wait=0s", $"--app=app{number}", files])).ToList();
            try
            {
                commands.ForEach(command => Bench.Require(command.WaitForExit() == 0, $"a deployment failed: {command}"));
                return watch.Elapsed.TotalMilliseconds;
            }
            finally
            {
                commands.ForEach(command => command.Dispose());
            }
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
