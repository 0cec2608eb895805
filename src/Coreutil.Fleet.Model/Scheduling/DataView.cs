using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Scheduling;

/// <summary>
/// The copies of one volume or directory that concern one unit. Units that are kept apart, such as the members of a replicated database,
/// have different data under the same name, so each of them sees only its own copies.
/// </summary>
public sealed class DataView
{
    private readonly DataUse[] _allUses;

    public DataView(Job job, DataPlace place, ClusterState state)
    {
        Place = place;
        DataUse[] around = [.. state.Data.Overlapping(place).SelectMany(record => record.Uses).Where(use => !use.IsSpread)];
        var same = (state.Data.Find(place)?.Uses ?? []).RemoveAll(use => use.IsSpread);
        bool isOnlyNested = around.Any(use => use.Role != DataRole.NonOwner) && same.All(use => use.Role == DataRole.NonOwner);
        IsSpread = isOnlyNested && Spreading.Spreads(job, state.Jobs, state.Data);
        _allUses = IsSpread ? [] : around;

        // A backup of a whole tree must not draw the users of its other directories.
        DataUse[] relevant = IsSpread || around.Any(use => use.Role != DataRole.NonOwner) ? _allUses : [.. same];
        var byApartness = relevant.ToLookup(use => AreApart(job, use.Unit, state));
        var otherOwners = byApartness[true].Where(use => use is { Role: DataRole.Owner, Standing: not DataStanding.Older });
        Foreign = otherOwners.Select(use => use.Machine).ToHashSet();
        Uses = [.. byApartness[false].Where(use => use.Unit == job.Name || !(Foreign.Contains(use.Machine) || IsBeside(use)))];

        DataUse[] current = [.. Uses.Where(use => use.Standing == DataStanding.Current)];
        var highest = current.Select(use => use.Role).DefaultIfEmpty().Max();
        var deciding = Array.FindAll(current, use => use.Role == highest);
        var own = Array.FindAll(deciding, use => use.Unit == job.Name);
        Homes = [.. (own.Length > 0 ? own : deciding).Select(use => use.Machine).Reverse().Distinct()];
        IsKept = highest != DataRole.NonOwner || (job.Requirements.IsSticky && own.Length > 0);
        Unchosen = [.. Uses.Where(use => use.IsUnchosen && !Homes.Contains(use.Machine) && Concerns(use)).Reverse()];

        // A dump of a strict database must not succeed in an empty directory.
        bool servesStrict = RoleOf(job) != DataRole.Owner && deciding.Any(use => use.IsStrict && use.Unit != job.Name);

        // Any sticky service waits for its silent machine until it is unloaded, so its jobs wait too.
        bool servesAbsent = job.Application.IsJob && highest == DataRole.Owner
            && deciding.All(use => use.IsPlaced && !state.Machines.ContainsKey(use.Machine));
        IsStrict = job.Requirements.IsStrict || servesStrict || servesAbsent;

        // The service of an outer or inner directory may run where this place has no copy, so it must not draw a dump there.
        bool IsBeside(DataUse use) => use is { Role: DataRole.Owner, Standing: DataStanding.Current }
            && same.Any(other => other.Role == DataRole.Owner) && !same.Any(other => other.Machine == use.Machine);

        bool Concerns(DataUse use) => IsKept && (use.Role >= highest || (use.Unit == job.Name && use.IsPlaced));
    }

    public DataPlace Place { get; }

    /// <summary>The copies around this directory do not concern the unit, because of <see cref="Spreading"/>.</summary>
    public bool IsSpread { get; }

    /// <summary>The machine where the service has run last, if somebody had put files there and no user has chosen a copy since.</summary>
    public string? Brought =>
        Uses.LastOrDefault(use => use.Role == DataRole.Owner) is { IsUnchosen: true, HadFiles: true } last ? last.Machine : null;

    /// <summary>The uses by this unit, and by those that share its data.</summary>
    public DataUse[] Uses { get; }

    /// <summary>The machines where another service keeps its own data under this name.</summary>
    public HashSet<string> Foreign { get; }

    /// <summary>The machines with the current copy. Only a unit that may serve any member of a replicated service has several.</summary>
    public string[] Homes { get; }

    /// <summary>The starts away from the data that await a user's choice, the latest first.</summary>
    public DataUse[] Unchosen { get; }

    /// <summary>A sticky unit has the current copy. Other data is like a cache: its units prefer it, but leave it freely.</summary>
    public bool IsKept { get; }

    /// <summary>The unit waits if it cannot have the current copy.</summary>
    public bool IsStrict { get; }

    public static DataView[] Of(Job job, ClusterState state) => [.. PlacesOf(job).Select(place => new DataView(job, place, state))];

    /// <summary>A global unit has none, because it never changes its machine. A stand-in only follows its unit.</summary>
    public static DataPlace[] PlacesOf(Job job)
    {
        var own = job.Requirements;
        if (job.IsGlobal || own.StandsFor is not null || (own.Data.IsEmpty && !own.IsSticky))
        {
            return [];
        }

        var lasting = own.Data.RemoveAll(data => data.IsLink || !data.Place.IsLasting);
        DataPlace[] named = [.. lasting.Select(data => data.Place).Distinct()];
        bool hasUnnamedData = own.IsStrict || (RoleOf(job) == DataRole.Owner && own.Application.Container is not null);
        return hasUnnamedData && !lasting.Any(data => data.IsWritable) ? [.. named, new(DataKind.Unit, job.Name)] : named;
    }

    /// <summary>A unit that only reads the data has no say in where it is.</summary>
    public static DataRole RoleOf(Job job, DataPlace place)
    {
        bool writes = place.Kind == DataKind.Unit || job.Requirements.Data.Any(data => data.IsWritable && data.Place == place);
        return writes ? RoleOf(job) : DataRole.NonOwner;
    }

    public static DataRole RoleOf(Job job) => job.Requirements switch
    {
        { IsSticky: false } => DataRole.NonOwner,
        { IsOneTime: true } => DataRole.Command,
        _ => DataRole.Owner,
    };

    public static bool AreSiblings(string one, string other) => one != other && Instance.ServiceOf(one) == Instance.ServiceOf(other);

    /// <summary>True if the author of two units means each to have its own copy.</summary>
    public static bool AreApart(Job one, Job other)
    {
        if (one.Name == other.Name)
        {
            return false;
        }

        bool areOwners = RoleOf(one) == DataRole.Owner && RoleOf(other) == DataRole.Owner;
        return one.Service == other.Service || Placement.IsConflict(one, other)
            || (areOwners && NeedDifferentMachines(one.Requirements, other.Requirements));
    }

    /// <summary>True if the machine has a copy of the service, and not just a directory in which one of its jobs has run.</summary>
    public bool HasCopyOn(string machineId)
    {
        var highest = Uses.Select(use => use.Role).DefaultIfEmpty().Max();
        return Uses.Any(use => use.Machine == machineId && use.Role == highest);
    }

    /// <summary>True if the unit would lack its data on this machine.</summary>
    public bool IsAwayOn(string machineId) => IsKept && !Homes.Contains(machineId);

    /// <summary>True if a user has asked for an empty start, which the old files on this machine would spoil.</summary>
    public bool IsSpoiledOn(string machineId) => !IsKept && !Homes.Contains(machineId)
        && Uses.Any(use => use.Machine == machineId && use is { Standing: DataStanding.Older, Role: not DataRole.NonOwner });

    /// <summary>Returns what the unit finds on this machine.</summary>
    public DataStanding StandingOn(string machineId)
    {
        if (!IsAwayOn(machineId))
        {
            return DataStanding.Current;
        }

        if (Array.Find(Uses, use => use.Machine == machineId && use.IsUnchosen) is { } begun)
        {
            return begun.Standing;
        }

        return _allUses.Any(use => use.Machine == machineId) ? DataStanding.BegunOlder : DataStanding.BegunEmpty;
    }

    /// <summary>A unit that is gone, or that a deployment has stopped for its successor, leaves its data to others.</summary>
    private static bool AreApart(Job job, string user, ClusterState state)
    {
        var other = state.Jobs.GetValueOrDefault(user);
        bool isGone = other is null || (other.TargetState == TargetState.Inactive && state.DeploySteps.Any(Renames));
        return isGone ? AreSiblings(job.Name, user) : AreApart(job, other!);

        bool Renames(DeployStep step) => step.Renames?.Unit == user;
    }

    public static bool NeedDifferentMachines(XFleetRequirements one, XFleetRequirements other)
    {
        if (one.MachineId is { } first && other.MachineId is { } second)
        {
            return !one.IsMetBy(second) && !other.IsMetBy(first);
        }

        return one.Metadata.Any(pair => other.Metadata.TryGetValue(pair.Key, out var accepted) && !accepted.Overlaps(pair.Value));
    }
}
