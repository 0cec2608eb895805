using System.Collections.Immutable;

namespace Coreutil.Supervisor.Machine;

public enum JobKind
{
    Start,

    /// <summary>Starts nothing. The job is done if the unit is active, and fails if it is not (Requisite=).</summary>
    VerifyActive,
    Stop,
    Reload,

    /// <summary>A stop, followed by a start when the unit is down.</summary>
    Restart,
}

/// <summary>The facts about a unit that a transaction uses.</summary>
/// <param name="Dependencies">The dependencies that the unit's files state.</param>
/// <param name="IsActive">True if the unit is active.</param>
/// <param name="IsIdle">True if the unit is inactive or failed.</param>
/// <param name="LoadRefusal">The reason why the unit cannot be started in any state, in systemd's words. Null if it can be started.</param>
/// <param name="IsLeaving">True if the unit is stopping.</param>
/// <param name="IsStoppedWhenUnneeded">True if the unit's files say StopWhenUnneeded=yes.</param>
public sealed record UnitNode(
    UnitDependencies Dependencies, bool IsActive, bool IsIdle = false, string? LoadRefusal = null, bool IsLeaving = false, bool IsStoppedWhenUnneeded = false);

/// <summary>The jobs of one request, or the reason why it is refused.</summary>
public abstract record TransactionResult
{
    private TransactionResult()
    {
    }

    public sealed record Planned(ImmutableDictionary<string, JobKind> Jobs) : TransactionResult;

    /// <summary>The reason in systemd's words: <c>Unit b.service not found.</c></summary>
    public sealed record Refused(string Reason, bool IsNotFound = false) : TransactionResult;
}

/// <summary>Finds all jobs that a request pulls in (systemd.unit(5); the dependency table of the reference).</summary>
/// <param name="find">Returns null for a unit that has no file.</param>
/// <param name="index">Tells which of the units in memory name a unit.</param>
public sealed class Transaction(Func<string, UnitNode?> find, DependencyIndex index)
{
    private readonly ImmutableDictionary<string, JobKind>.Builder _jobs = ImmutableDictionary.CreateBuilder<string, JobKind>(StringComparer.Ordinal);

    /// <summary>
    /// A start pulls in the units that this one requires or wants, and stops the units that conflict with it. A stop or restart includes the units that depend
    /// on this one. If a required unit cannot be loaded, the request is refused. If a wanted unit cannot be loaded, it is left out. Jobs for units that are
    /// already in the wanted state are dropped.
    /// </summary>
    public TransactionResult Plan(string name, JobKind kind)
    {
        if (Add(name, kind) is { } refusal)
        {
            return refusal;
        }

        // The Conflicts= of other units come last, because they cannot refuse this request.
        var starts = _jobs.Where(job => job.Value is JobKind.Start or JobKind.Restart);
        AddOptional([.. starts.SelectMany(job => index.RivalsOf(job.Key))], JobKind.Stop);
        foreach (var (unit, job) in _jobs.ToArray())
        {
            bool isThere = find(unit) is { } node && ((job is JobKind.Start && node.IsActive) || (job == JobKind.Stop && node.IsIdle));
            if (isThere && unit != name)
            {
                _jobs.Remove(unit);
            }
        }

        return new TransactionResult.Planned(_jobs.ToImmutable());
    }

    /// <summary>
    /// Returns true if <paramref name="job"/> of <paramref name="unit"/> has to wait for <paramref name="otherJob"/> of <paramref name="other"/>.
    /// </summary>
    public static bool Waits(string unit, UnitDependencies dependencies, JobKind job, string other, UnitDependencies otherDependencies, JobKind otherJob)
    {
        bool isAfter = dependencies.After.Contains(other) || otherDependencies.Before.Contains(unit);
        bool isBefore = dependencies.Before.Contains(other) || otherDependencies.After.Contains(unit);

        // Stops come before starts. Among stops the order is reversed. A restart counts as a stop until it becomes a start.
        bool isStop = job is JobKind.Stop or JobKind.Restart;
        bool isOtherStop = otherJob is JobKind.Stop or JobKind.Restart;
        return (isStop, isOtherStop) switch
        {
            (false, true) => isAfter || isBefore,
            (true, false) => false,
            (false, false) => isAfter,
            (true, true) => isBefore,
        };
    }

    /// <summary>Returns the active units that are bound to <paramref name="name"/> (BindsTo=).</summary>
    public static IEnumerable<string> BoundTo(string name, Func<string, UnitNode?> find, DependencyIndex index) =>
        index.ReferringTo(name).ToArray().Where(unit => find(unit) is { IsActive: true } node && node.Dependencies.BindsTo.Contains(name));

    /// <summary>Returns the units that stop because <paramref name="name"/> left its active state without a stop job.</summary>
    public static IEnumerable<string> FollowingTheEndOf(string name, Func<string, UnitNode?> find, DependencyIndex index)
    {
        var told = find(name)?.Dependencies.PropagatesStopTo ?? [];
        return index.ReferringTo(name).ToArray().Union(told)
            .Where(unit => find(unit) is { IsIdle: false, IsLeaving: false } node && (node.Dependencies.FollowsEndOf(name) || told.Contains(unit)));
    }

    /// <summary>Returns the active units that reload when <paramref name="name"/> reloads.</summary>
    public static IEnumerable<string> ReloadingWith(string name, Func<string, UnitNode?> find, DependencyIndex index)
    {
        var told = find(name)?.Dependencies.PropagatesReloadTo ?? [];

        // Describing a unit may load another one, which changes the index.
        return index.ReferringTo(name).ToArray().Union(told)
            .Where(other => find(other) is { IsActive: true, LoadRefusal: null } node && (told.Contains(other) || node.Dependencies.ReloadPropagatedFrom.Contains(name)));
    }

    private TransactionResult.Refused? Add(string unit, JobKind kind)
    {
        var node = find(unit);
        if (kind != JobKind.Stop && node is null)
        {
            return new($"Unit {unit} not found.", IsNotFound: true);
        }

        if (kind != JobKind.Stop && node!.LoadRefusal is { } refusal)
        {
            return new(refusal);
        }

        if (_jobs.TryGetValue(unit, out var present))
        {
            if (present == kind || (present == JobKind.Restart && kind != JobKind.Stop) || (present == JobKind.Start && kind is JobKind.VerifyActive or JobKind.Reload))
            {
                return null;
            }

            if (present == JobKind.Stop || kind == JobKind.Stop)
            {
                return new($"Transaction contains conflicting jobs '{NameOf(present)}' and '{NameOf(kind)}' for {unit}. Probably contradicting requirement dependencies configured.");
            }
        }

        _jobs[unit] = kind;
        if (kind is JobKind.Start or JobKind.Restart && AddNeeded(unit, node!.Dependencies) is { } failure)
        {
            return failure;
        }

        if (kind == JobKind.Reload)
        {
            foreach (string other in ReloadingWith(unit, find, index).ToArray())
            {
                Add(other, JobKind.Reload);
            }
        }

        return kind is JobKind.Stop or JobKind.Restart ? AddFollowers(unit, kind) : null;
    }

    private TransactionResult.Refused? AddNeeded(string unit, UnitDependencies dependencies)
    {
        foreach (var (other, kind) in dependencies.Needed.Select(other => (other, JobKind.Start)).Concat(dependencies.Requisite.Select(other => (other, JobKind.VerifyActive))))
        {
            if (Add(other, kind) is { } refusal)
            {
                return refusal;
            }
        }

        AddOptional(dependencies.Wants, JobKind.Start);
        var rivals = dependencies.Conflicts.Where(rival => find(rival) is not null);
        return rivals.Select(rival => Add(rival, JobKind.Stop)).FirstOrDefault(refusal => refusal is not null);
    }

    /// <summary>A job that is refused is left out without a message, and so is everything that it pulled in.</summary>
    private void AddOptional(ImmutableArray<string> units, JobKind kind)
    {
        foreach (string unit in units)
        {
            var before = _jobs.ToImmutable();
            if (Add(unit, kind) is not null)
            {
                _jobs.Clear();
                _jobs.AddRange(before);
            }
        }
    }

    private TransactionResult.Refused? AddFollowers(string unit, JobKind kind)
    {
        string[] told = kind == JobKind.Stop && find(unit) is { } stopped ? [.. stopped.Dependencies.PropagatesStopTo] : [];
        foreach (string follower in index.ReferringTo(unit).ToArray().Union(told))
        {
            // A unit that is down is neither restarted nor stopped.
            bool isFollowing = find(follower) is { IsIdle: false } node && !(node.IsLeaving && kind == JobKind.Restart)
                && (told.Contains(follower) || (kind == JobKind.Stop ? node.Dependencies.FollowsStopOf(unit) : node.Dependencies.FollowsRestartOf(unit)));
            if (isFollowing && Add(follower, kind) is { } refusal)
            {
                return refusal;
            }
        }

        return null;
    }

    public static string NameOf(JobKind kind) => kind switch
    {
        JobKind.Start => "start",
        JobKind.VerifyActive => "verify-active",
        JobKind.Stop => "stop",
        JobKind.Reload => "reload",
        _ => "restart",
    };
}
