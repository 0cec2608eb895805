namespace Coreutil.FunctionalTests.Fleet;

/// <summary>A host gives a daemon few open files, and a native binary does not raise that by itself.</summary>
public sealed class OpenFileLimitTests : IDisposable
{
    private const string Limits = "--nofile=500:4000";

    private readonly TemporaryDirectory _directory = new();

    private string Socket => _directory["state/fleet.sock"];

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_node_raises_its_limit_and_its_units_keep_the_first_one()
    {
        await using var node =
            await StartAsync("node", "--data-dir", _directory["state"], "--address", "127.0.0.1", "--port", $"{FreePorts.NextRow(4)}");

        await AssertLimitsAsync(node);
    }

    [Fact]
    public async Task Fleetd_raises_its_limit_and_its_units_keep_the_first_one()
    {
        var (etcd, url) = await Daemon.StartEtcdAsync(_directory["etcd"]);
        await using var store = etcd;
        Directory.CreateDirectory(_directory["state"]);
        try
        {
            await using var fleetd = await StartAsync(
                "fleetd", $"--etcd-servers={url}", "--machine-id=a", "--public-ip=127.0.0.1", "--unit-manager=embedded",
                $"--state-dir={_directory["state"]}", $"--listen=unix://{Socket}");

            await AssertLimitsAsync(fleetd);
        }
        finally
        {
            await FleetMachine.EndSupervisorAsync(_directory["state"]);
        }
    }

    private Task<Daemon> StartAsync(params string[] arguments) => Daemon.StartAsync(
        "prlimit", [Limits, Published.Binary, .. arguments], async () => (await FleetctlAsync("list-machines")).ExitCode == 0);

    private Task<Outcome> FleetctlAsync(params string[] arguments) =>
        Published.RunAsync(Published.Link("fleetctl"), ["--endpoint", $"unix://{Socket}", .. arguments]);

    private async Task AssertLimitsAsync(Daemon daemon)
    {
        string seen = _directory["limits"];
        File.WriteAllText(_directory["a.service"], $"""
            [Service]
            ExecStart=/bin/sh -c 'cat /proc/self/limits >{seen}.new; mv {seen}.new {seen}'
            """);

        (await FleetctlAsync("start", "--no-block", _directory["a.service"])).Of("start");

        await daemon.UntilAsync(() => Task.FromResult(File.Exists(seen)), TimeSpan.FromMinutes(1), "the unit does not run");
        Assert.Matches("open files +500 +4000 ", File.ReadAllText(seen));
        Assert.Matches("open files +4000 +4000 ", File.ReadAllText($"/proc/{daemon.ProcessId}/limits"));
    }
}
