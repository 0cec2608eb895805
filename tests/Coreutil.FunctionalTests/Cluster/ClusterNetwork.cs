using System.Collections.Concurrent;
using System.Globalization;
using Coreutil.Core.Net;

namespace Coreutil.FunctionalTests.Cluster;

/// <summary>
/// A bridge with a network namespace for each machine. The test creates and removes it. Each direction between two machines can be cut separately, as in
/// failures of real networks.
/// </summary>
internal sealed class ClusterNetwork : IAsyncDisposable
{
    private const int Subnets = 250;
    private static readonly ConcurrentDictionary<int, string> _subnets = [];
    private static int _count;
    private readonly int _subnet;
    private readonly string _name;
    private readonly List<string> _namespaces = [];

    private ClusterNetwork()
    {
        int number = Interlocked.Increment(ref _count);
        _name = string.Create(CultureInfo.InvariantCulture, $"cu{Environment.ProcessId % 100000}-{number}");
        _subnet = TakeSubnet((Environment.ProcessId * 7) + number, _name);
    }

    public static async Task<ClusterNetwork> CreateAsync(int machines)
    {
        Assert.SkipUnless(Environment.UserName == "root", "network namespaces need root");
        Assert.SkipUnless(File.Exists("/usr/sbin/ip") || File.Exists("/sbin/ip"), "the command ip (package iproute2) is not here");
        var network = new ClusterNetwork();
        try
        {
            await IpAsync("link", "add", network._name, "type", "bridge");
            await IpAsync("address", "add", $"{network.Gateway}/24", "dev", network._name);
            await IpAsync("link", "set", network._name, "up");
            for (int machine = 0; machine < machines; machine++)
            {
                await network.AddMachineAsync();
            }

            return network;
        }
        catch
        {
            await network.DisposeAsync();
            throw;
        }
    }

    public string Namespace(int machine) => _namespaces[machine];

    public string Address(int machine) => string.Create(CultureInfo.InvariantCulture, $"10.213.{_subnet}.{machine + 1}");

    /// <summary>The address of the bridge, which the test itself uses.</summary>
    public string Gateway => $"10.213.{_subnet}.254";

    public async Task AddMachineAsync()
    {
        int machine = _namespaces.Count;
        string space = $"{_name}-{machine}";
        string outside = $"{_name}v{machine}";
        await IpAsync("netns", "add", space);
        _namespaces.Add(space);
        await IpAsync("link", "add", outside, "type", "veth", "peer", "name", "eth0", "netns", space);
        await IpAsync("link", "set", outside, "master", _name, "up");
        await IpAsync("-n", space, "address", "add", $"{Address(machine)}/24", "dev", "eth0");
        await IpAsync("-n", space, "link", "set", "eth0", "up");
        await IpAsync("-n", space, "link", "set", "lo", "up");
    }

    /// <summary>Drops everything that one machine sends to another. The opposite direction still works.</summary>
    public Task CutAsync(int from, int to) => IpAsync("-n", _namespaces[from], "route", "add", "blackhole", Address(to));

    /// <summary>Cuts a machine off from all others: its outgoing traffic, its incoming traffic, or both.</summary>
    public async Task IsolateAsync(int machine, bool outgoing = true, bool incoming = true)
    {
        for (int other = 0; other < _namespaces.Count; other++)
        {
            if (other != machine && outgoing)
            {
                await CutAsync(machine, other);
            }

            if (other != machine && incoming)
            {
                await CutAsync(other, machine);
            }
        }
    }

    /// <summary>Sends a signal to every process of a machine, including those that start in the meantime.</summary>
    public async Task SignalAsync(int machine, string signal)
    {
        var known = new HashSet<string>();
        while (true)
        {
            var running = await Published.RunAsync("ip", ["netns", "pids", _namespaces[machine]]);
            string[] processes = [.. running.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Where(known.Add)];
            if (processes.Length == 0)
            {
                return;
            }

            // A process may have ended since it was listed.
            await Published.SignalAsync(signal, processes);
        }
    }

    /// <summary>Sets the name server of all machines. ip-netns(8) mounts a file of the namespace over /etc/resolv.conf.</summary>
    public void UseNameServer(string address)
    {
        foreach (string space in _namespaces)
        {
            File.WriteAllText(Path.Combine(Directory.CreateDirectory(Settings(space)).FullName, "resolv.conf"), $"nameserver {address}\n");
        }
    }

    public async Task HealAsync()
    {
        foreach (string space in _namespaces)
        {
            for (int machine = 0; machine < _namespaces.Count; machine++)
            {
                await Published.RunAsync("ip", ["-n", space, "route", "del", "blackhole", Address(machine)]);
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (string space in _namespaces)
        {
            await Published.RunAsync("ip", ["netns", "del", space]);
            if (Directory.Exists(Settings(space)))
            {
                Directory.Delete(Settings(space), recursive: true);
            }
        }

        await Published.RunAsync("ip", ["link", "del", _name]);
        _subnets.TryRemove(_subnet, out _);
    }

    private static string Settings(string space) => $"/etc/netns/{space}";

    /// <summary>
    /// Reserves a subnet that no other test and no bridge of this machine uses. A killed test run leaves its bridges behind, and two bridges with the same
    /// subnet receive nothing.
    /// </summary>
    private static int TakeSubnet(int first, string owner)
    {
        var bridges = NetworkInterfaces.List()
            .SelectMany(link => link.GetIPProperties().UnicastAddresses)
            .Select(address => address.Address.ToString())
            .ToHashSet();
        return Enumerable.Range(first, Subnets).Select(number => number % Subnets)
            .First(subnet => !bridges.Contains(string.Create(CultureInfo.InvariantCulture, $"10.213.{subnet}.254")) && _subnets.TryAdd(subnet, owner));
    }

    private static async Task IpAsync(params string[] arguments)
    {
        var outcome = await Published.RunAsync("ip", arguments);
        Assert.True(outcome.ExitCode == 0, $"ip {string.Join(' ', arguments)}: {outcome.Error}");
    }
}
