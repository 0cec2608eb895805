using System.Text.Json.Nodes;

namespace Coreutil.FunctionalTests.Releases;

/// <summary>
/// Today's nodes continue the cluster that <c>scripts/record-setup.sh</c> has recorded. They use its ports, because the roster has them.
/// </summary>
public sealed class ReleasedClusterTests
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(60);

    public static TheoryData<string> Releases => ReleasedData.Since("0.3.0");

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_cluster_keeps_its_roster_its_worker_its_secrets_and_its_runs(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        using var ports = await NodePorts.TakeAsync();

        await StartAndCompareAsync(data);
    }

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_backup_of_setup_brings_the_cluster_back_after_the_loss_of_its_store(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        using var ports = await NodePorts.TakeAsync();
        Directory.Delete(data["setup/member/etcd"], recursive: true);

        (await NodeAsync(data, "restore", data["setup/backups"])).Of("restore");

        await StartAndCompareAsync(data);
    }

    private static async Task StartAndCompareAsync(ReleasedData data)
    {
        await using var member = await StartAsync(data["setup/member"], "2379");
        await using var worker = await StartAsync(data["setup/worker"], "2383");

        // The recorded states look the same as new ones, so first let both machines do some work.
        await File.WriteAllTextAsync(data["new.service"], "[Service]\nExecStart=/bin/sleep 1000\n[X-Fleet]\nGlobal=true\n");
        await FleetctlAsync(data, "start", "--no-block", data["new.service"]);
        await worker.UntilAsync(
            async () => (await FleetctlAsync(data, "list-units", "--fields=sub")).Split('\n').Count(state => state == "running") == 2,
            _timeout,
            "a new unit does not run on both machines");

        string listed = (await NodeAsync(data, "list")).Of("list");
        Assert.Equal(WithoutHostNames(await File.ReadAllTextAsync(data["setup/answers/list"])), WithoutHostNames(listed));
        ReleasedJson.AssertKept("runs", data.Runs(), JsonNode.Parse(await ReadRunsAsync(data)));

        // The same value gets no new version, and fleetd can tell only if it opens the stored one.
        foreach (string secret in (string[])["before", "after"])
        {
            await File.WriteAllTextAsync(data["value"], $"{secret} the change");
            await FleetctlAsync(data, "secret", "set", secret, data["value"]);
        }

        var secrets = JsonNode.Parse(await File.ReadAllTextAsync(data["setup/answers/secrets"]));
        ReleasedJson.AssertKept("secrets", secrets, JsonNode.Parse(await FleetctlAsync(data, "secret", "list", "-o", "json")));
    }

    private static Task<Daemon> StartAsync(string directory, string port) => Daemon.StartAsync(
        Published.Binary,
        ["node", "--data-dir", directory, "--port", port],
        async () => (await Published.RunAsync(Published.Binary, [.. Fleetctl(directory), "list-machines"])).ExitCode == 0);

    /// <summary>A running machine has the name of the host that runs the test.</summary>
    private static string[] WithoutHostNames(string list)
    {
        const int NameColumn = 2;
        var rows = list.Split('\n').Select(line => line.Split('\t', StringSplitOptions.RemoveEmptyEntries));
        return [.. rows.Select(cells => string.Join(' ', cells.Where((_, column) => column != NameColumn))).Order(StringComparer.Ordinal)];
    }

    private static async Task<string> ReadRunsAsync(ReleasedData data)
    {
        string socket = data["setup/member/fleet.sock"];
        using var handler = new SocketsHttpHandler { ConnectCallback = (_, cancel) => FleetTour.ConnectAsync(socket, cancel) };
        using var http = new HttpClient(handler);
        return await http.GetStringAsync(new Uri("http://localhost/fleet/v1/x-runs"));
    }

    private static Task<Outcome> NodeAsync(ReleasedData data, params string[] arguments) =>
        Published.RunAsync(Published.Binary, ["node", .. arguments, "--data-dir", data["setup/member"]]);

    private static async Task<string> FleetctlAsync(ReleasedData data, params string[] arguments) =>
        (await Published.RunAsync(Published.Binary, [.. Fleetctl(data["setup/member"]), .. arguments])).Of(string.Join(' ', arguments));

    private static string[] Fleetctl(string node) => ["fleetctl", "--endpoint", $"unix://{node}/fleet.sock", "--request-timeout", "60"];
}
