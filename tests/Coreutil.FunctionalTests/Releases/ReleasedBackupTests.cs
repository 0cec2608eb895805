using System.Text.Json.Nodes;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Releases;

/// <summary>Today's <c>coreutil setup</c> restores the backup of each release, on a fresh host with systemd.</summary>
public sealed class ReleasedBackupTests
{
    public static TheoryData<string> Releases => ReleasedClusterTests.Releases;

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_new_machine_gets_the_keys_and_the_runs_and_gives_the_secrets_to_a_unit(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: [.. HostNetwork.Installed, $"{data["setup/backups"]}:/root/backups"]);

        await host.ShellAsync("coreutil setup restore /root/backups");

        Assert.Equal("kept\n", await host.ShellAsync("coreutil etcdctl get /setup"));
        string runs = await host.ShellAsync("curl -fsS --unix-socket /run/fleet.sock http://localhost/fleet/v1/x-runs");
        ReleasedJson.AssertKept("runs", data.Runs(), JsonNode.Parse(runs));
        await host.ShellAsync("""
            cat >/root/reader.service <<'UNIT'
            [Service]
            ExecStart=/bin/sh -c 'cd $CREDENTIALS_DIRECTORY; paste before after >/root/values; exec sleep 1000'
            [X-Fleet]
            Credential=before after
            UNIT
            coreutil fleetctl start /root/reader.service
            """);
        Assert.Equal("before the change\tafter the change\n", await host.UntilAsync("grep . /root/values"));
    }
}
