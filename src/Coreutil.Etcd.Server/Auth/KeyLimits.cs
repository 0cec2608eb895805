using System.Collections.Immutable;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.Auth;

/// <summary>What <see cref="UnitKeys"/> forbid one caller without a login. Each method returns the reason of a refusal, or null.</summary>
internal sealed class KeyLimits(UnitKeys keys, Caller caller, ImmutableArray<KeyGrant> grants)
{
    private const int LongestAdvice = 200;
    private const int ShortestId = 12;

    /// <summary>The caller is a deployed program, or may be one.</summary>
    public bool IsConfined => !grants.IsEmpty;

    public string? RefuseAdministration() => IsConfined ? $"{NameOf(grants[0])} may not administer etcd, or copy its store" : null;

    /// <summary>A listing and a watch of the v2 API leave hidden keys out, so they may begin above those.</summary>
    public string? RefuseRead(KeyPath path, bool isRecursive)
    {
        bool showsGuarded = isRecursive && keys.Guarded.IsBelow(path) && !KeyPath.IsHiddenBelow(path.Text, keys.Guarded.Text);
        return IsConfined && (path.IsBelow(keys.Guarded) || showsGuarded) ? DescribeGuarded() : null;
    }

    public string? RefuseRead(KeyRange range) => IsConfined && keys.GuardedRanges.Overlaps(range) ? DescribeGuarded() : null;

    public string? RefuseRead(Lease lease) => IsConfined && keys.GuardedRanges.CountOf(lease.Keys) > 0 ? DescribeGuarded() : null;

    public string? RefuseWrite(StoreCommand command)
    {
        var path = KeyPath.Parse(command.Key);
        if (command.Action == StoreAction.CreateInOrder)
        {
            return RefuseUndeclared(KeyRange.Only(TreeKeys.KeyOf(path.Text)))
                ?? RefuseWrite(KeyRange.Only(TreeKeys.KeyOf(path.Child("0").Text)));
        }

        if (caller.Worker is { IsRoot: true } worker && keys.Rules.MayAnnounce(worker.Id, path.Text))
        {
            return null;
        }

        // A directory takes its content along when it is removed, and when it expires.
        var below = command.IsRecursive || command.Deadline is not null ? TreeKeys.Below(path.Text) : [];
        return below.Prepend(KeyRange.Only(TreeKeys.KeyOf(path.Text))).Select(RefuseWrite).FirstOrDefault(reason => reason is not null);
    }

    public string? RefuseWrite(KeyRange range) => RefuseRead(range) ?? RefuseAnnounced(range) ?? RefuseUndeclared(range);

    public string? RefuseWrite(Lease lease)
    {
        // Counting is much cheaper than a look at each key.
        bool isFree = RefuseRead(lease) is null && keys.Announced.CountOf(lease.Keys) == 0
            && grants.All(grant => UnitKeys.RangesOf(grant.Keys).CountOf(lease.Keys) == lease.Keys.Count);
        var reasons = lease.Keys.In(KeyRange.All).Select(entry => RefuseWrite(KeyRange.Only(entry.Key)));
        return isFree ? null : reasons.FirstOrDefault(reason => reason is not null);
    }

    /// <summary>Returns the longest value of <c>Keys=</c> that covers the range, needs no quotes, and holds for the next run.</summary>
    private static string PrefixFor(KeyRange range)
    {
        byte[] start = range.IsOneKey ? range.Start : range.CommonPrefix;
        string text = start.Length == 0 ? "/" : TreeKeys.TextOf(start);
        string[] names = text[..Math.Min(text.Length, LongestAdvice)].Split('/')[1..];
        bool endsWithName = range.IsOneKey && text.Length <= LongestAdvice;
        return "/" + string.Join('/', names.SkipLast(endsWithName ? 0 : 1).TakeWhile(name => IsPlain(name) && !IsId(name)));

        // A lock, for one, has the ID of its lease in its key.
        static bool IsId(string name) => name.Length >= ShortestId && name.All(letter => char.IsAsciiHexDigit(letter) || letter == '-');

        static bool IsPlain(string name) =>
            name is not ("" or "." or "..") && name.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_' or '.' or ':');
    }

    private string? RefuseAnnounced(KeyRange range)
    {
        if (!keys.Announced.Overlaps(range))
        {
            return null;
        }

        var found = keys.Rules.Announced.FirstOrDefault(same => UnitKeys.RangesOf([same.Key]).Overlaps(range))?.First();
        return found is null ? null : $"{found.Key} is the Announce= key of {found.Unit}, which only its fleetd writes: use another key";
    }

    private string? RefuseUndeclared(KeyRange range) =>
        grants.FirstOrDefault(grant => !UnitKeys.RangesOf(grant.Keys).Covers(range)) is { } lacking
            ? $"{NameOf(lacking)} writes only the keys that its file declares: add Keys={PrefixFor(range)} to its [X-Fleet]"
            : null;

    private string DescribeGuarded() =>
        $"{NameOf(grants[0])} may not use the keys of fleet in {keys.Guarded.Text}: name other keys, or give it a login of etcd";

    private string NameOf(KeyGrant grant) => caller.Local?.Kind == CallerKind.Unit
        ? $"the deployed unit {grant.Unit}"
        : $"etcd cannot tell this caller from the deployed unit {grant.Unit}, which";
}
