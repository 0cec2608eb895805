using System.Collections.Immutable;

namespace Coreutil.Etcd.Server.Settings;

/// <summary>Tells which keys belong to which units. The server enforces that for callers without a login.</summary>
public interface IUnitKeyRules
{
    /// <summary>A caller with a <see cref="KeyGrant"/> neither reads nor writes below this key.</summary>
    string GuardedKey { get; }

    /// <summary>The keys that only a fleetd writes, with their units. It is the same object until it may have changed.</summary>
    ILookup<string, Announcer> Announced { get; }

    /// <summary>Returns a grant for each deployed unit that the caller may be. All of them bind it.</summary>
    /// <param name="worker">The caller's machine. Null: this one.</param>
    ImmutableArray<KeyGrant> GrantsOf(LocalCaller caller, string? worker);

    /// <summary>True if the key announces a unit of this worker.</summary>
    bool MayAnnounce(string worker, string key);
}

/// <param name="Machine">The machine whose key this is, if the unit is global.</param>
public sealed record Announcer(string Key, string Unit, string? Machine);

/// <param name="Keys">The unit writes only these keys, and those below them.</param>
public sealed record KeyGrant(string Unit, ImmutableArray<string> Keys);
