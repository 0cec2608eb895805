using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.Auth;

/// <summary>The <see cref="IUnitKeyRules"/> as ranges of keys, so that both APIs are judged in the same way.</summary>
internal sealed class UnitKeys(IUnitKeyRules rules)
{
    private volatile AnnouncedRanges? _announced;

    public IUnitKeyRules Rules => rules;

    public KeyPath Guarded { get; } = KeyPath.Parse(rules.GuardedKey);

    public RangeSet GuardedRanges { get; } = RangesOf([rules.GuardedKey]);

    public RangeSet Announced
    {
        get
        {
            var keys = rules.Announced;
            return _announced is { } known && ReferenceEquals(known.Keys, keys)
                ? known.Ranges
                : (_announced = new(keys, RangesOf(keys.Select(same => same.Key)))).Ranges;
        }
    }

    /// <summary>Returns the keys with all that lies below them.</summary>
    public static RangeSet RangesOf(IEnumerable<string> keys) =>
        new(keys.SelectMany(key => TreeKeys.Below(key).Append(KeyRange.Only(TreeKeys.KeyOf(key)))));

    /// <summary>Returns null for an administrator of a member. Those of a worker may not change the announcements of others.</summary>
    public KeyLimits? LimitsOf(Caller caller) => caller is { IsLocalRoot: true } or { Worker: null, Local.Kind: CallerKind.Administrator }
        ? null
        : new(this, caller, caller.Local is { } local ? rules.GrantsOf(local, caller.Worker?.Id) : []);

    private sealed record AnnouncedRanges(ILookup<string, Announcer> Keys, RangeSet Ranges);
}
