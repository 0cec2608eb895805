using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Containers;

/// <summary>docs/reference/data.md with Docker and systemd. The data lies on a worker.</summary>
public sealed class DataTests
{
    /// <summary>Writes /app with a container and a service. Each start of either appends a line to its file "starts".</summary>
    internal const string Files = """
        set -e
        tar -C /image -c . | docker import - localhost/box
        mkdir /app; cd /app
        printf '%s\n' [Container] Image=localhost/box Volume=data:/data StopTimeout=0 \
          'Exec=/busybox sh -c "echo run >>/data/starts; exec /busybox sleep 10000"' >db.container
        printf '%s\n' [Service] StateDirectory=notes 'ExecStart=/bin/sh -c "echo run >>/var/lib/notes/starts; exec sleep 10000"' \
          >notes.service
        """;

    internal const string Deploy = "fleetctl deploy --wait 0s --app shop /app";

    [Fact]
    public async Task Deployed_units_return_to_their_data_or_wait_for_it()
    {
        await using var network = await HostNetwork.StartAsync();
        string[] binds = EngineSetup.FindBinds();
        var hosts = await Task.WhenAll(network.BootAsync(1, binds: binds), network.BootAsync(2, binds: binds));
        var (member, worker) = (hosts[0], hosts[1]);
        await Task.WhenAll(hosts.Select(host => host.ShellAsync("coreutil --install /usr/bin && systemctl start docker")));
        await member.ShellAsync($"{Files}\ncoreutil setup");
        await worker.ShellAsync((await SetupTests.InviteAsync(member, 1, "--worker"))[0]);
        await member.ShellAsync($"fleetctl drain 10.0.0.1 && {Deploy} && fleetctl undrain 10.0.0.1");
        await UntilListedAsync(member, "state:notes 10.0.0.2 current 4", "volume:shop-data 10.0.0.2 current 4");
        await worker.UntilAsync("systemctl cat shop-notes | grep '^ExecStartPre=.* data-task '");

        foreach (string unit in (string[])["shop-db", "shop-notes"])
        {
            Assert.Contains("has no files in", await FailAsync($"fleetctl data use --force {unit} 10.0.0.1"), StringComparison.Ordinal);
        }

        await member.ShellAsync("fleetctl destroy --force --app shop");
        Assert.Contains("current copy of state:notes", await FailAsync("coreutil setup remove --yes 10.0.0.2"), StringComparison.Ordinal);
        await member.ShellAsync(Deploy);
        await UntilListedAsync(member, "state:notes 10.0.0.2 current 8", "volume:shop-data 10.0.0.2 current 8");

        await member.ShellAsync("fleetctl drain 10.0.0.2 && fleetctl unload shop-db shop-notes");
        Assert.Contains("waits for its data", await FailAsync("fleetctl start shop-notes"), StringComparison.Ordinal);
        Assert.Contains("waits for its data", await FailAsync("fleetctl start shop-db"), StringComparison.Ordinal);
        await member.ShellAsync("fleetctl data use --empty shop-db");
        await UntilListedAsync(member, "volume:shop-data 10.0.0.1 current 4");

        await member.ShellAsync("fleetctl undrain 10.0.0.2 && fleetctl data use --app shop db 10.0.0.2");
        await UntilListedAsync(
            member, "state:notes 10.0.0.2 current 12", "volume:shop-data 10.0.0.2 current 12", "volume:shop-data 10.0.0.1 older 4");
        await member.ShellAsync("fleetctl data forget shop-db 10.0.0.1 && docker volume inspect shop-data && test ! -e /var/lib/notes");
        Assert.Contains("remove volume:shop-data on", await FailAsync("fleetctl data use --empty shop-db"), StringComparison.Ordinal);

        await worker.ShellAsync("systemctl stop fleet && rm /var/lib/fleet/disk-id && systemctl start fleet");
        await member.UntilAsync("fleetctl why shop-notes | grep 'former disk'");
        await worker.ShellAsync("mv /var/lib/notes /root");
        Assert.Contains("has no files in", await FailAsync("fleetctl data use --force shop-notes 10.0.0.2"), StringComparison.Ordinal);
        await worker.ShellAsync("mv /root/notes /var/lib");
        await member.ShellAsync("fleetctl data use --force shop-notes 10.0.0.2");

        Task<string> FailAsync(string command) => member.ShellAsync($"! {command} 2>&1");
    }

    /// <param name="rows">The data, the address, the state and the size of some copies.</param>
    internal static async Task UntilListedAsync(NspawnHost host, params string[] rows)
    {
        const string List = """fleetctl data list --no-legend | awk '{ sub(".*/", "", $2); print $1, $2, $3, $4 }'""";
        foreach (string row in rows)
        {
            await host.UntilAsync($"{List} | grep -Fx '{row}'");
        }
    }
}
