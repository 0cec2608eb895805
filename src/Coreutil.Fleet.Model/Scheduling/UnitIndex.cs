using Coreutil.Fleet.Jobs;
using Coreutil.Units;

namespace Coreutil.Fleet.Scheduling;

/// <summary>
/// Jobs of one machine in the order of their arrival. It finds the few jobs that concern another one without a look at all others, so a
/// pass over a machine with thousands of units stays linear. The rules themselves are in <see cref="Placement"/>.
/// </summary>
public sealed class UnitIndex
{
    private readonly LinkedList<Job> _jobs = [];
    private readonly Dictionary<string, (long Arrival, LinkedListNode<Job> Node)> _byName = new(StringComparer.Ordinal);
    private readonly Mentions _peers = new();
    private readonly Mentions _needs = new();

    // A pattern can match only names that begin with its text before the first wildcard. That text is the key here.
    private readonly Mentions _patterns = new();

    // Sorted on first use, because only patterns need it.
    private SortedSet<string>? _names;

    // Null after a removal. Subtraction would round in another way than the sum in order, and so change the choice between machines.
    private Resources? _resources = default(Resources);
    private UInt128 _reserved;
    private long _arrivals;

    public IReadOnlyCollection<Job> Jobs => _jobs;

    public Resources Resources => _resources ??= Resources.Sum(_jobs);

    public bool Has(string name) => _byName.ContainsKey(name);

    /// <summary>Returns the bytes that all jobs except this one have reserved.</summary>
    public double ReservedBeside(string name) =>
        (double)(_byName.TryGetValue(name, out var own) ? _reserved - ReservedBy(own.Node.Value) : _reserved);

    /// <summary>Returns the jobs that name this unit in <c>MachineOf=</c>.</summary>
    public IEnumerable<Job> FollowersOf(string name) => InOrder(_peers.Of(name));

    /// <summary>Returns the jobs that stop when this unit stops.</summary>
    public IEnumerable<Job> DependentsOf(string name) => InOrder(_needs.Of(name));

    /// <summary>Returns the jobs with these names in the order of their arrival. Unknown names are left out.</summary>
    public IEnumerable<Job> InOrder(IEnumerable<string> names) => names.Distinct().Where(Has)
        .Select(name => _byName[name]).OrderBy(entry => entry.Arrival).Select(entry => entry.Node.Value);

    /// <summary>Returns at least the job's peers, the jobs that its patterns match, and the jobs whose patterns match it.</summary>
    public IEnumerable<Job> Around(Job job)
    {
        if (!job.Requirements.NamesOtherUnits && _patterns.IsEmpty)
        {
            return [];
        }

        var matched = BeginningsOfPatterns(job).SelectMany(NamesThatBeginWith);
        return InOrder(job.Requirements.Peers.Concat(matched).Concat(_patterns.OfBeginnings(job.Name)));
    }

    public void Add(Job job)
    {
        _byName.Add(job.Name, (_arrivals++, _jobs.AddLast(job)));
        _names?.Add(job.Name);
        _resources = _resources?.Plus(job.Requirements.Resources);
        _reserved += ReservedBy(job);
        _peers.Add(job.Name, job.Requirements.Peers);
        _needs.Add(job.Name, job.Requirements.Needs);
        _patterns.Add(job.Name, BeginningsOfPatterns(job));
    }

    /// <summary>Returns false if no job has this name.</summary>
    public bool Remove(string name)
    {
        if (!_byName.Remove(name, out var entry))
        {
            return false;
        }

        var job = entry.Node.Value;
        _jobs.Remove(entry.Node);
        _names?.Remove(name);
        _resources = null;
        _reserved -= ReservedBy(job);
        _peers.Remove(name, job.Requirements.Peers);
        _needs.Remove(name, job.Requirements.Needs);
        _patterns.Remove(name, BeginningsOfPatterns(job));
        return true;
    }

    private static UInt128 ReservedBy(Job job) => (UInt128)job.Requirements.Resources.Reserved;

    private static IEnumerable<string> BeginningsOfPatterns(Job job) => job.Requirements.NamesOtherUnits
        ? job.Requirements.Conflicts.Concat(job.Requirements.Replaces).Select(BeforeWildcard)
        : [];

    private static string BeforeWildcard(string pattern) =>
        pattern.AsSpan().IndexOfAny("*?[\\") is >= 0 and var wildcard ? pattern[..wildcard] : pattern;

    private SortedSet<string> NamesThatBeginWith(string beginning)
    {
        _names ??= new(_byName.Keys, StringComparer.Ordinal);
        return _names.GetViewBetween(beginning, beginning + char.MaxValue);
    }
}
