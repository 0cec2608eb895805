using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Runtime.CompilerServices;
using Coreutil.Core.Go;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Client.V3;

/// <summary>
/// The keys of etcd 3, with the rules of the v2 API. A directory exists while there are keys below it, so no directory is empty. If a key ends with a slash, it
/// means only the keys below it. A user who may read only these keys needs this form.
/// </summary>
public sealed class GatewayKeys(Gateway gateway, TimeProvider time) : IKeysApi
{
    private const int PageSize = 1000;
    private const int Readers = 16;
    private const int MostAttempts = 100;
    private readonly Leases _leases = new(gateway, time);
    private readonly BatchingSender _sender = new((transaction, cancel) => gateway.TransactAsync(transaction, TimeSpan.Zero, cancel), time);

    /// <summary>The number of directories at the top that this user may not read, because it has rights for a part of the tree only.</summary>
    private int _hiddenLevels;

    public bool ReportsExpiry => false;

    public CancellationToken Replaced => gateway.Restores.Replaced;

    /// <summary>Watches also report keys below hidden names, which the v2 API leaves out.</summary>
    public bool WatchesHiddenKeys { get; init; }

    public async Task<KeyResponse> GetAsync(string key, GetOptions options, CancellationToken cancel)
    {
        string name = NameOf(key);
        var below = KeyRange.Below(name);
        var itself = new Operation.Read(KeyRange.Only(name), IsLocal: !options.IsQuorum);
        var page = new Operation.Read(below, PageSize, IsLocal: !options.IsQuorum);
        var first = await TransactAsync(key.EndsWith('/') ? Transaction.Of(page) : Transaction.Of(page, itself), cancel, options.Patience);
        var leaf = first.Results.ElementAtOrDefault(1)?.Keys.FirstOrDefault();
        bool isLeaf = leaf is not null && (!options.IsRecursive || first.Results[0].Keys.IsEmpty);
        var keys = isLeaf ? [leaf!] : await ReadPagesAsync(name, first, page, options, cancel);
        var ttls = options.NeedsTtl ? await TtlsOfAsync(keys, cancel) : [];
        if (isLeaf)
        {
            return new(new("get", ToNode(leaf!)), first.Revision);
        }

        string directory = name == "/" ? "" : name;
        var nodes = KeyTree.ChildrenOf(directory, keys.ToArray(), options.IsRecursive, ToNode);
        return keys.Count == 0 && name != "/"
            ? throw new EtcdException(new(EtcdErrorCode.KeyNotFound, name, first.Revision))
            : new(new("get", new() { Key = name, IsDirectory = true, Nodes = leaf is null ? nodes : [ToNode(leaf), .. nodes] }), first.Revision);

        KeyNode ToNode(StoredKey stored) => WithTtl(stored.ToNode(), ttls.GetValueOrDefault(stored.Lease));
    }

    public async Task<KeyResponse> SetAsync(string key, string? value, SetOptions options, CancellationToken cancel)
    {
        string name = NameOf(key);
        if (options.IsDirectory)
        {
            throw new EtcdApiException("etcd 3 has no directories of their own: a directory exists while there are keys below it", (int)HttpStatusCode.BadRequest);
        }

        var conditions = ImmutableArray.CreateBuilder<Condition>();
        if (options.PrevExist is { } mustExist)
        {
            conditions.Add(mustExist ? Condition.Exists(name) : Condition.IsMissing(KeyRange.Only(name)));
        }

        AddPrevious(conditions, name, options.PrevValue, options.PrevIndex);
        if (options.IsRefresh)
        {
            conditions.Add(Condition.Exists(name));
        }

        if (options.UnlessExists is { } marker)
        {
            conditions.Add(Condition.IsMissing(KeyRange.Only(NameOf(marker))));
        }

        var lease = LeaseName.Of(name, options);
        var written = await PutAsync(name, options.IsRefresh ? null : value ?? "", lease, conditions.ToImmutable(), cancel);
        if (!written.HasHeld)
        {
            var refusal = RefusalOf(name, written, options.PrevExist == false, options.PrevValue, options.PrevIndex);
            bool isRevoked = options.UnlessExists is not null && refusal.Code == EtcdErrorCode.KeyNotFound;
            throw new EtcdException(isRevoked ? new(EtcdErrorCode.TestFailed, $"{options.UnlessExists} exists", refusal.Index) : refusal);
        }

        string action = options.PrevValue is not null || options.PrevIndex > 0 ? "compareAndSwap" : options.PrevExist switch { true => "update", false => "create", null => "set" };
        return ResponseOf(action, name, value, options.Ttl, written);
    }

    public async Task<KeyResponse> CreateInOrderAsync(string directory, string value, TimeSpan? ttl, CancellationToken cancel)
    {
        string parent = NameOf(directory) is var named && named == "/" ? "" : named;
        for (int attempt = 0; attempt < MostAttempts; attempt++)
        {
            // The new number must be higher than all others there, whatever other clients create in the meantime.
            var last = await TransactAsync(Transaction.Of(new Operation.Read(new(parent + "/0", parent + "/:"), Limit: 1, HasValues: false) { IsBackward = true }), cancel);
            ulong highest = last.Results[0].Keys.FirstOrDefault() is { } key && ulong.TryParse(key.Key[(parent.Length + 1)..], NumberStyles.None, CultureInfo.InvariantCulture, out ulong number) ? number : 0;
            string name = $"{parent}/{(Math.Max(highest, last.Revision) + 1).ToString("D20", CultureInfo.InvariantCulture)}";
            var lease = LeaseName.Of(name, new(ttl));
            var written = await PutAsync(name, value, lease, [Condition.IsMissing(new(name, parent + "/:"))], cancel);
            if (written.HasHeld)
            {
                return ResponseOf("create", name, value, ttl, written);
            }

            if (ConflictOf(name, written) is { } conflict)
            {
                throw new EtcdException(conflict);
            }
        }

        throw new EtcdException(new(EtcdErrorCode.TestFailed, $"other clients create keys in {parent}/ at the same time", 0));
    }

    public async Task<KeyResponse> DeleteAsync(string key, DeleteOptions options, CancellationToken cancel)
    {
        string name = NameOf(key);
        if (name == "/")
        {
            throw new EtcdException(new(EtcdErrorCode.RootReadOnly, "/", 0));
        }

        var conditions = ImmutableArray.CreateBuilder<Condition>();
        AddPrevious(conditions, name, options.PrevValue, options.PrevIndex);
        ImmutableArray<Operation> removals = [new Operation.Delete(KeyRange.Only(name)), .. options.IsRecursive ? [new Operation.Delete(KeyRange.Below(name))] : (Operation[])[]];
        var unchanged = options.UnchangedSince is { } since ? removals.Select(each => Condition.IsUnchanged(each.Keys, since)) : [];
        var removed = await TransactAsync(new([.. conditions, .. unchanged], removals, [new Operation.Read(KeyRange.Only(name))]), cancel);
        if (!removed.HasHeld && options.UnchangedSince is not null)
        {
            throw new EtcdException(new(EtcdErrorCode.TestFailed, $"{name} has changed", removed.Revision));
        }

        if (!removed.HasHeld || removed.Results.Sum(result => result.Removed) == 0)
        {
            var refusal = RefusalOf(name, removed, mustBeMissing: false, options.PrevValue, options.PrevIndex);
            bool isDirectory = refusal.Code == EtcdErrorCode.KeyNotFound && await HasKeysBelowAsync(name, cancel);
            throw new EtcdException(!isDirectory ? refusal : refusal with { Code = options.IsDirectory ? EtcdErrorCode.DirectoryNotEmpty : EtcdErrorCode.NotFile });
        }

        var previous = removed.Results[0].Keys.FirstOrDefault();
        var node = new KeyNode { Key = name, IsDirectory = previous is null, ModifiedIndex = removed.Revision, CreatedIndex = previous?.Created ?? 0 };
        var gone = previous?.ToNode() ?? new() { Key = name, IsDirectory = true };
        return new(new(conditions.Count > 0 ? "compareAndDelete" : "delete", node, gone), removed.Revision);
    }

    public async Task<string[]> RenewAsync(KeyValuePair<string, string>[] values, TimeSpan ttl, CancellationToken cancel)
    {
        try
        {
            var keys = values.Select(pair => pair.Key).ToArray();
            var alive = await _leases.RenewAsync(new(LeaseKind.Renewed, ttl), keys.Select(NameOf), cancel);
            return [.. keys.Where(key => !alive.Contains(NameOf(key)))];
        }
        catch (EtcdApiException refused)
        {
            throw GatewayFailure.ToKeyError(refused);
        }
    }

    public async IAsyncEnumerable<KeyEvents> WatchAsync(string key, bool isRecursive, ulong firstIndex, [EnumeratorCancellation] CancellationToken cancel)
    {
        string name = NameOf(key);
        string directory = name == "/" ? "" : name;

        // One watch has one range. This one also contains names like "/ab-c" beside "/ab", which are left out below.
        var range = !isRecursive ? KeyRange.Only(name) : key.EndsWith('/') ? KeyRange.Below(name) : new(name, KeyRange.Below(name).End);
        var before = gateway.Restores.Now;
        using var watch = await gateway.OpenWatchAsync(range, firstIndex, cancel);
        gateway.Restores.OnAnswer(before, watch.ClusterId, watch.Begun, isLinearizable: false);
        if (watch.Refusal is { } refusal)
        {
            throw new EtcdException(new(EtcdErrorCode.Unauthorized, refusal, 0));
        }

        // The member may only be behind. If the whole cluster is, it was replaced or restored, and would send nothing for a long time.
        if (firstIndex > watch.Begun + 1
            && (await TransactAsync(Transaction.Of(new Operation.Read(range, Limit: 1, HasValues: false)), cancel)).Revision is var now && now + 1 < firstIndex)
        {
            throw new EtcdException(new(EtcdErrorCode.EventIndexCleared, "etcd has lost its latest changes", now));
        }

        ulong seen = firstIndex == 0 ? watch.Begun : firstIndex - 1;
        for (; ; )
        {
            foreach (var together in await ReadAsync(watch, seen, cancel))
            {
                seen = together[0].Node.ModifiedIndex;
                gateway.Restores.OnAnswer(before, "", seen, isLinearizable: false);
                ImmutableArray<KeyEvent> visible =
                [
                    .. together.Where(happened => happened.Node.Key == name
                        || (happened.Node.Key.StartsWith(directory + "/", StringComparison.Ordinal) && (WatchesHiddenKeys || !KeyTree.IsHidden(happened.Node.Key, directory)))),
                ];
                if (!visible.IsEmpty)
                {
                    yield return new(visible, watch.Begun);
                }
            }
        }
    }

    private static string NameOf(string key) => GoPath.CleanRequest(key).TrimEnd('/') is { Length: > 0 } name ? name : "/";

    /// <summary>Tells the caller of a broken watch which events it has seen, so that it can continue after them.</summary>
    private static async Task<ImmutableArray<ImmutableArray<KeyEvent>>> ReadAsync(GatewayWatch watch, ulong seen, CancellationToken cancel)
    {
        try
        {
            return await watch.ReadAsync(cancel);
        }
        catch (EtcdUnavailableException broken)
        {
            throw new EtcdUnavailableException(broken.Errors, broken) { BegunIndex = seen };
        }
    }

    private static void AddPrevious(ImmutableArray<Condition>.Builder conditions, string name, string? value, ulong index)
    {
        if (value is not null)
        {
            conditions.Add(Condition.HasValue(name, value));
        }

        if (index > 0)
        {
            conditions.Add(Condition.HasIndex(name, index));
        }
    }

    private static IEnumerable<string> DirectoriesAbove(string name)
    {
        for (int slash = name.LastIndexOf('/'); slash > 0; slash = name.LastIndexOf('/', slash - 1))
        {
            yield return name[..slash];
        }
    }

    /// <summary>Returns why a key cannot be written at this place: it is a directory, or a directory above it is a key. Null if neither is true.</summary>
    private static EtcdError? ConflictOf(string name, TransactionResult refused) =>
        refused.Results.Skip(2).SelectMany(above => above.Keys).FirstOrDefault() is { } file ? new(EtcdErrorCode.NotDirectory, file.Key, refused.Revision)
        : refused.Results.ElementAtOrDefault(1) is { Keys.IsEmpty: false } ? new(EtcdErrorCode.NotFile, name, refused.Revision)
        : null;

    private static EtcdError RefusalOf(string name, TransactionResult refused, bool mustBeMissing, string? previousValue, ulong previousIndex)
    {
        if (ConflictOf(name, refused) is { } conflict)
        {
            return mustBeMissing && conflict.Code == EtcdErrorCode.NotFile ? conflict with { Code = EtcdErrorCode.NodeExist } : conflict;
        }

        if (refused.Results[0].Keys.FirstOrDefault() is not { } present)
        {
            return new(EtcdErrorCode.KeyNotFound, name, refused.Revision);
        }

        if (mustBeMissing)
        {
            return new(EtcdErrorCode.NodeExist, name, refused.Revision);
        }

        string[] differences =
        [
            .. previousValue is not null && previousValue != present.Value.ToString() ? [$"[{previousValue} != {present.Value}]"] : (string[])[],
            .. previousIndex > 0 && previousIndex != present.Modified ? [$"[{previousIndex} != {present.Modified}]"] : (string[])[],
        ];
        return new(EtcdErrorCode.TestFailed, string.Join(' ', differences), refused.Revision);
    }

    private KeyResponse ResponseOf(string action, string name, string? value, TimeSpan? ttl, TransactionResult written)
    {
        var previous = written.Results[0].Keys.FirstOrDefault();
        var node = new KeyNode { Key = name, Value = value ?? previous?.Value.ToString() ?? "", ModifiedIndex = written.Revision, CreatedIndex = previous?.Created ?? written.Revision };
        return new(new(action, WithTtl(node, (long)(ttl?.TotalSeconds ?? 0)), previous?.ToNode()), written.Revision);
    }

    private KeyNode WithTtl(KeyNode node, long seconds) =>
        seconds == 0 ? node : node with { TtlSeconds = seconds, Expiration = time.GetUtcNow() + TimeSpan.FromSeconds(seconds) };

    /// <summary>Writes a key if the conditions hold, and if it is not a directory and no key is above it.</summary>
    private async Task<TransactionResult> PutAsync(
        string name, string? value, LeaseName? leaseName, ImmutableArray<Condition> conditions, CancellationToken cancel)
    {
        string[] directories = [.. DirectoriesAbove(name)];
        bool isLeaseNew = false;
        for (int hidden = _hiddenLevels; ;)
        {
            string[] above = directories[..Math.Max(0, directories.Length - hidden)];
            KeyRange[] places = hidden > directories.Length ? [] : [KeyRange.Below(name), .. above.Select(KeyRange.Only)];
            ImmutableArray<Operation> reasons = [new Operation.Read(KeyRange.Only(name)), .. places.Select(place => new Operation.Read(place, Limit: 1, HasValues: false))];
            var write = new Transaction([.. conditions, .. places.Select(Condition.IsMissing)], [], reasons);
            try
            {
                long lease = 0;
                if (leaseName is not null)
                {
                    // A new lease would stay for its whole time if the write were refused.
                    if (!_leases.IsKnown(leaseName) && await _sender.SendAsync(write, cancel) is { HasHeld: false } refused)
                    {
                        return refused;
                    }

                    lease = await _leases.TakeAsync(leaseName, cancel);
                }

                var written = await _sender.SendAsync(write with { Operations = [new Operation.Put(name, value, lease)] }, cancel);
                _hiddenLevels = hidden;
                return written;
            }
            catch (EtcdApiException denied) when (denied.Status == HttpStatusCode.Forbidden && hidden <= directories.Length)
            {
                hidden++;
            }
            catch (EtcdApiException lost) when (lost.Status == HttpStatusCode.NotFound && leaseName is not null && !isLeaseNew)
            {
                // The lease ended while this process was suspended, or etcd was restored from a backup.
                _leases.Forget(leaseName);
                isLeaseNew = true;
            }
            catch (EtcdApiException refused)
            {
                throw GatewayFailure.ToKeyError(refused);
            }
        }
    }

    private async Task<bool> HasKeysBelowAsync(string name, CancellationToken cancel)
    {
        try
        {
            return !(await TransactAsync(Transaction.Of(new Operation.Read(KeyRange.Below(name), Limit: 1, HasValues: false)), cancel)).Results[0].Keys.IsEmpty;
        }
        catch (EtcdException hidden) when (hidden.Error.Code == EtcdErrorCode.Unauthorized)
        {
            return false;
        }
    }

    /// <summary>Reads the rest of a directory at the revision of its first page. If the content of its directories is not wanted, it skips that.</summary>
    private async Task<List<StoredKey>> ReadPagesAsync(string name, TransactionResult first, Operation.Read page, GetOptions options, CancellationToken cancel)
    {
        List<StoredKey> keys = [.. first.Results[0].Keys];
        for (var read = first.Results[0]; read.HasMore;)
        {
            string last = keys[^1].Key;
            string? skipped = options.IsRecursive ? null : KeyTree.DirectoryOf(last, name == "/" ? "" : name);
            var rest = skipped is null ? page.Range.After(last) : page.Range with { Start = KeyRange.Below(skipped).End! };
            read = (await TransactAsync(Transaction.Of(page with { Range = rest, Revision = first.Revision }), cancel, options.Patience)).Results[0];
            keys.AddRange(read.Keys);
        }

        return keys;
    }

    private async Task<Dictionary<long, long>> TtlsOfAsync(IEnumerable<StoredKey> keys, CancellationToken cancel)
    {
        var ttls = new ConcurrentDictionary<long, long>();
        try
        {
            await Waiting.EachAsync(
                keys.Select(key => key.Lease).Where(lease => lease != 0).Distinct(),
                Readers,
                async lease => ttls[lease] = await _leases.RemainingAsync(lease, cancel));
        }
        catch (EtcdApiException refused)
        {
            throw GatewayFailure.ToKeyError(refused);
        }

        return ttls.ToDictionary();
    }

    private async Task<TransactionResult> TransactAsync(Transaction transaction, CancellationToken cancel, TimeSpan patience = default)
    {
        try
        {
            return patience == default
                ? await _sender.SendAsync(transaction, cancel)
                : await gateway.TransactAsync(transaction, patience, cancel);
        }
        catch (EtcdApiException refused)
        {
            throw GatewayFailure.ToKeyError(refused);
        }
    }
}
