using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Scheduling;

/// <summary>Brings a copy of the records of data up to the placements. A unit that stays where it is changes nothing.</summary>
public sealed class DataRecording(ClusterState first, DateTimeOffset now)
{
    private const int IdLength = 12;

    private readonly DataCatalog _before = first.Data;
    private readonly WriterRule _writerRule = WriterRule.Of(first);
    private readonly HashSet<DataPlace> _touched = [];

    /// <summary>The cluster with the new records.</summary>
    public ClusterState State { get; private set; } = first;

    /// <summary>The placed units that <see cref="DataPull.WhyBarred"/> keeps from starting. They have not been recorded.</summary>
    public List<string> Barred { get; } = [];

    public IEnumerable<DataChange> Changes => _touched.OrderBy(place => place.Key, StringComparer.Ordinal)
        .Select(place => new DataChange(place, _before.Find(place), State.Data.Find(place)))
        .Where(change => change.Present != change.Wanted);

    public ImmutableArray<DataUse> UsesOf(DataPlace place) => State.Data.Find(place)?.Uses ?? [];

    /// <summary>Without uses the place has no record.</summary>
    public void Set(DataPlace place, IEnumerable<DataUse> uses)
    {
        ImmutableArray<DataUse> all = [.. uses.Select(OnItsDisk)];
        var record = State.Data.Find(place) ?? new(place.Kind, place.Name, all) { Id = NewId(place), Owner = DataRecord.FindOwner(all) };
        Set(place, all.IsEmpty ? null : record with { Uses = all });
    }

    /// <summary>Gives each record of 0.7.0 its ID, and names the preview that has created its data.</summary>
    public void Identify(IEnumerable<Preview> previews)
    {
        foreach (var record in State.Data.Records.Where(record => record.Id is null))
        {
            var creator = previews.FirstOrDefault(preview => !preview.IsRemoved && FormerRecords.HasCreated(preview, record));
            Set(record.Place, record with { Id = NewId(record.Place), Preview = creator?.Id });
        }
    }

    /// <summary>Takes the copies from each machine that has another disk, and gives them back when the old disk returns.</summary>
    public void FollowDisks()
    {
        foreach (var record in State.Data.Records.Where(record => record.Uses.Any(use => OnItsDisk(use) != use)))
        {
            Set(record.Place, record.Uses);
        }
    }

    /// <summary>Takes note of the new copies in which their machines have found files.</summary>
    public void FollowFoundFiles()
    {
        foreach (var (machineId, note) in State.SupplyNotes.Values.SelectMany(notes => notes))
        {
            if (note.Found is { } copy && State.Data.Find(DataPlace.Parse(copy.Data)) is { } record)
            {
                Set(record.Place, record.Uses.Select(use => IsAsked(use) ? use with { IsFirst = false, HadFiles = true } : use));
            }

            bool IsAsked(DataUse use) => use.IsFirst && use.Machine == machineId && use.Stamp == note.Found?.Stamp;
        }
    }

    /// <param name="units">At least the units that have changed or vanished since their last recording.</param>
    public void Follow(IReadOnlyCollection<string> units)
    {
        foreach (string unit in State.Data.IsEmpty ? [] : units.Order(StringComparer.Ordinal).ToArray())
        {
            EndUses(unit);
        }

        // The owners come first, because the others are judged by their copies.
        var placed = units.Select(State.Jobs.GetValueOrDefault).OfType<Job>()
            .Where(job => job.TargetMachine is not null && DataView.PlacesOf(job).Length > 0);
        foreach (var job in placed.OrderByDescending(DataView.RoleOf).ThenBy(job => job.Name, StringComparer.Ordinal))
        {
            if (DataPull.WhyBarred(job, job.TargetMachine!, State) is not null)
            {
                Barred.Add(job.Name);
                continue;
            }

            foreach (var place in DataView.PlacesOf(job))
            {
                RecordUse(job, job.TargetMachine!, place);
                RecordWriter(job, job.TargetMachine!, place);
                RecordOwner(job, place);
            }
        }
    }

    private string NewId(DataPlace place) => UnitText.HashOf($"{place.Key} {now.UtcTicks}")[..IdLength];

    private void Set(DataPlace place, DataRecord? record)
    {
        _touched.Add(place);
        State = State with { Data = State.Data.With(place, record) };
    }

    private DataUse OnItsDisk(DataUse use)
    {
        bool isFormer = use.Disk is not null && use.Machine.StartsWith(FormerDisk.IdOf(use.Disk, ""), StringComparison.Ordinal);
        string machineId = isFormer ? FormerDisk.MachineOf(use.Machine) : use.Machine;
        if (State.Machines.GetValueOrDefault(machineId)?.Disk is not { } disk)
        {
            return use;
        }

        if (use.Disk is null || use.Disk == disk)
        {
            return use with { Machine = machineId, Disk = disk };
        }

        return use with { Machine = FormerDisk.IdOf(use.Disk, machineId), IsPlaced = false, Time = use.IsPlaced ? now : use.Time };
    }

    private void EndUses(string unit)
    {
        var job = State.Jobs.GetValueOrDefault(unit);
        foreach (var record in State.Data.UsedBy(unit))
        {
            string? machineId = job is not null && DataView.PlacesOf(job).Contains(record.Place) ? job.TargetMachine : null;
            var uses = record.Uses.Select(use => IsOver(use) ? use with { IsPlaced = false, Time = now } : use).ToList();
            uses.RemoveAll(use => use.Unit == unit && use.IsSpread && !(use.IsPlaced && new DataView(job!, record.Place, State).IsSpread));

            // Each 'fleetctl run' has a new name, so the record would otherwise grow without end.
            var spent = uses.FindAll(use => job is null && use.Unit == unit && use.Role != DataRole.Owner);
            Set(record.Place, uses.Except(spent.Where(use => uses.Exists(other => Covers(other, use)))));

            bool IsOver(DataUse use) => use.Unit == unit && use.IsPlaced && use.Machine != machineId;
        }

        static bool Covers(DataUse other, DataUse use) =>
            other.Unit != use.Unit && other.Role >= use.Role && (other.Machine, other.Standing) == (use.Machine, use.Standing);
    }

    private void RecordUse(Job job, string machineId, DataPlace place)
    {
        var role = DataView.RoleOf(job, place);
        string? owner = State.FindPreviewOf(job)?.App ?? job.App;
        var use = new DataUse(
            machineId, job.Name, DataStanding.Current, role, now, IsPlaced: true, job.Requirements.IsStrict, owner, FindPeers(job));
        bool keepsName = place.Kind == DataKind.Volume && job.App is { } app && !place.Name.StartsWith($"{app}-", StringComparison.Ordinal);
        var view = new DataView(job, place, State);
        var uses = UsesOf(place);
        var earlier = uses.FirstOrDefault(one => one.Unit == job.Name && one.Machine == machineId);
        if (view.IsSpread && earlier is not { IsSpread: true })
        {
            Set(place, [.. uses.Where(one => one.Unit != job.Name), use with { IsSpread = true }]);
            return;
        }

        if (earlier is { IsPlaced: true })
        {
            // The removal of an application takes the template's owner away before the instances.
            var updated = earlier with { Role = role, IsStrict = use.IsStrict, App = job.App ?? earlier.App, Peers = use.Peers };

            // A unit that becomes strict owns its files, unless another unit keeps this very place.
            bool isOnlyKeeper = earlier.Role == DataRole.NonOwner && role != DataRole.NonOwner && uses.All(IsNonOwnerOrSibling);
            updated = isOnlyKeeper && earlier.IsUnchosen ? updated with { Standing = DataStanding.Current } : updated;
            Set(place, uses.Replace(earlier, updated with { KeepsName = keepsName || earlier.KeepsName }));
            return;
        }

        if (role == DataRole.NonOwner && place.Kind != DataKind.Volume && view.Uses.Length == 0)
        {
            return;
        }

        // Services that ran apart before there was a record each have their own data, which must not be mixed.
        // The same holds for a deployed unit that has become strict where it runs, as at an upgrade.
        bool hadNoRecord = role == DataRole.Owner && !_before.Overlapping(place).Any();
        bool hasBecomeStrict = earlier is null && role != DataRole.NonOwner && job is { IsDeployed: true, Requirements.IsStrict: true };
        bool isFound = (hadNoRecord || hasBecomeStrict) && State.StateOf(job, machineId) is not null;
        var standing = isFound ? DataStanding.Current : view.StandingOn(machineId);
        long stamp = State.Data.Find(place)?.StampOn(machineId) ?? now.ToUnixTimeMilliseconds();
        bool canLook = State.Machines.GetValueOrDefault(machineId)?.IsNative == true;
        DataUse[] there = [.. uses.Where(other => other.Machine == machineId)];
        use = use with
        {
            Standing = standing,
            HasReturned = earlier is { IsUnchosen: true },
            Stamp = stamp,
            IsFirst = standing == DataStanding.BegunEmpty && there is [] && canLook && State.StateOf(job, machineId) is null,
            HadFiles = there.Any(other => other is { IsUnchosen: true, HadFiles: true }),
            KeepsName = keepsName,
            SharesWith = earlier?.SharesWith,
        };

        // A preview only borrows the data of another application, which must find its own record when it returns.
        bool isPreview = State.IsOfPreview(job);
        var replaced = uses.Where(other => IsPredecessor(other, use) && (!isPreview || other.App == owner));
        var others = uses.Where(other => other != earlier && !replaced.Contains(other));
        Set(place, [.. others.Select(other => IsLeft(other) ? other with { Standing = DataStanding.Older } : other), use]);

        bool IsNonOwnerOrSibling(DataUse other) => other.Role == DataRole.NonOwner || DataView.AreSiblings(other.Unit, job.Name);

        bool IsLeft(DataUse other) => !view.IsKept && !other.IsPlaced && other.Machine != machineId && view.Uses.Contains(other);
    }

    /// <summary>
    /// The first user owns the data. A permanent unit takes it over once the owner's units have left, unless it only serves them. A preview
    /// never does, and its end no longer deletes data that anything else has used.
    /// </summary>
    private void RecordOwner(Job job, DataPlace place)
    {
        if (State.Data.Find(place) is not { Id: not null } record || record.Uses.LastOrDefault(IsOwn) is not { } own)
        {
            return;
        }

        if (State.FindPreviewOf(job) is { } preview)
        {
            bool isCreator = _before.Find(place) is null && record.Uses.All(use => use.App == preview.App);
            Set(place, record with { Preview = isCreator || record.Preview == preview.Id ? preview.Id : null });
            return;
        }

        bool hasOwnerLeft = !record.Uses.Any(use => use.IsPlaced && use.App == record.Owner);
        bool takesOver = hasOwnerLeft && record.Uses.All(use => use.Role <= own.Role);
        Set(place, record with { Owner = takesOver ? own.App : record.Owner, Preview = null });

        bool IsOwn(DataUse use) => use.Unit == job.Name && use.IsPlaced;
    }

    /// <summary>Notes whether a service writes, and beside whom. New rivals are barred, so these are from before that rule.</summary>
    private void RecordWriter(Job job, string machineId, DataPlace place)
    {
        if (DataView.RoleOf(job, place) != DataRole.Owner)
        {
            return;
        }

        var writers = WriterRule.PlacesOf(job).Contains(place) ? DataWriters.FindRecorded(place, State) : [];
        var rivals = _writerRule.FindRivals(job, place, writers.Select(writer => writer.Job)).Select(rival => rival.Name).ToHashSet();
        string[] services = [.. rivals.Select(Instance.ServiceOf).Distinct()];
        Set(place, UsesOf(place).Select(Update));

        DataUse Update(DataUse use)
        {
            if (use.Unit == job.Name && use.Machine == machineId)
            {
                return Share(use, services) with { IsStopped = job.IsStopped };
            }

            return use.IsPlaced && rivals.Contains(use.Unit) ? Share(use, [job.Service]) : use;
        }

        static DataUse Share(DataUse use, string[] services) =>
            services is [] ? use : use with { SharesWith = string.Join(' ', (use.SharesWith?.Split(' ') ?? []).Union(services)) };
    }

    /// <summary>A renamed service takes the place of its old name, whose settings must not bind the data any more.</summary>
    private bool IsPredecessor(DataUse other, DataUse use) =>
        use.Role == DataRole.Owner && (other.Role, other.Machine, other.Standing) == (use.Role, use.Machine, use.Standing)
        && !State.Jobs.ContainsKey(other.Unit) && !DataView.AreSiblings(other.Unit, use.Unit);

    private string? FindPeers(Job job)
    {
        var peers = Dependents.Of(job.Name, name => State.Jobs.GetValueOrDefault(name)?.Requirements.Peers ?? []);
        return string.Join(' ', peers.Order(StringComparer.Ordinal)) is { Length: > 0 } names ? names : null;
    }
}
