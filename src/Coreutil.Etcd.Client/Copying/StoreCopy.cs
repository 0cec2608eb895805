using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Etcd.Client.Copying;

/// <summary>Copies a running store at one revision into an empty one. The target is protected before it gets its first key.</summary>
public sealed class StoreCopy
{
    internal const string Guest = "guest";

    private readonly Store _source;
    private readonly Store _target;
    private readonly CopyReport _report;
    private readonly CancellationToken _cancel;
    private readonly TargetWriter _writer;
    private readonly KeyDigest _written;

    /// <summary>For each lease, the second of the copy before which it cannot end by itself.</summary>
    private readonly Dictionary<long, long> _leaseEnds = [];

    /// <summary>The leases that take the place of TTLs of the v2 API, by key.</summary>
    private readonly Dictionary<ByteString, LeaseTimeToLiveResponse> _ttls = [];

    private readonly long _start;

    private StoreCopy(Store source, Store target, CopyReport report, CancellationToken cancel)
    {
        (_source, _target, _report, _cancel) = (source, target, report, cancel);
        _writer = new(target, source.Revision, cancel);
        _written = new(hasRevisions: target.IsCoreutil);
        _start = source.Client.Time.GetTimestamp();
    }

    private long Seconds => (long)_source.Client.Time.GetElapsedTime(_start).TotalSeconds;

    /// <param name="to">Without a login of its own, it gets that of <paramref name="from"/>.</param>
    /// <param name="allowsOpen">The target need not have the flags that protect the source.</param>
    /// <exception cref="CopyException">The copy is refused, or differs.</exception>
    /// <exception cref="RpcException">A store has failed in the step that the report names.</exception>
    public static async Task RunAsync(RpcClient from, EtcdClientOptions to, bool allowsOpen, CopyReport report, CancellationToken cancel)
    {
        report.Step = "read the source";
        var source = await Store.OpenAsync(from, cancel);
        report.Revision = source.Revision;

        report.Step = "use the target";
        var login = to.Username is null ? from.Options : to;
        using var client = from.With(to with { Username = login.Username, Password = login.Password });
        var target = await Store.OpenAsync(client, cancel);
        await TargetCheck.DemandEmptyAsync(target, cancel);
        await TargetCheck.DemandWritableKeysAsync(source, target, cancel);
        TargetCheck.DemandLogin(source, target);
        if (!allowsOpen)
        {
            await TargetCheck.DemandProtectionAsync(source, target, cancel);
        }

        await new StoreCopy(source, target, report, cancel).CopyAsync();
    }

    private async Task CopyAsync()
    {
        await _writer.BeginAsync();
        _report.IsPartial = true;

        _report.Step = "copy the users and roles";
        await CopyAccountsAsync();

        _report.Step = "copy the leases";
        await CopyLeasesAsync();
        await ReplaceTtlsAsync();

        _report.Step = "copy the keys";
        await _source.ReadKeysAsync(_source.Revision, CopyKeyAsync, _cancel);
        await _writer.FinishAsync();

        _report.Step = "verify the copy";
        await VerifyAsync();
        _report.IsPartial = false;
        NoteLosses();

        _report.Step = "look for later writes in the source of the finished copy";
        _report.LaterChanges.AddRange(await LaterChanges.FindAsync(_source, HasExpired, _cancel));
    }

    /// <summary>The lease that a key of the source has in the target, or 0.</summary>
    private long LeaseOf(KeyValue key) => key.Lease != 0 ? key.Lease : _ttls.GetValueOrDefault(key.Key)?.ID ?? 0;

    /// <summary>A lease that had ended before it was read is unknown. The extra second is for the rounding of TTLs.</summary>
    private bool HasExpired(KeyValue key) => LeaseOf(key) is not 0 and var lease && _leaseEnds.GetValueOrDefault(lease) <= Seconds + 1;

    private async Task CopyAccountsAsync()
    {
        var wanted = WithoutNewGuests(_source.Accounts);
        EtcdClientOptions[] logins = [_target.Client.Options, _source.Client.Options];
        var lockedOut = await wanted.WriteAsync(_target.Client, _target.Accounts, logins, _cancel);
        if (wanted.FindMissingIn(await Accounts.ReadAsync(_target.Client, _cancel)) is { } missing)
        {
            throw new CopyException($"{missing} differs in the target");
        }

        (_report.Roles, _report.Users) = (wanted.Roles.Count, wanted.Users.Count);
        if (lockedOut.Count > 0)
        {
            _report.Notes.Add($"Not copied: the passwords of {string.Join(", ", lockedOut)}. Set them with 'etcdctl3 user passwd'");
        }
    }

    /// <summary>The role guest keeps its name in coreutil only if it had that effect in the source.</summary>
    private Accounts WithoutNewGuests(Accounts accounts)
    {
        if (!accounts.Roles.ContainsKey(Guest) || _source.AdmitsGuests == _target.IsCoreutil)
        {
            return accounts;
        }

        if (_source.AdmitsGuests)
        {
            _report.Notes.Add("Clients must log in now, because upstream etcd does not give the role guest to those without a login");
            return accounts;
        }

        string name = Guest;
        while (accounts.Roles.ContainsKey(name))
        {
            name += "-users";
        }

        _report.Notes.Add($"The role guest is now {name}, because coreutil gives the role guest to clients without a login");
        return accounts.WithRoleRenamed(Guest, name);
    }

    private async Task CopyLeasesAsync()
    {
        foreach (long[] ids in (await _source.ListLeasesAsync(_cancel)).Chunk(TargetWriter.BatchSize))
        {
            var found = await Task.WhenAll(ids.Select(id => _source.FindLeaseAsync(id, _cancel)));
            await GrantAsync([.. found.OfType<LeaseTimeToLiveResponse>()]);
        }
    }

    /// <summary>A key below a directory with a TTL may have several, and the shortest counts.</summary>
    private async Task ReplaceTtlsAsync()
    {
        var leases = new List<LeaseTimeToLiveResponse>();
        foreach (var group in (_source.Details?.Expiring ?? []).Where(group => group.Keys.Count > 0).OrderBy(group => group.TTL))
        {
            long left = Math.Max(1, group.TTL - Seconds);
            leases.Add(new() { ID = Random.Shared.NextInt64(1, long.MaxValue), TTL = left, GrantedTTL = left });
            foreach (var key in group.Keys)
            {
                _ttls.TryAdd(key, leases[^1]);
            }
        }

        foreach (var batch in leases.Chunk(TargetWriter.BatchSize))
        {
            await GrantAsync(batch);
        }
    }

    private Task GrantAsync(LeaseTimeToLiveResponse[] leases)
    {
        foreach (var lease in leases)
        {
            _leaseEnds[lease.ID] = Seconds + lease.TTL - 1;
        }

        return _writer.GrantAsync(leases);
    }

    private Task CopyKeyAsync(KeyValue key)
    {
        key.Lease = LeaseOf(key);
        _written.Add(key);
        _report.Keys++;
        return _writer.AddAsync(key);
    }

    private async Task VerifyAsync()
    {
        var found = new KeyDigest(hasRevisions: _target.IsCoreutil);
        _report.TargetRevision = await Store.ReadRevisionAsync(_target.Client, _cancel);
        await _target.ReadKeysAsync(_report.TargetRevision, AddAsync, _cancel);
        HashSet<long> leases = [.. await _target.ListLeasesAsync(_cancel)];
        bool lacksLease = _leaseEnds.Keys.Any(lease => !leases.Contains(lease) && _leaseEnds[lease] > Seconds);
        if (lacksLease || !_written.Matches(found, leases))
        {
            throw new CopyException("the target differs from the source: keep its clients away during the copy");
        }

        (_report.Keys, _report.Leases) = (found.Count, leases.Count);

        Task AddAsync(KeyValue key)
        {
            found.Add(key);
            return Task.CompletedTask;
        }
    }

    private void NoteLosses()
    {
        var notes = _report.Notes;
        if (_written.Count > _report.Keys)
        {
            notes.Add($"Keys whose leases have ended during the copy: {_written.Count - _report.Keys}");
        }

        if (_ttls.Count > 0)
        {
            notes.Add($"Keys that have a lease in place of their TTL of the v2 API: {_ttls.Count}");
        }

        string ofV2 = _source.IsCoreutil ? "the empty directories, indexes and discovery tokens" : "the separate store";
        notes.Add($"Not copied: past revisions, members, flags, and {ofV2} of the v2 API");
        if (!_target.IsCoreutil)
        {
            notes.Add("Not copied: revisions, versions and the full TTLs of leases, which upstream etcd cannot take. Restart all clients");
        }
    }
}
