using Coreutil.FunctionalTests.Units;
using static Coreutil.FunctionalTests.SetupTests;

namespace Coreutil.FunctionalTests.Shipping;

/// <summary>The rules of docs/reference/fetch.md, with <c>coreutil setup</c> on hosts with systemd.</summary>
public sealed class HostShippingTests(ITestOutputHelper output)
{
    /// <summary>Returns a script that deploys web.service, which writes the version to /run/web/version.</summary>
    internal static string Deploy(string version, string rule) => $$"""
        set -e
        mkdir -p /root/project/app; cd /root/project
        echo {{version}} >app/version
        head -c 3M /dev/urandom >app/data
        printf '#!/bin/sh\ncat $FETCH_DIRECTORY/version >$RUNTIME_DIRECTORY/version\nexec sleep 1000\n' >app/web
        chmod 700 app/web; echo '!web' >app/.fleetignore
        printf '[Service]\nDynamicUser=yes\nRuntimeDirectory=web\nExecStart=${FETCH_DIRECTORY}/web\n' >web.service
        printf '[X-Fleet]\nFetch=./app\n{{rule}}\n' >>web.service
        fleetctl deploy --wait 0s . 2>&1
        """;

    [Fact]
    [Repetitions]
    public async Task After_the_loss_of_the_receiving_member_a_new_worker_runs_the_program_and_its_rollback()
    {
        Repetition.LeaveToLongRun();
        await using var network = await HostNetwork.StartAsync();
        var hosts = await Task.WhenAll(Enumerable.Range(1, 4).Select(number => network.BootInstalledAsync(number)));
        var (receiver, member, worker) = (hosts[0], hosts[1], hosts[3]);
        await receiver.ShellAsync("coreutil setup --metadata role=web");

        // The other members get the first version by catching up, and never run the unit, so no cache has it.
        output.WriteLine(await receiver.ShellAsync(Deploy("v1", "MachineMetadata=role=web")));
        await JoinAsync(receiver, hosts[1..3]);
        await member.UntilAsync("ls /var/lib/fleet/uploads | grep -v part");
        output.WriteLine(await receiver.ShellAsync(Deploy("v2", "MachineMetadata=role=web")));

        await receiver.CrashAsync();
        await member.UntilAsync("etcdctl set /quorum yes");
        await worker.ShellAsync($"{(await InviteAsync(member, 1, "--worker"))[0]} --metadata role=web");
        await member.UntilAsync("fleetctl list-units --no-legend | grep -vF 10.0.0.1");
        await worker.UntilAsync("grep v2 /run/web/version");

        output.WriteLine(await member.ShellAsync("fleetctl rollback --wait 0s"));
        await worker.UntilAsync("grep v1 /run/web/version");
        await worker.ShellAsync("[ ! -e /var/lib/fleet/uploads ]");
        await member.ShellAsync("tar -xzOf $(coreutil setup backup)/uploads/* version | grep v1");
    }
}
