using System.Globalization;
using System.Text.Json;
using Coreutil.FunctionalTests.Fleet;

namespace Coreutil.FunctionalTests.Growth;

/// <summary>What etcd, fleetd and unitd use together.</summary>
/// <param name="Keys">The keys and directories of the registry that have no TTL.</param>
/// <param name="DiskKb">All files but the journals.</param>
internal sealed record Footprint(int Descriptors, int Threads, int Keys, int ExpiringKeys, long DiskKb, long JournalKb, long PrivateKb);

/// <summary>One machine with small budgets for its log, its history and its journals.</summary>
internal sealed class SoakMachine(TemporaryDirectory directory, Daemon etcd, string url, FleetMachine machine) : IAsyncDisposable
{
    public const int JournalLimitKb = 8 << 10;

    public FleetMachine Fleet => machine;

    public int SupervisorDescriptors => Count(machine.SupervisorPids, "fd");

    public static async Task<SoakMachine> StartAsync(TemporaryDirectory directory)
    {
        string[] budgets = ["--snapshot-count=1000", "--max-snapshots=2", "--max-wals=1", "--history-bytes=1048576"];
        var (etcd, url) = await Daemon.StartEtcdAsync(directory["etcd"], arguments: budgets);

        // Only a member keeps uploads. "coreutil node" would make one, but has no flags for the budgets.
        string id = new('a', 32);
        string own = $$"""{"id":"{{id}}","address":"127.0.0.1","port":{{FreePorts.NextRow(4)}},"key":"AAAA"}""";
        File.WriteAllText(directory["roster"], $$"""{"prefix":"/_coreos.com/fleet/","own":{{own}},"isClosed":false,"members":[]}""");
        string[] settings =
        [
            "--agent-ttl=30s", "--etcd-request-timeout=30", $"--roster-file={directory["roster"]}", $"--fetch-dir={directory["fetched"]}",
            "--departure-ttl=20s",
        ];
        var fleet = new FleetMachine(directory["fleet"], id, url, settings) { Variables = [$"UNITD_JOURNAL_LIMIT={JournalLimitKb}K"] };
        var soak = new SoakMachine(directory, etcd, url, fleet);
        try
        {
            await soak.Fleet.StartAsync();
            await soak.Fleet.UntilRegisteredAsync();
            return soak;
        }
        catch
        {
            await soak.DisposeAsync();
            throw;
        }
    }

    public async Task<string> FleetctlAsync(params string[] arguments) => (await machine.FleetctlAsync(arguments)).Of(arguments[0]);

    /// <summary>Kills <c>fleetctl logs --follow</c> after its first line.</summary>
    public async Task InterruptLogsAsync(string unit)
    {
        using var logs = Published.Start(Published.Link("fleetctl"), ["--endpoint", $"unix://{machine.Socket}", "logs", "--follow", unit]);
        try
        {
            Assert.NotNull(await logs.StandardOutput.ReadLineAsync().WaitAsync(TimeSpan.FromMinutes(1)));
        }
        finally
        {
            logs.Kill();
            await logs.WaitForExitAsync();
        }
    }

    /// <summary>Returns a directory of the registry, and everything below it.</summary>
    public async Task<JsonElement[]> ListAsync(string name)
    {
        string listing = await Daemon.Http.GetStringAsync(new Uri($"{url}/v2/keys/_coreos.com/fleet/{name}?recursive=true"));
        return [.. Flatten(JsonElement.Parse(listing).GetProperty("node"))];

        static IEnumerable<JsonElement> Flatten(JsonElement node) =>
            node.TryGetProperty("nodes", out var below) ? below.EnumerateArray().SelectMany(Flatten).Append(node) : [node];
    }

    public async Task<Footprint> MeasureAsync()
    {
        string[] pids = [$"{etcd.ProcessId}", $"{machine.Process.ProcessId}", .. machine.SupervisorPids];
        var nodes = await ListAsync("");
        int expiring = nodes.Count(node => node.TryGetProperty("ttl", out _));
        long journals = await DiskKbAsync(directory["fleet/unitd/journal"]);
        long disk = await DiskKbAsync(directory.Path) - journals;
        return new(Count(pids, "fd"), Count(pids, "task"), nodes.Length - expiring, expiring, disk, journals, pids.Sum(PrivateKb));
    }

    public async ValueTask DisposeAsync()
    {
        await machine.DisposeAsync();
        await etcd.DisposeAsync();
    }

    private static int Count(string[] pids, string kind) => pids.Sum(pid => Directory.GetFileSystemEntries($"/proc/{pid}/{kind}").Length);

    private static async Task<long> DiskKbAsync(string path) =>
        long.Parse((await Published.RunAsync("du", ["-sk", path])).Output.Split('\t')[0], CultureInfo.InvariantCulture);

    private static long PrivateKb(string pid)
    {
        string line = File.ReadLines($"/proc/{pid}/status").First(line => line.StartsWith("RssAnon:", StringComparison.Ordinal));
        return long.Parse(line["RssAnon:".Length..^"kB".Length], CultureInfo.InvariantCulture);
    }
}
