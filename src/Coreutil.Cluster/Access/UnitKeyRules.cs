using System.Collections.Concurrent;
using System.Collections.Immutable;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;

namespace Coreutil.Cluster.Access;

/// <summary>
/// Reads <c>Keys=</c> and <c>Announce=</c> from the registry in a member's own store, so they hold before a unit starts, and without a
/// fleetd. Each answer is kept until the registry changes.
/// </summary>
/// <param name="listMachines">Returns the IDs in the roster.</param>
internal sealed class UnitKeyRules(RegistryKeys paths, string ownId, Func<IMemberStore> getStore, Func<IEnumerable<string>> listMachines)
    : IUnitKeyRules
{
    private const int MostFiles = 50_000;

    private readonly ConcurrentDictionary<(string Unit, string Hash), KeyedFile> _files = new();
    private readonly Kept<ConcurrentDictionary<(LocalCaller Caller, string Machine), ImmutableArray<KeyGrant>>> _grants = new();
    private readonly Kept<ILookup<string, Announcer>> _announced = new();
    private readonly Kept<HashSet<string>?> _unconfined = new();

    public string GuardedKey => paths.Root;

    public ILookup<string, Announcer> Announced =>
        _announced.At(Math.Max(Store.VersionOf(paths.AllJobs), Store.VersionOf(paths.Roster)), ReadAnnounced);

    private IMemberStore Store => getStore();

    /// <summary>Null until the migration has recorded them.</summary>
    private HashSet<string>? Unconfined =>
        _unconfined.At(Store.VersionOf(paths.UnconfinedFiles), () => Store.Read(paths.UnconfinedFiles)?.Split(' ').ToHashSet());

    public ImmutableArray<KeyGrant> GrantsOf(LocalCaller caller, string? worker) => _grants.At(Store.VersionOf(paths.Root), () => new())
        .GetOrAdd((caller, worker ?? ownId), key => ReadGrants(key.Caller, key.Machine));

    /// <summary>A unit that the engine has taken away counts until the worker has reported its end, so it can remove the key.</summary>
    public bool MayAnnounce(string worker, string key) => Announced[key].Any(announcer => announcer.Machine is { } machineId
        ? machineId == worker
        : Store.Read(paths.Target(announcer.Unit)) == worker || Store.Read(paths.State(announcer.Unit, worker)) is not null);

    private ImmutableArray<KeyGrant> ReadGrants(LocalCaller caller, string machineId)
    {
        if (caller.Kind == CallerKind.Administrator || Unconfined is not { } unconfined)
        {
            return [];
        }

        bool isKnown = caller.Kind == CallerKind.Unit;
        return
        [
            .. from unit in isKnown ? [caller.Name] : ListUnitsOn(machineId)
               let files = FilesOf(unit, machineId)
               where files.Any(file => isKnown || file.MayBe(caller)) && IsDeployed(unit, files[0], machineId)
               where !files.Any(file => unconfined.Contains(file.Entry))
               select new KeyGrant(unit, [.. files.SelectMany(file => file.Keys).Distinct()]),
        ];
    }

    private ILookup<string, Announcer> ReadAnnounced()
    {
        var announcers =
            from job in Store.ReadAll(paths.AllJobs)
            where job.Key.EndsWith("/object", StringComparison.Ordinal)
            let unit = job.Key.Split('/')[^2]
            where !UnitName.IsTemplate(unit)
            from hash in RegistryJson.ReadJobVersion(job.Value)?.Hashes ?? []
            from announcer in Find(unit, hash)?.ListAnnouncers(listMachines()) ?? []
            select announcer;
        return announcers.ToLookup(announcer => announcer.Key, StringComparer.Ordinal);
    }

    private string[] ListUnitsOn(string machineId) =>
        Store.Read(paths.Assignment(machineId)) is { } text && RegistryJson.ReadAssignment(text) is { } assignment
            ? [.. assignment.Units.Select(unit => unit.Name).Union(assignment.Leaving)]
            : [];

    /// <summary>Returns the file that the machine is to run, and the one that it still runs, which may tidy up at its stop.</summary>
    private KeyedFile[] FilesOf(string unit, string machineId)
    {
        string? wanted = Store.Read(paths.JobObject(unit)) is { } job ? RegistryJson.ReadJobVersion(job)?.On(machineId) : null;
        string?[] hashes = [wanted, ReadRunningHash(unit, machineId)];
        return [.. hashes.OfType<string>().Distinct().Select(hash => Find(unit, hash)).OfType<KeyedFile>()];
    }

    private string? ReadRunningHash(string unit, string machineId) =>
        Store.Read(paths.State(unit, machineId)) is { } state ? RegistryJson.ReadState(unit, machineId, state)?.UnitHash : null;

    /// <summary>As <see cref="Job.IsDeployed"/>. A destroyed unit has lost that mark while it stops, so the history tells.</summary>
    private bool IsDeployed(string unit, KeyedFile file, string machineId)
    {
        if (IsMarked(unit) || IsMarked(file.Service))
        {
            return true;
        }

        return Store.Read(paths.JobObject(unit)) is null && ReadRunningHash(unit, machineId) is { } hash
            && Store.ReadAll(paths.Deployments).Any(record => record.Value.Contains(hash, StringComparison.Ordinal));

        bool IsMarked(string name) =>
            OperationJson.ReadUnit(name, createdIndex: 0, part => Store.Read($"{paths.Job(name)}/{part}")).IsDeployed;
    }

    private KeyedFile? Find(string unit, string hash)
    {
        if (_files.TryGetValue((unit, hash), out var known) || ReadFile(hash) is not { } file)
        {
            return known;
        }

        if (_files.Count > MostFiles)
        {
            _files.Clear();
        }

        return _files[(unit, hash)] = new(unit, file, ReadFile);
    }

    private UnitFile? ReadFile(string hash) =>
        Store.Read(paths.Unit(hash)) is { } value && RegistryJson.ReadUnit(value) is { } text ? new(UnitText.Read(text)) : null;

    /// <summary>A value with the version of its keys. A value that is newer than its version is only read once more.</summary>
    private sealed class Kept<T>
    {
        private volatile Reading? _last;

        public T At(ulong version, Func<T> read) =>
            _last is { } last && last.Version == version ? last.Value : (_last = new(version, read())).Value;

        private sealed record Reading(ulong Version, T Value);
    }
}
