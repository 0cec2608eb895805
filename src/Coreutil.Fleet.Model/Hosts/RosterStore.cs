using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Hosts;

/// <summary>Reads and changes the roster in the store.</summary>
public sealed class RosterStore(IKeysApi keys, RegistryKeys paths)
{
    public async Task<Roster> ReadAsync(CancellationToken cancel) =>
        Roster.Read(ValuesOf(await keys.ListFilesAsync(paths.Roster, cancel)), paths);

    /// <summary>Returns the members that are not removed, and the index of the store.</summary>
    /// <exception cref="EtcdException">The store has no roster.</exception>
    public async Task<(Host[] Members, ulong Index)> ReadMembersAsync(bool isQuorum, CancellationToken cancel)
    {
        var listed = await keys.GetAsync(paths.RosterMembers, new(IsRecursive: true, IsQuorum: isQuorum), cancel);
        return ([.. Roster.Read(ValuesOf(SingleKeys.FilesOf(listed.Node)), paths).Members], listed.EtcdIndex);
    }

    /// <summary>Adds the machine, or replaces its entry.</summary>
    public async Task WriteAsync(Host host, CancellationToken cancel)
    {
        await keys.SetAsync(paths.RosterEntry(host.Id, host.IsWorker), Roster.WriteHost(host), new(), cancel);
        string ofOtherRole = paths.RosterEntry(host.Id, !host.IsWorker);
        if (await keys.FindAsync(ofOtherRole, cancel) is { } earlier)
        {
            await keys.SwapAsync(ofOtherRole, earlier, value: null, cancel);
        }
    }

    public Task WriteAsync(PrivatePorts setting, CancellationToken cancel) =>
        keys.SetAsync(paths.PrivatePorts, JsonSerializer.Serialize(setting, HostsJson.Default.PrivatePorts), new(), cancel);

    public Task WriteAsync(PublicNetworks networks, CancellationToken cancel) =>
        keys.SetAsync(paths.PublicNetworks, networks.Named, new(), cancel);

    /// <summary>Returns false if the entry is no longer as it was read.</summary>
    public async Task<bool> TryReplaceAsync(Host before, Host after, CancellationToken cancel)
    {
        string key = paths.RosterEntry(before.Id, before.IsWorker);
        var found = await keys.FindAsync(key, cancel);
        return OperationJson.TryRead(found?.Value, HostsJson.Default.Host) == before
            && await keys.SwapAsync(key, found, Roster.WriteHost(after), cancel) > 0;
    }

    public Task CloseAsync(CancellationToken cancel) => keys.SetAsync(paths.RosterClosed, "true", new(), cancel);

    /// <summary>True if a fleetd with this machine ID is registered.</summary>
    public async Task<bool> IsRunningAsync(string machineId, CancellationToken cancel) =>
        await keys.FindAsync(paths.MachineObject(machineId), cancel) is not null;

    /// <summary>True if the machine's fleetd is registered, and has not lost its address.</summary>
    public async Task<bool> IsAtItsAddressAsync(string machineId, CancellationToken cancel) =>
        (await keys.FindAsync(paths.MachineObject(machineId), cancel))?.Value is { } text
        && RegistryJson.ReadMachine(machineId, text) is { HasLostAddress: false };

    public Task AddAsync(WorkerToken token, TimeSpan life, CancellationToken cancel) =>
        keys.SetAsync(
            $"{paths.WorkerTokens}/{token.Id}", JsonSerializer.Serialize(token, HostsJson.Default.WorkerToken), new(life), cancel);

    public Task RevokeAsync(WorkerToken token, CancellationToken cancel) =>
        keys.DeleteIfPresentAsync($"{paths.WorkerTokens}/{token.Id}", cancel);

    private static IEnumerable<KeyValuePair<string, string>> ValuesOf(IEnumerable<KeyNode> files) =>
        files.Select(file => KeyValuePair.Create(file.Key, file.Value ?? ""));
}
