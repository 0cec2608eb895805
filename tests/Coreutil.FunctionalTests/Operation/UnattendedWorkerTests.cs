using System.Diagnostics;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Operation;

/// <summary>Five hosts boot with examples/workers/user-data. The output has the seconds until each runs a unit.</summary>
public sealed class UnattendedWorkerTests(ITestOutputHelper output)
{
    [Fact]
    [Lengthy]
    public async Task Five_workers_join_at_their_first_boot_and_one_moves_and_one_leaves()
    {
        await using var network = await HostNetwork.StartAsync();
        var member = await network.BootAsync(1, binds: [.. HostNetwork.Installed]);
        await member.ShellAsync("""
            set -e
            echo FLEET_FENCE=true >/etc/default/fleet
            coreutil setup
            printf '[Service]\nExecStart=/bin/sleep 1000\n[X-Fleet]\nGlobal=true\n' >/all.service
            coreutil fleetctl start /all.service
            printf hunter2 | coreutil fleetctl secret set pw
            sed s/Global=true/Credential=pw/ /all.service >/private.service
            coreutil fleetctl start /private.service
            """);
        string[] binds = await WriteImageAsync(network, (await member.ShellAsync("coreutil setup token create")).Split('=', ' ')[1]);

        var clock = Stopwatch.StartNew();
        var workers = await Task.WhenAll(Enumerable.Range(2, 5).Select(async number =>
        {
            var worker = await network.BootAsync(number, binds: binds);
            await worker.UntilAsync("systemctl is-active all || { journalctl -u user-data -u coreutil-join >&2; false; }");
            output.WriteLine($"n{number}: {clock.Elapsed.TotalSeconds:F1} s from the boot to a running unit");
            await worker.UntilAsync("journalctl -u coreutil-join | grep 'is a worker' && ! systemctl is-active coreutil-join");
            return worker;
        }));

        await workers[0].ShellAsync("""
            set -e
            grep -x FLEET_FENCE=true /etc/default/fleet
            export $(grep -E '^ *(NODE_TOKEN|MEMBERS)=' /user-data)

            # Release 0.4.0 has left the plain token here.
            echo $NODE_TOKEN >/var/lib/coreutil/cluster/token
            systemctl restart fleet
            timeout 60 sh -c 'until coreutil fleetctl status private | grep "[0-9] (hidden)"; do sleep 1; done'
            test -z "$(grep -rl $NODE_TOKEN /etc /var/lib/coreutil /var/lib/fleet)"
            coreutil setup --join $MEMBERS 2>&1 | grep -x 'setup: nothing was changed'
            ip addr del 10.0.0.2/24 dev host0; ip addr add 10.0.0.22/24 dev host0
            coreutil setup --address 10.0.0.22
            coreutil setup check | grep '^ok .*10.0.0.1 reaches this machine'
            """);
        await workers[1].ShellAsync("coreutil setup leave && ! systemctl is-active all");
        Assert.Equal(
            "10.0.0.22 up\n10.0.0.3 removed\n", await member.ShellAsync("coreutil setup list | awk '$3 ~ /n[23]/ { print $2, $5 }'"));

        // An invitation needs the port that fleetd has for the token.
        await SetupTests.InviteAsync(member, 1);
    }

    /// <summary>Returns the binds for a host that applies the example at its boot.</summary>
    private static async Task<string[]> WriteImageAsync(HostNetwork network, string token)
    {
        var files = network.Directory;
        string example = await File.ReadAllTextAsync($"{Published.Root}/examples/workers/user-data");
        await File.WriteAllTextAsync(files["user-data"], example.Replace("YOUR_TOKEN", token, StringComparison.Ordinal));
        await File.WriteAllTextAsync(files["service"], "[Service]\nExecStart=/usr/bin/coreutil coreos-cloudinit --from-file /user-data\n");
        await File.WriteAllTextAsync(files["wants"], "[Unit]\nWants=user-data.service\n");
        return
        [
            .. HostNetwork.Installed,
            $"{files["user-data"]}:/user-data",
            $"{files["service"]}:/etc/systemd/system/user-data.service",
            $"{files["wants"]}:/etc/systemd/system/lan.service.d/user-data.conf",
        ];
    }
}
