using Coreutil.Cluster.Join;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Recovery;
using Coreutil.Fleet.Secrets;

namespace Coreutil.Cluster.Backups;

/// <summary>Makes a restored store the store of this machine, before any daemon uses it.</summary>
/// <param name="staged">The new key files, from which <paramref name="store"/> was opened.</param>
internal sealed class Takeover(ThisMachine machine, RestoreSource source, ClusterDirectory staged, ClusterStore store, TimeProvider time)
{
    public async Task<Succession> RunAsync(CancellationToken cancel)
    {
        var roster = await store.Roster.ReadAsync(cancel);
        var registry = new RestoredRegistry(store.Keys, store.Paths);
        var recorded = (await registry.ReadAsync(cancel)).ToDictionary(known => known.Id, StringComparer.Ordinal);
        foreach (var host in roster.Hosts.Values.Where(host => !host.IsRemoved))
        {
            var known = recorded.GetValueOrDefault(host.Id) ?? new(host.Id, "", null, []);
            recorded[host.Id] = known with { Address = host.Address, Api = new(host.ApiUrl) };
        }

        recorded.Remove(machine.Id);
        var others = await Task.WhenAll(recorded.Values.OrderBy(known => known.Address, StringComparer.Ordinal).Select(async known =>
            OtherMachine.Of(known, await DecideAsync(known, roster, cancel))));
        var lastSeen = source.Backup?.Manifest?.Time ?? time.GetUtcNow();
        foreach (var other in others)
        {
            var known = recorded[other.Id];
            bool keepsUnits = other.Fate is Fate.Continues or Fate.Stranded;
            await (keepsUnits ? registry.HoldAsync(known, lastSeen, cancel) : registry.ForgetAsync(known, lastSeen, cancel));
            if (other.Fate == Fate.Revoked && roster.Hosts.GetValueOrDefault(other.Id) is { } host)
            {
                await store.Roster.WriteAsync(host with { State = HostState.Removed }, cancel);
            }
        }

        await registry.HandOverAsync(machine.Id, cancel);
        string? memberId = store.Members is null ? null : await store.Members.IdentifyAsync(cancel);
        await store.Roster.WriteAsync(store.Own with { MemberId = memberId }, cancel);
        await store.Roster.CloseAsync(cancel);

        // The source may have a token that was revoked since.
        var tokens = roster.TokensAt(time.GetUtcNow());
        await Task.WhenAll(tokens.Select(token => store.Roster.RevokeAsync(token, cancel)));

        // A machine outside of the roster has a copy of the first key, and could not get a new one.
        bool hasOutsiders = others.Any(other => other.Fate == Fate.Continues && !roster.Hosts.ContainsKey(other.Id));
        return new(others, await TakeSecretsAsync(replacesKey: !hasOutsiders, cancel), HadTokens: tokens.Length > 0);
    }

    private async Task<Fate> DecideAsync(RecordedMachine other, Roster roster, CancellationToken cancel)
    {
        var host = roster.Hosts.GetValueOrDefault(other.Id);
        bool isMember = host is null
            ? source.Members.Any(member => member.Name == other.Id || member.PeerHost == other.Address)
            : !host.IsWorker;
        if (host is { IsRemoved: true } || (isMember && !source.IsExternal))
        {
            return Fate.Revoked;
        }

        // A closed port counts too, because units go on while their fleetd is stopped.
        var api = other.Api ?? (other.Address.Length > 0 ? new UriBuilder("https", other.Address, machine.Member.ApiPort).Uri : null);
        bool isUp = api is not null && api != machine.Member.ApiUrl && await HostProbe.AskAsync(api, cancel) != PortState.Silent;
        if (!isUp)
        {
            return isMember ? Fate.Revoked : Fate.Forgotten;
        }

        // A worker accepts only the members that it knows, by their addresses and keys.
        var before = machine.Files.Roster?.Own;
        bool isKnownToWorkers = (before?.Key, before?.PeerUrl) == (store.Own.Key, store.Own.PeerUrl);
        return host is null || source.IsExternal || isKnownToWorkers ? Fate.Continues : Fate.Stranded;
    }

    /// <summary>Gives this machine's key all keys for secrets. Returns the names of the secrets that stay closed.</summary>
    private async Task<string[]> TakeSecretsAsync(bool replacesKey, CancellationToken cancel)
    {
        foreach (var files in source.MemberFiles)
        {
            await new SharedKeys(store.Keys, store.Paths, files.Key, time).ShareAsync(cancel);
        }

        var first = SecretKey.Read(machine.Fleet.SecretKeyFile ?? staged.SecretKeyFile);
        return replacesKey ? await new KeyReplacement(store.Keys, store.Paths, first, store.SharedKeys).ReplaceAsync(cancel) : [];
    }
}
