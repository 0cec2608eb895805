using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Scheduling;

/// <summary>
/// What data says about the machine of a job. The data of the units that will follow the job counts too, because they could not reach it
/// from another machine.
/// </summary>
public sealed class DataPull
{
    private readonly Job _job;
    private readonly ClusterState _state;
    private readonly List<(Job User, DataView View)> _binding = [];
    private readonly List<string> _wishes = [];
    private readonly HashSet<string> _foreign = new(StringComparer.Ordinal);

    public DataPull(Job job, ClusterState state, Board board)
    {
        (_job, _state) = (job, state);
        if (job.IsGlobal || (state.Data.IsEmpty && board.DataUsers.IsEmpty))
        {
            return;
        }

        foreach (var member in board.WithUnplacedFollowers(job))
        {
            Add(member, board);
        }

        // A deployment creates a unit before those that follow it.
        var absent = UsesTiedTo(job, state).Where(use => use.Unit != job.Name && !state.Jobs.ContainsKey(use.Unit));
        _wishes.AddRange(absent.Where(use => use.Standing == DataStanding.Current).Select(use => use.Machine));
    }

    /// <summary>The machines that the job prefers, the best first.</summary>
    public IEnumerable<string> Wishes => _wishes.Distinct();

    /// <summary>True if data keeps the job from no machine.</summary>
    public bool IsFree => _binding.Count == 0 && _foreign.Count == 0;

    /// <summary>Returns why a placed job must give up its machine, or null.</summary>
    public static string? WhyLeave(Job job, string machineId, ClusterState state)
    {
        if (state.Data.IsEmpty)
        {
            return null;
        }

        // Only a user's choice makes a copy older while a unit has it.
        if (FindOlderUses(job, machineId, state).FirstOrDefault(use => use.IsPlaced) is { } rejected)
        {
            return $"a user has chosen other data for {rejected.Unit}";
        }

        return WhyBarred(job, machineId, state);
    }

    /// <summary>A placed unit can get a file whose data is elsewhere, or be started after another one has become its writer.</summary>
    public static string? WhyBarred(Job job, string machineId, ClusterState state)
    {
        if (state.IsSettling)
        {
            return null;
        }

        var views = DataView.PlacesOf(job).Where(IsNew).Select(place => new DataView(job, place, state));
        var missed = views.FirstOrDefault(view => view.IsStrict && view.IsAwayOn(machineId) && !HasOwnerThere(view));
        return missed is null ? DataWriters.WhyBarred(job, machineId, state) : DataTexts.Where(missed, state);

        // A unit without a record must not restart just because it, or another user of its data, becomes strict.
        bool IsNew(DataPlace place)
        {
            var own = (state.Data.Find(place)?.Uses ?? []).RemoveAll(use => use.Unit != job.Name);
            return own.IsEmpty ? state.StateOf(job, machineId) is null : !own.Any(IsThere);
        }

        bool HasOwnerThere(DataView view) => view.Unchosen.Any(use => IsThere(use) || IsHandedOver(use));

        // A renamed unit goes on with the copy of its old name, which has given up its place by then.
        bool IsHandedOver(DataUse use) =>
            use.Machine == machineId && state.Handovers.ContainsKey(job.Name) && state.Handovers.ContainsKey(use.Unit);

        bool IsThere(DataUse use) => use.IsPlaced && use.Machine == machineId;
    }

    /// <summary>Returns the outdated uses on this machine by the job, by its followers, and by the service that it starts.</summary>
    public static IEnumerable<DataUse> FindOlderUses(Job job, string machineId, ClusterState state) =>
        UsesTiedTo(job, state).Where(use => use.Machine == machineId && use.Standing == DataStanding.Older);

    /// <summary>For a job that gets none of its wishes. A machine where it would find another unit's files comes last.</summary>
    public MachineState? ChooseOther(Board board, Func<MachineState, bool> fits)
    {
        var needs = _job.Requirements.Resources;
        var blank = _foreign.Count == 0 ? null : board.Choose(_job.Service, needs, one => !_foreign.Contains(one.Id) && fits(one));
        return blank ?? board.Choose(_job.Service, needs, fits);
    }

    public string? FindObstacle(string machineId)
    {
        foreach (var (user, view) in _binding)
        {
            if (FindObstacle(user, view, machineId) is { } obstacle)
            {
                return user.Name == _job.Name ? obstacle : $"it stays with {user.Name}, which cannot run here: {obstacle}";
            }
        }

        return null;
    }

    /// <summary>For a job that no machine fits. Returns null if data is no reason.</summary>
    /// <param name="findObstacle">Returns why a machine cannot take the job.</param>
    public DataWait? ExplainWait(Func<string, string?> findObstacle)
    {
        foreach (var (user, view) in _binding.Where(bond => bond.View is { IsStrict: true, IsKept: true }))
        {
            string? openChoice = view.Unchosen.Length > 0 ? FindObstacle(user, view, view.Homes[0]) : null;
            if ((openChoice ?? findObstacle(view.Homes[0])) is { } obstacle)
            {
                string whose = user.Name == _job.Name ? "" : $"stays with {user.Name}, which ";
                var wait = DataTexts.Waits(user, view, obstacle, _state);
                return wait with { Cause = whose + wait.Cause };
            }
        }

        return null;
    }

    private static IEnumerable<DataUse> UsesTiedTo(Job job, ClusterState state) =>
        from name in new[] { job.Name, job.Requirements.Triggered }.OfType<string>()
        from record in state.Data.Naming(name)
        from use in record.Uses
        where use.UnitAndPeers.Contains(name)
        select use;

    private string? FindObstacle(Job user, DataView view, string machineId)
    {
        if (view.IsSpoiledOn(machineId))
        {
            return $"it is to start empty, but the machine has an older copy of {view.Place}";
        }

        if (!view.IsStrict || MayJoin(user, view, machineId))
        {
            return null;
        }

        if (view.Unchosen is [var second, ..])
        {
            return $"nobody has chosen between that copy and the one on {DataTexts.Label(second.Machine, _state)}";
        }

        return view.IsAwayOn(machineId) ? DataTexts.Where(view, _state) : null;
    }

    /// <summary>A unit may join the service whose data it shares, on either copy. Another service needs a tie for that.</summary>
    private bool MayJoin(Job user, DataView view, string machineId)
    {
        bool isFollower = DataView.RoleOf(user, view.Place) != DataRole.Owner || user.Requirements.Peers.Count > 0;
        if (isFollower && view.Uses.Any(use => IsThere(use) && use is { Role: DataRole.Owner, Standing: DataStanding.Current }))
        {
            return true;
        }

        bool mayShare = isFollower || _state.Handovers.ContainsKey(user.Name);
        return view.Unchosen.Any(use => IsThere(use) && (mayShare || use.Unit == user.Name));

        bool IsThere(DataUse use) => use.IsPlaced && use.Machine == machineId;
    }

    private void Add(Job member, Board board)
    {
        var views = DataView.Of(member, _state);
        if (member.TargetState != TargetState.Inactive || member.Name == _job.Name)
        {
            _binding.AddRange(views.Where(view => view.Uses.Length > 0).Select(view => (member, view)));
        }

        var byApartness = board.SharersOf(member).ToLookup(other => DataView.AreApart(member, other.Job));
        var taken = byApartness[true].Where(IsOwner).Select(other => other.MachineId).Concat(views.SelectMany(view => view.Foreign));
        var own = views.SelectMany(view => view.Uses).Where(use => use.Unit == member.Name && use.Standing != DataStanding.Older);
        var foreign = taken.Except(own.Select(use => use.Machine));

        // A dump belongs beside the running database, whichever copy that has.
        var served = DataView.RoleOf(member) == DataRole.Owner ? [] : byApartness[false].Where(IsOwner);
        var homes = views.OrderByDescending(view => view.IsKept).SelectMany(view => view.Homes).CountBy(id => id);
        string[] wishes =
        [
            .. served.Select(other => other.MachineId).OrderByDescending(id => own.Any(use => use.Machine == id)),
            .. views.Where(view => !view.IsStrict).Select(view => view.Brought).OfType<string>(),
            .. homes.OrderByDescending(home => home.Value).Select(home => home.Key),
            .. views.SelectMany(view => view.Unchosen).Select(use => use.Machine),
            .. homes.Select(home => FormerDisk.MachineOf(home.Key)),
            .. FindByName(member),
            .. byApartness[false].Select(other => other.MachineId),
            .. own.Any() ? [] : FindDatabases(member, board),
        ];
        _wishes.AddRange(wishes.Except(foreign));
        _foreign.UnionWith(foreign);

        static bool IsOwner(PlacedJob other) => DataView.RoleOf(other.Job) == DataRole.Owner;
    }

    /// <summary>A site with files and a database is down while either machine is, so new files go beside the database.</summary>
    private IEnumerable<string> FindDatabases(Job site, Board board) =>
        from connection in site.Application.Connections
        where site.Requirements.IsSticky && site.Name == site.Service && !site.Application.Routes.IsEmpty
        let database = _state.Jobs.GetValueOrDefault($"{connection.Service}.service")
        where database is { Requirements.IsSticky: true } && database.App == site.App && board.MachineOf(database) is not null
        select board.MachineOf(database);

    /// <summary>0.4.0 kept only the unit's name for a container that mounts paths.</summary>
    private string[] FindByName(Job member) =>
        member.Requirements.IsSticky ? new DataView(member, new(DataKind.Unit, member.Name), _state).Homes : [];
}
