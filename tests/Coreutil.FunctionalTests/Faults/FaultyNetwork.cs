using System.Collections.Concurrent;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Faults;

/// <summary>
/// Hosts that fail as real ones do. Each has a disk of its own, the private interface host0 in 10.0.0.0/24, and the public interface
/// public0 in 192.0.2.0/24 with its default route.
/// </summary>
internal sealed class FaultyNetwork : IAsyncDisposable
{
    /// <summary>The address of this machine in the public network.</summary>
    public const string PublicGateway = "192.0.2.254";

    private readonly ConcurrentBag<HostDisk> _disks = [];
    private readonly ConcurrentDictionary<int, FaultyHost> _hosts = [];

    private FaultyNetwork(HostNetwork network) => Network = network;

    /// <summary>A host that is booted there has both networks, but no disk of its own and no faults.</summary>
    public HostNetwork Network { get; }

    /// <summary>The file system of the hosts that boot from now on: ext4 or xfs.</summary>
    public string FileSystem { get; set; } = "ext4";

    public FaultyHost this[int number] => _hosts[number];

    /// <param name="root">The root directory of the hosts. Null: <see cref="NspawnHost.Root"/>.</param>
    public static async Task<FaultyNetwork> StartAsync(string? root = null) =>
        new(await HostNetwork.StartAsync(root: root, publicGateway: PublicGateway));

    /// <inheritdoc cref="HostNetwork.BootAsync"/>
    public Task<NspawnHost> BootAsync(int number, params string[] binds) =>
        BootOnDiskAsync(number, () => Network.BootAsync(number, binds: binds));

    /// <inheritdoc cref="HostNetwork.BootInstalledAsync"/>
    public Task<NspawnHost> BootInstalledAsync(int number, params string[] binds) =>
        BootOnDiskAsync(number, () => Network.BootInstalledAsync(number, binds));

    /// <summary>Lets all disks that hang go on, because their hosts can neither answer nor end before.</summary>
    public void ResumeDisks()
    {
        foreach (var disk in _disks)
        {
            disk.Resume();
        }
    }

    public async ValueTask DisposeAsync()
    {
        try
        {
            ResumeDisks();
            await Task.WhenAll(Network.Hosts.Select(host => host.CrashAsync()));
            await Task.WhenAll(_disks.Select(disk => disk.DisposeAsync().AsTask()));
        }
        finally
        {
            await Network.DisposeAsync();
        }
    }

    private async Task<NspawnHost> BootOnDiskAsync(int number, Func<Task<NspawnHost>> boot)
    {
        var disk = await HostDisk.CreateAsync(Network.Directory[$"n{number}"], FileSystem);
        _disks.Add(disk);
        var host = await boot();
        _hosts[number] = new(Network, number, host, disk);

        // An early power cut must not take the host's name and network away.
        await disk.SyncAsync();
        return host;
    }
}
