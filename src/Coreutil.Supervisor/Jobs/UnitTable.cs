using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Units;
using Coreutil.Units;

namespace Coreutil.Supervisor.Jobs;

/// <summary>Holds the loaded units by name, and gives them jobs. It runs on the supervisor's loop only.</summary>
/// <param name="index">The table enters the dependencies of the units here.</param>
/// <param name="jobs">The jobs of the units.</param>
/// <param name="read">Reads the files of a unit. Returns null if it has none.</param>
/// <param name="create">Makes a unit from its definition, or from its name if it has no file. Returns null if there is no such unit.</param>
/// <param name="onTaken">Called with each new unit.</param>
public sealed class UnitTable(
    DependencyIndex index, JobQueue jobs, Func<string, UnitDefinition?> read, Func<string, UnitDefinition?, SupervisedUnit?> create, Action<SupervisedUnit> onTaken)
{
    /// <summary>The load state of a unit whose file was deleted.</summary>
    public const string NotFound = "not-found";

    private readonly Dictionary<string, SupervisedUnit> _units = new(StringComparer.Ordinal);
    private readonly List<SocketUnit> _sockets = [];

    /// <summary>Gets the name of a unit, and the reason why a job that nobody waits for is refused.</summary>
    public required Action<string, string> OnRefused { get; init; }

    public ImmutableArray<SupervisedUnit> All => [.. _units.Values.OrderBy(unit => unit.Name, StringComparer.Ordinal)];

    public IReadOnlyList<SocketUnit> Sockets => _sockets;

    /// <summary>Returns a copy of the list of all units of a type. So units may be added while a caller walks through it.</summary>
    public T[] Of<T>()
        where T : SupervisedUnit => [.. _units.Values.OfType<T>()];

    public bool TryGet(string name, [NotNullWhen(true)] out SupervisedUnit? unit) => _units.TryGetValue(name, out unit);

    /// <summary>Returns false for a dropped unit, even if a new unit has its name.</summary>
    public bool Has(SupervisedUnit unit) => _units.GetValueOrDefault(unit.Name) == unit;

    /// <summary>Returns a unit, and loads it if necessary. Returns null if it does not exist.</summary>
    public SupervisedUnit? Find(string name) => TryGet(name, out var present) ? present : create(name, read(name)) is { } unit ? Take(unit) : null;

    public SupervisedUnit Take(SupervisedUnit unit)
    {
        _units[unit.Name] = unit;
        index.Set(unit.Name, unit.Definition.Dependencies);
        if (unit is SocketUnit socket)
        {
            _sockets.Add(socket);
        }

        unit.FindInactiveBinding = () => FindInactiveBinding(unit);
        onTaken(unit);
        return unit;
    }

    public void Drop(SupervisedUnit unit)
    {
        _units.Remove(unit.Name);
        index.Remove(unit.Name);
        _sockets.RemoveAll(socket => socket == unit);
        unit.Forget();
        unit.Touched = _ => { };
    }

    /// <summary>Reads the files of a unit again. A unit without files keeps its old definition.</summary>
    public void Reread(string name)
    {
        if (TryGet(name, out var unit) && read(name) is { } definition)
        {
            index.Set(name, definition.Dependencies);
            unit.Redefine(definition);
        }
    }

    public void RereadAll()
    {
        foreach (string name in _units.Keys.ToArray())
        {
            Reread(name);
        }
    }

    /// <summary>Describes a unit for a transaction, and loads it if necessary.</summary>
    public UnitNode? Describe(string name) => Find(name) is { } unit ? Describe(unit) : null;

    /// <summary>Describes a loaded unit. Returns null for any other.</summary>
    public UnitNode? Look(string name) => TryGet(name, out var unit) ? Describe(unit) : null;

    public Job? JobOf(string name) => jobs.JobOf(name);

    /// <summary>Returns the units whose jobs must end before that of this unit begins.</summary>
    public string[] AwaitedBy(string name) => JobOf(name) is { } job ? [.. jobs.AwaitedBy(job).Select(other => other.Unit.Name)] : [];

    /// <summary>Queues a job and all jobs that it pulls in. Returns the job, or the reason why it is refused.</summary>
    public (Job? Job, TransactionResult.Refused? Refusal) Enqueue(string name, JobKind kind)
    {
        switch (new Transaction(Describe, index).Plan(name, kind))
        {
            case TransactionResult.Refused refused:
                return (null, refused);
            case TransactionResult.Planned planned:
                UnitEnds.NoteStops(this, [.. planned.Jobs.Where(job => job.Value == JobKind.Stop).Select(job => job.Key)]);
                foreach (var (unit, job) in planned.Jobs.OrderBy(job => job.Key, StringComparer.Ordinal))
                {
                    jobs.Add(_units[unit], job);
                }

                return (JobOf(name) ?? jobs.Add(_units[name], kind), null);
            default:
                throw new InvalidOperationException("unknown result");
        }
    }

    /// <summary>Queues a job for each unit that can have one.</summary>
    public void EnqueueAll(IEnumerable<string> names, JobKind kind)
    {
        foreach (string name in names.ToArray())
        {
            if (Enqueue(name, kind).Refusal is { } refusal)
            {
                OnRefused(name, $"Failed to enqueue {kind.ToString().ToLowerInvariant()} job, ignoring: {refusal.Reason}");
            }
        }
    }

    /// <summary>Queues reload jobs for the units that reload with this one.</summary>
    public void PropagateReload(SupervisedUnit unit) => EnqueueAll(Transaction.ReloadingWith(unit.Name, Describe, index), JobKind.Reload);

    /// <summary>Returns the references to a unit from the units in memory.</summary>
    public IncomingDependencies ReferencesTo(string name) => index.IncomingOf(name, other => IsInMemory(_units[other]));

    /// <summary>Returns the loaded units whose files refer to this one.</summary>
    public IEnumerable<SupervisedUnit> ReferringTo(SupervisedUnit unit) => index.ReferringTo(unit.Name).Select(name => _units[name]);

    /// <summary>Returns the timers, paths, sockets and automounts that start the unit.</summary>
    public TriggerUnit[] TriggersOf(SupervisedUnit unit) =>
        [.. ReferringTo(unit).OfType<TriggerUnit>().Where(trigger => trigger.Definition.Dependencies.Triggers.Contains(unit.Name))];

    /// <summary>Returns the units that start this one when they end, by OnFailure= or OnSuccess=.</summary>
    public SupervisedUnit[] StartersOf(SupervisedUnit unit)
    {
        // A unit that ended well counts only if its end has started this one.
        SupervisedUnit[] naming = [.. ReferringTo(unit).Where(other => other.HasStartedOthers || IsInMemory(other))];
        return
        [
            .. naming.Where(other => other.Definition.Dependencies.OnFailure.Contains(unit.Name)),
            .. naming.Where(other => other.Definition.Dependencies.OnSuccess.Contains(unit.Name)),
        ];
    }

    /// <summary>The units that systemd would have in memory. It drops units that are down and that no other unit refers to.</summary>
    public IEnumerable<SupervisedUnit> InMemory => All.Where(IsInMemory);

    /// <summary>Reads the files of the units that others refer to, as systemd does at once.</summary>
    public void LoadReferred()
    {
        foreach (string name in InMemory.SelectMany(unit => unit.Definition.Dependencies.Referred).ToArray())
        {
            Find(name);
        }
    }

    /// <summary>True if the unit is up, has a job or left-over processes, or is referred to by such a unit, directly or over others.</summary>
    public bool IsInMemory(SupervisedUnit unit)
    {
        var seen = new HashSet<string>(StringComparer.Ordinal) { unit.Name };
        var pending = new Queue<SupervisedUnit>([unit]);
        while (pending.TryDequeue(out var holder))
        {
            if (holder.State.Activity != Activity.Inactive || JobOf(holder.Name) is not null || holder.HasLeftOvers)
            {
                return true;
            }

            // A unit that started another one when it ended is remembered as long as that one is.
            foreach (string other in index.Naming(holder.Name).Concat(OutcomesOf(holder)).Where(_units.ContainsKey).Where(seen.Add))
            {
                pending.Enqueue(_units[other]);
            }
        }

        return false;
    }

    /// <summary>Returns the inactive units that no unit in memory names. systemd drops such units.</summary>
    /// <param name="ended">The search begins at these, and follows their dependencies.</param>
    public SupervisedUnit[] Unreferenced(IEnumerable<SupervisedUnit> ended)
    {
        var seen = new HashSet<SupervisedUnit>();
        var pending = new Queue<SupervisedUnit>(ended);
        while (pending.TryDequeue(out var unit))
        {
            if (unit.State.Activity != Activity.Inactive || !Has(unit) || !seen.Add(unit))
            {
                continue;
            }

            var dependencies = unit.Definition.Dependencies;
            var named = dependencies.Referred.Concat(dependencies.Conflicts).Concat(dependencies.After).Concat(dependencies.Before);
            var starters = ReferringTo(unit).Where(starter => OutcomesOf(starter).Contains(unit.Name));
            foreach (var other in named.Where(_units.ContainsKey).Select(name => _units[name]).Concat(starters))
            {
                pending.Enqueue(other);
            }
        }

        return [.. seen.Where(unit => !IsInMemory(unit))];
    }

    private static IEnumerable<string> OutcomesOf(SupervisedUnit unit) =>
        unit.HasStartedOthers ? unit.Definition.Dependencies.OnFailure.Concat(unit.Definition.Dependencies.OnSuccess) : [];

    private static UnitNode Describe(SupervisedUnit unit) => new(
        unit.Definition.Dependencies,
        unit.IsActive,
        unit.IsIdle,
        unit.Definition.Loading switch
        {
            LoadStatus.Loaded => null,
            LoadStatus.Masked => $"Unit {unit.Name} is masked.",
            LoadStatus.BadSetting => $"Unit {unit.Name} has a bad unit file setting.",
            _ => unit.Definition.LoadError,
        },
        unit.State.Activity == Activity.Deactivating,
        unit.Definition.IsStoppedWhenUnneeded);

    private string? FindInactiveBinding(SupervisedUnit unit) => unit.Definition.Dependencies.BindsTo
        .Where(unit.Definition.Dependencies.After.Contains).FirstOrDefault(bound => Find(bound) is not { IsActive: true });
}
