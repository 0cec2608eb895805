using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Faults;

public sealed class FaultyHostTests
{
    private const string Write = "head -c 1M /dev/zero >/root/file$RANDOM";

    [Fact]
    public async Task Each_fault_hits_only_its_part_and_can_be_undone_and_a_disk_that_hangs_is_cleaned_up()
    {
        string directory;
        await using (var faults = await FaultyNetwork.StartAsync())
        {
            directory = faults.Network.Directory.Path;
            var host = await faults.BootAsync(1);
            await host.ShellAsync("systemctl mask --now docker.socket docker containerd");

            // This host has a copy of the first one's mount.
            var other = await faults.BootAsync(2);
            await BreakDiskAsync(faults[1], host, other);
            await BreakLinksAsync(faults, host);
            await StopDaemonsAsync(faults[1], host);

            await faults[1].HangDiskAsync();
            await host.StartInsideAsync(Write);
        }

        Assert.DoesNotContain(directory, await Published.ShellAsync("losetup --list; cat /proc/mounts"), StringComparison.Ordinal);
        Assert.False(Directory.Exists(directory));
    }

    private static async Task BreakDiskAsync(FaultyHost faults, NspawnHost host, NspawnHost other)
    {
        await host.ShellAsync("cd /root; echo old >kept; sync -f kept; echo new >lost");
        var undo = await faults.CutPowerAsync();
        await Assert.ThrowsAnyAsync<Exception>(() => faults.StopSystemdAsync());
        await undo();
        Assert.Equal("old\n", (await host.RunAsync("cat /root/kept /root/lost")).Output);

        undo = await faults.HangDiskAsync();
        var write = host.ShellAsync(Write);
        await other.ShellAsync($"{Write}; sleep 1");
        Assert.False(write.IsCompleted);
        await undo();
        await write;

        undo = await faults.FillDiskAsync();
        Assert.Contains("No space left", (await host.RunAsync(Write)).Error, StringComparison.Ordinal);
        await undo();
        await host.ShellAsync(Write);

        undo = await faults.MakeDiskReadOnlyAsync();
        Assert.Contains("Read-only file system", (await host.RunAsync(Write)).Error, StringComparison.Ordinal);
        await undo();
        await host.ShellAsync(Write);
    }

    private static async Task BreakLinksAsync(FaultyNetwork faults, NspawnHost host)
    {
        const string Other = "10.0.0.2";
        const string Gateway = "10.0.0.254";
        const string Public = "192.0.2.2";
        await AssertCutsAsync(faults[1].CutPrivateLinkAsync, lost: Other, kept: Public);
        await AssertCutsAsync(faults[1].CutPublicLinkAsync, lost: Public, kept: Other);
        await AssertCutsAsync(() => faults[1].CutPairAsync(faults[2]), lost: Other, kept: Gateway);

        // Nothing listens on this port, so a machine that is reached refuses.
        static string Reach(string address) => $"timeout 1 bash -c ': </dev/tcp/{address}/9' 2>&1 | grep refused";

        async Task AssertCutsAsync(Func<Task<Undo>> cut, string lost, string kept)
        {
            var undo = await cut();
            await host.ShellAsync($"! {Reach(lost)}");
            await host.UntilAsync(Reach(kept));
            await undo();
            await host.UntilAsync(Reach(lost));
        }
    }

    private static async Task StopDaemonsAsync(FaultyHost faults, NspawnHost host)
    {
        await host.ShellAsync("systemd-run -u idle sleep infinity");
        await AssertStopsAsync(() => faults.StopDaemonAsync("idle"), "$(systemctl show --property MainPID --value idle)");
        await AssertStopsAsync(faults.StopSystemdAsync, "1");
        await Assert.ThrowsAnyAsync<Exception>(() => faults.StopDaemonAsync("docker"));

        async Task AssertStopsAsync(Func<Task<Undo>> stop, string process)
        {
            var undo = await stop();
            await host.UntilAsync($"grep 'State:.*stopped' /proc/{process}/status");
            await undo();
            await host.UntilAsync($"grep 'State:.*sleeping' /proc/{process}/status");
        }
    }
}
