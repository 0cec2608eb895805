using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Globalization;

namespace Coreutil.FunctionalTests.Units;

/// <summary>A network without access to others, with machines that have a real systemd. This machine is the gateway.</summary>
internal sealed class HostNetwork : IAsyncDisposable
{
    private const string Bridge = "lan";
    private const string PublicBridge = "public";
    private const string Prefix = "24";
    private static int _count;

    private readonly ConcurrentDictionary<string, NspawnHost> _hosts = [];
    private readonly string? _root;
    private readonly string? _publicGateway;

    private HostNetwork(string gateway, string? root, string? parent, string? publicGateway) =>
        (Gateway, _root, Directory, _publicGateway) = (gateway, root, new(parent), publicGateway);

    /// <summary>The program and its units, where the Debian package installs them. See <see cref="BootAsync"/>.</summary>
    public static ImmutableArray<string> Installed { get; } =
    [
        $"{Published.Binary}:/usr/bin/coreutil",
        .. System.IO.Directory.GetFiles(Path.Combine(Published.Root, "packaging", "systemd")).Select(unit => $"{unit}:/usr/lib/systemd/system/{Path.GetFileName(unit)}"),
    ];

    /// <summary>The address of this machine. The addresses of the hosts begin with the same three numbers.</summary>
    public string Gateway { get; }

    /// <summary>The network namespace.</summary>
    public string Name { get; } = string.Create(CultureInfo.InvariantCulture, $"hosts{Environment.ProcessId}-{Interlocked.Increment(ref _count)}");

    /// <summary>A directory for the files of the hosts and of the test.</summary>
    public TemporaryDirectory Directory { get; }

    public IEnumerable<NspawnHost> Hosts => _hosts.Values;

    public NspawnHost this[string name] => _hosts[name];

    /// <param name="gateway">The address of this machine.</param>
    /// <param name="root">The root directory of the hosts. Null: <see cref="NspawnHost.Root"/>.</param>
    /// <param name="parent">Where <see cref="Directory"/> is made. Null: in the usual place.</param>
    /// <param name="publicGateway">This machine's address in a second network, which gets the default route. Null: there is none.</param>
    public static async Task<HostNetwork> StartAsync(
        string gateway = "10.0.0.254", string? root = null, string? parent = null, string? publicGateway = null)
    {
        NspawnHost.SkipUnlessPossible(root);
        var network = new HostNetwork(gateway, root, parent, publicGateway);
        await Published.ShellAsync($"""
            ip netns add {network.Name}
            ip -n {network.Name} link set lo up
            {network.AddBridge(Bridge, gateway)}
            {(publicGateway is null ? "" : network.AddBridge(PublicBridge, publicGateway))}
            """);
        return network;
    }

    /// <summary>Boots host <paramref name="number"/>, which is also the end of its address.</summary>
    /// <param name="number">The last digit is the first digit of the machine ID.</param>
    /// <param name="name">The name of the host. Null: n1, n2 and so on.</param>
    /// <param name="binds">Files and directories of this machine that the host can read, as <c>from:to</c>.</param>
    public Task<NspawnHost> BootAsync(int number, string? name = null, params string[] binds) => BootFromAsync(_root, number, name, binds);

    /// <summary>Boots a host as install.sh leaves it, with the packages in /root/release. All such hosts share one installation.</summary>
    public async Task<NspawnHost> BootInstalledAsync(int number, params string[] binds)
    {
        string root = $"{await Published.Installation}:{_root ?? NspawnHost.Root}";
        return await BootFromAsync(root, number, name: null, [.. binds, $"{await Published.Release}:/root/release"]);
    }

    /// <summary>Like <see cref="BootAsync"/>, with another root directory than that of the network.</summary>
    public async Task<NspawnHost> BootFromAsync(string? root, int number, string? name, params string[] binds)
    {
        name ??= string.Create(CultureInfo.InvariantCulture, $"n{number}");
        var host = await NspawnHost.StartAsync(
            Directory[name],
            upper => Published.ShellAsync($$"""
                cd {{upper}}
                mkdir -p etc/systemd/system/multi-user.target.wants
                echo {{number % 10}}$(echo {{name}} | md5sum | cut -c2-32) >etc/machine-id
                echo 127.0.0.1 localhost {{name}} >etc/hosts
                : >etc/resolv.conf
                : >etc/environment
                echo {{name}} >etc/hostname
                cat >etc/systemd/system/lan.service <<'UNIT'
                [Unit]
                Before=network.target
                Wants=network.target
                [Service]
                Type=oneshot
                ExecStart=/bin/sh -c '{{ConfigureInterfaces(number)}}'
                UNIT
                ln -s ../lan.service etc/systemd/system/multi-user.target.wants/
                """),
            (Name, Bridge),
            runsDocker: true,
            root,
            _publicGateway is null ? null : PublicBridge,
            binds);
        return _hosts[name] = host;
    }

    public string AddressOf(int host) => AddressBeside(Gateway, host);

    /// <summary>Runs a command on this machine, in the network of the hosts.</summary>
    public async Task<string> ShellAsync(string command) =>
        (await Published.RunAsync("nsenter", [$"--net=/run/netns/{Name}", "/bin/bash", "-ec", command])).Of(command);

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_hosts.Values.Select(host => host.DisposeAsync().AsTask()));
        await Published.RunAsync("ip", ["netns", "del", Name]);
        Directory.Dispose();
    }

    private static string AddressBeside(string gateway, int host) =>
        string.Create(CultureInfo.InvariantCulture, $"{gateway[..gateway.LastIndexOf('.')]}.{host}");

    /// <summary>A bridge otherwise takes the MAC address of a port, so the loss of that host would hide the gateway for a while.</summary>
    private string AddBridge(string bridge, string address) => $"""
        ip -n {Name} link add {bridge} address 02:00:00:00:00:01 type bridge
        ip -n {Name} addr add {address}/{Prefix} dev {bridge}
        ip -n {Name} link set {bridge} up
        """;

    private string ConfigureInterfaces(int host)
    {
        string first = Configure("host0", Gateway);
        return _publicGateway is null
            ? $"{first} && ip route add default via {Gateway}"
            : $"{first} && {Configure("public0", _publicGateway)} && ip route add default via {_publicGateway}";

        string Configure(string device, string gateway) =>
            $"ip addr add {AddressBeside(gateway, host)}/{Prefix} dev {device} && ip link set {device} up";
    }
}
