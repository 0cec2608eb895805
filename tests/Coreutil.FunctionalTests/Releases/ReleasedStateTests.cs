using System.Text.Json.Nodes;
using Coreutil.FunctionalTests.Fleet;

namespace Coreutil.FunctionalTests.Releases;

/// <summary>Today's fleetd, unitd and node continue with the state that each release has left.</summary>
public sealed class ReleasedStateTests
{
    private const string MachineId = "0123456789abcdef0123456789abcdef";
    private const string StartOfFirstProcess = "$(sed 's/.*) //' /proc/1/stat | cut -d' ' -f20)";
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(60);

    public static TheoryData<string> Releases => ReleasedStoreTests.Releases;

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_fleet_keeps_its_units_its_history_and_its_journals(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        int printed = VersionLines(await File.ReadAllTextAsync(data["fleet/unitd/journal/web@1.service"]));
        var (started, url) = await Daemon.StartEtcdAsync(data["etcd"]);
        await using var etcd = started;
        await using var machine = new FleetMachine(data["fleet"], MachineId, url, "--metadata=role=web");

        await machine.StartAsync();

        // The recorded states look the same as new ones, so first wait for the processes.
        await machine.Process.UntilAsync(
            async () => (await machine.MainPidsAsync("web@1", "web@2", "everywhere")).Count == 3, _timeout, "the units do not start");
        foreach (var answer in data.Answers("fleetctl"))
        {
            var (arguments, output) = ((string)answer["arguments"]!, (string)answer["output"]!);
            await machine.Process.UntilAsync(
                async () => Keeps(output, (await machine.FleetctlAsync(arguments.Split(' '))).Output),
                _timeout,
                $"{arguments} is not\n{output}");
        }

        await machine.Process.UntilAsync(
            async () => VersionLines((await machine.FleetctlAsync("journal", "--lines=100", "web@1")).Output) == printed + 1,
            _timeout,
            "the journal does not have the lines of the release and the new one");

        static int VersionLines(string journal) => journal.Split('\n').Count(line => line.EndsWith(" version", StringComparison.Ordinal));
    }

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task Unitd_takes_over_the_units_of_this_boot_and_runs_none_again(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        await MoveIntoThisBootAsync(data);
        await File.WriteAllTextAsync(data["unit-files/port.socket"], $"[Socket]\nListenStream=127.0.0.1:{FreePorts.Next()}\n");

        await using var unitd = await StartUnitdAsync(data);

        Assert.Equal("active\nactive\nactive\nfailed\n", await UnitctlAsync(data, "is-active once nightly.timer port.socket failed"));
        Assert.Equal("ExecMainStatus=7\n", await UnitctlAsync(data, "show -p ExecMainStatus failed"));
        Assert.Single((await UnitctlAsync(data, "journal once")).Split('\n'), line => line.EndsWith("ran once", StringComparison.Ordinal));
        Assert.DoesNotContain("cannot read", unitd.Log, StringComparison.Ordinal);
    }

    // The kernel's boot ID is the same after the restart of a container, but the files are older than its first process.
    [Theory]
    [MemberData(nameof(Releases))]
    public async Task Unitd_forgets_the_units_of_an_earlier_run_of_its_container(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        await MoveIntoThisBootAsync(data, firstProcess: "1");
        await Published.ShellAsync($"touch -d 2001-01-01 {data["unitd"]}/run/*");

        await using var unitd = await StartUnitdAsync(data);

        Assert.Equal("inactive\ninactive\n", await UnitctlAsync(data, "is-active once failed"));
    }

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_node_keeps_its_keys_its_units_and_its_authority(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        using var ports = await NodePorts.TakeAsync();
        string[] fleetctl = ["--endpoint", $"unix://{data["node"]}/fleet.sock", "list-units", "--no-legend", "--fields=unit,active"];

        // The first release has no file for it, and takes the ID of its host.
        if (!File.Exists(data["node/machine-id"]))
        {
            await File.WriteAllTextAsync(data["node/machine-id"], MachineId);
        }

        // The first release has no authority.
        string trusted = data["node/cluster/trusted.pem"];
        string? authority = release == "0.1.0" ? null : await File.ReadAllTextAsync(trusted);

        await using var node = await Daemon.StartAsync(
            Published.Binary,
            ["node", "--data-dir", data["node"], "--address", "127.0.0.1"],
            async () => (await Published.RunAsync(Published.Link("fleetctl"), fleetctl)).Output == "loaded.service\tactive\n");

        Assert.Contains("\"kept\"", await Daemon.Http.GetStringAsync("http://127.0.0.1:2379/v2/keys/node"), StringComparison.Ordinal);
        using var invite = Published.Start(Published.Binary, ["node", "invite", "--data-dir", data["node"]]);
        string? line = await invite.StandardOutput.ReadLineAsync().WaitAsync(_timeout);
        invite.Kill();

        Assert.StartsWith("NODE_TOKEN=", line, StringComparison.Ordinal);
        if (authority is not null)
        {
            Assert.Equal(authority, await File.ReadAllTextAsync(trusted));
        }
    }

    [Theory]
    [InlineData("unitd", "unitd --state-dir {0}")]
    [InlineData("fleet", "fleetd --state-dir {0} --unit-manager embedded --machine-id 1 --listen unix://{0}/s --etcd-servers unix://{0}/e")]
    [InlineData("node", "node --data-dir {0}")]
    [InlineData("node/cluster", "node --data-dir {0}/..")]
    [InlineData("node/unitd", "node --data-dir {0}/..")]
    public async Task A_state_directory_of_a_newer_release_is_refused_and_stays_as_it_is(string directory, string command)
    {
        using var data = await ReleasedData.UnpackAsync("0.2.0");
        await File.WriteAllTextAsync(data[$"{directory}/format"], "2\n");
        string checksums = $"find {data["."]} -type f -exec md5sum {{}} + | sort";
        string before = await Published.ShellAsync(checksums);

        string[] arguments = command.Replace("{0}", data[directory], StringComparison.Ordinal).Split(' ');
        var refused = await Published.RunAsync(Published.Binary, arguments);

        Assert.Equal(1, refused.ExitCode);
        Assert.Contains($"{directory}/format names format 2, this release reads 1", refused.Error, StringComparison.Ordinal);
        Assert.Equal(before, await Published.ShellAsync(checksums));
    }

    [Theory]
    [InlineData("2", "names format 2")]
    [InlineData("", "has no valid format number")]
    public async Task Unitd_stays_if_it_could_not_take_its_own_directory_back_after_an_upgrade(string format, string reason)
    {
        using var data = await ReleasedData.UnpackAsync("0.2.0");
        await using var unitd = await StartUnitdAsync(data);
        await File.WriteAllTextAsync(data["unitd/format"], format);

        var refused = await Published.RunAsync(Published.Binary, ["unitctl", "--state-dir", data["unitd"], "daemon-reexec"]);

        Assert.Equal(1, refused.ExitCode);
        Assert.Contains(reason, refused.Error, StringComparison.Ordinal);
        Assert.Equal("inactive\n", await UnitctlAsync(data, "is-active once"));
    }

    /// <summary>
    /// Text stays exactly the same. The objects of a list in JSON may get further fields (docs/reference/compatibility.md).
    /// </summary>
    private static bool Keeps(string released, string output)
    {
        if (!released.StartsWith("[{", StringComparison.Ordinal) || !output.StartsWith("[{", StringComparison.Ordinal))
        {
            return output == released;
        }

        return ReleasedJson.IsKept(JsonNode.Parse(released), JsonNode.Parse(output));
    }

    /// <summary>
    /// Replaces the recorded boot in both forms that releases write: with the start of the first process, and without dashes.
    /// </summary>
    private static Task<string> MoveIntoThisBootAsync(ReleasedData data, string firstProcess = StartOfFirstProcess) =>
        Published.ShellAsync($$"""
            recorded=$(cat {{data["answers/boot"]}}) boot=$(cat /proc/sys/kernel/random/boot_id)
            id=${recorded%:*}
            sed -i "s/$recorded/$boot:{{firstProcess}}/; s/${id//-/}/${boot//-/}/" {{data["unitd"]}}/run/*
            """);

    private static Task<Daemon> StartUnitdAsync(ReleasedData data) => Daemon.StartAsync(
        Published.Binary,
        ["unitd", "--state-dir", data["unitd"], "--unit-path", data["unit-files"]],
        async () => (await UnitctlAsync(data, "is-active once")).Length > 0);

    private static async Task<string> UnitctlAsync(ReleasedData data, string arguments) =>
        (await Published.RunAsync(Published.Binary, ["unitctl", "--state-dir", data["unitd"], .. arguments.Split(' ')])).Output;
}
