using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Coreutil.Core.Net;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Health;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Overview;

/// <summary>
/// Remembers which machine runs on the host of which etcd member. A machine that shuts down removes itself from the registry, and the
/// members alone do not tell whether a fleetd belongs beside them, because an etcd may have hosts of its own. So each fleetd that finds a
/// member on its host writes a key that outlasts it. The key counts for as long as etcd lists the member.
/// </summary>
public sealed class MemberHosts(EtcdHttpClient http, IKeysApi keys, RegistryKeys paths)
{
    private static readonly TimeSpan _retry = TimeSpan.FromSeconds(30);

    /// <summary>A host may become a member, and etcd may lose its data, while fleetd runs.</summary>
    private static readonly TimeSpan _patrol = TimeSpan.FromHours(1);

    public LoopProgress Progress { get; } = new();

    /// <summary>Returns the machine ID for each member ID.</summary>
    public async Task<Dictionary<string, string>> ReadAsync(CancellationToken cancel)
    {
        var records = SingleKeys.FilesOf(await keys.FindAsync(paths.Members, new(IsRecursive: true), cancel));
        return records.ToDictionary(key => Path.GetFileName(key.Key), key => key.Value ?? "", StringComparer.Ordinal);
    }

    /// <summary>Keeps the key of this machine, from its registration on.</summary>
    public async Task RunAsync(Task registered, Func<MachineState> readMachine, TimeProvider time, CancellationToken cancel)
    {
        await registered.WaitAsync(cancel);
        for (; ; )
        {
            var pause = _patrol;
            try
            {
                using var pass = Progress.BeginPass();
                await RecordAsync(readMachine(), cancel);
            }
            catch (Exception failure) when (ExpectedFailure.Is(failure) || failure is JsonException or SocketException)
            {
                // The heartbeats log the failures of etcd, and the overview says if the members cannot be listed.
                pause = _retry;
            }

            await Task.Delay(pause, time, cancel);
        }
    }

    /// <summary>
    /// The packaged etcd has the machine's ID as its name. Other members are recognised by the addresses of their peer URLs, unless several
    /// fit equally well. 127.0.0.1 does not count, because every host has it.
    /// </summary>
    /// <param name="local">The addresses of the machine in all its networks.</param>
    /// <exception cref="SocketException">No member fits, and the name of one is unknown at present.</exception>
    internal static async Task<Member?> FindMemberOnAsync(
        MachineState machine, IEnumerable<IPAddress> local, ImmutableArray<Member> members, Func<string, Task<IPAddress[]>> resolve)
    {
        if (members.FirstOrDefault(member => member.Name == machine.Id) is { } named)
        {
            return named;
        }

        var lookups = members.Select(member => (Member: member, Addresses: resolve(member.PeerHost))).ToArray();
        var all = Task.WhenAll(lookups.Select(lookup => lookup.Addresses));
        await all.EndAsync();
        List<(Member Member, IPAddress[] Addresses)> peers = [];
        foreach (var (member, addresses) in lookups.Where(lookup => lookup.Addresses.IsCompletedSuccessfully))
        {
            peers.Add((member, await addresses));
        }

        Func<Member, IPAddress, bool>[] signs =
        [
            (_, address) => machine.PublicIp is not ("127.0.0.1" or "::1") && address.ToString() == machine.PublicIp,
            (_, address) => local.Contains(address),

            // Debian gives a host's own name a loopback address.
            (member, address) => IPAddress.IsLoopback(address) && IsNameOf(machine, member.PeerHost),
        ];
        foreach (var isSign in signs)
        {
            var here = peers.FindAll(peer => peer.Addresses.Any(address => isSign(peer.Member, address)));
            if (here.Count > 0)
            {
                return here is [var only] ? only.Member : null;
            }
        }

        await all;
        return null;
    }

    private static bool IsNameOf(MachineState machine, string host) =>
        host != "localhost" && string.Equals(host.Split('.')[0], machine.HostName.Split('.')[0], StringComparison.OrdinalIgnoreCase);

    private static async Task<IPAddress[]> ResolveAsync(string host, CancellationToken cancel)
    {
        if (IPAddress.TryParse(host, out var literal))
        {
            return [literal];
        }

        return host.Length == 0 ? [] : await Dns.GetHostAddressesAsync(host, cancel);
    }

    private async Task RecordAsync(MachineState machine, CancellationToken cancel)
    {
        if (await FindMemberAsync(machine, cancel) is not { } memberId)
        {
            return;
        }

        string key = paths.Member(memberId);
        if ((await keys.FindAsync(key, cancel))?.Value != machine.Id)
        {
            await keys.SetAsync(key, machine.Id, new(), cancel);
        }
    }

    private async Task<string?> FindMemberAsync(MachineState machine, CancellationToken cancel)
    {
        // A node is given only the socket of its own member. Its name is free, and several nodes may share an address.
        if (http.Endpoints is [var only] && UnixUrl.Is(only))
        {
            using var withoutSpares = http.WithEndpoints(http.Endpoints);
            return await new MembersApi(withoutSpares).IdentifyAsync(cancel);
        }

        var members = await new ClusterHealth(http).ListAsync(cancel);
        return (await FindMemberOnAsync(machine, LocalAddress.All(), members, host => ResolveAsync(host, cancel)))?.IdText;
    }
}
