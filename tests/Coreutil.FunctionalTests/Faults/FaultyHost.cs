using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Faults;

/// <summary>Ends a fault.</summary>
internal delegate Task Undo();

/// <summary>The faults of one host of a <see cref="FaultyNetwork"/>. Each lasts until the test calls what it returns, or ends.</summary>
internal sealed class FaultyHost(HostNetwork network, int number, NspawnHost host, HostDisk disk)
{
    private string Address => network.AddressOf(number);

    /// <summary>Loses all unsynced writes. The cables go first, because the kernel would tell the peers of the killed programs.</summary>
    public async Task<Undo> CutPowerAsync()
    {
        await network.ShellAsync($"ip link set {host.PrivateCable} down; ip link set {host.PublicCable} down");
        await disk.CutPowerAsync(host.CrashAsync);
        return host.RestartAsync;
    }

    public async Task<Undo> HangDiskAsync()
    {
        await disk.HangAsync();
        return () => Task.Run(disk.Resume);
    }

    public async Task<Undo> FillDiskAsync()
    {
        await disk.FillAsync();
        return disk.MakeRoomAsync;
    }

    /// <summary>As on a real machine, only a boot with a check of the file system ends this.</summary>
    public async Task<Undo> MakeDiskReadOnlyAsync()
    {
        await disk.MakeReadOnlyAsync();
        return async () =>
        {
            await host.CrashAsync();
            await disk.RepairAsync();
            await host.RestartAsync();
        };
    }

    public Task<Undo> CutPrivateLinkAsync() => PullAsync(host.PrivateCable);

    public Task<Undo> CutPublicLinkAsync() => PullAsync(host.PublicCable);

    /// <summary>The private network silently loses all packets between two hosts. Both still reach the others.</summary>
    public async Task<Undo> CutPairAsync(FaultyHost other)
    {
        Undo[] directions = await Task.WhenAll(MisdirectAsync(other), other.MisdirectAsync(this));
        return () => Task.WhenAll(directions.Select(undo => undo()));
    }

    /// <summary>Sends SIGSTOP to the main process of a unit, such as fleet, etcd or docker.</summary>
    public async Task<Undo> StopDaemonAsync(string unit)
    {
        AssertRuns();
        string process = (await host.ShellAsync($"systemctl show --property MainPID --value {unit}")).Trim();
        Assert.True(process != "0", $"{unit} does not run on n{number}");
        await host.ShellAsync($"kill -STOP {process}");
        return () =>
        {
            // A watchdog may have replaced the process.
            AssertRuns();
            return host.ShellAsync($"[ ! -e /proc/{process} ] || kill -CONT {process}");
        };
    }

    public async Task<Undo> StopSystemdAsync()
    {
        await host.SignalSystemdAsync("STOP");
        return () => host.SignalSystemdAsync("CONT");
    }

    private async Task<Undo> PullAsync(string cable)
    {
        await network.ShellAsync($"ip link set {cable} down");
        return () => network.ShellAsync($"ip link set {cable} up");
    }

    /// <summary>Sends the packets for another host to a hardware address that nobody has. A route would give the sender an error.</summary>
    private async Task<Undo> MisdirectAsync(FaultyHost other)
    {
        await ChangeNeighborAsync($"replace {other.Address} lladdr 02:00:00:00:00:00 nud permanent");
        return () => ChangeNeighborAsync($"delete {other.Address}");
    }

    private async Task ChangeNeighborAsync(string change)
    {
        AssertRuns();
        (await host.RunInNetworkAsync($"ip neighbor {change} dev host0")).Of(change);
    }

    /// <summary>A command enters the namespaces of the host's first process, whose ID another process may have after its end.</summary>
    private void AssertRuns() => Assert.True(host.IsRunning, $"n{number} is off");
}
