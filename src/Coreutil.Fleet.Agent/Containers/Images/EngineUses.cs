using Coreutil.Core.Tasks;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Containers.Images;

/// <summary>Remembers when the units of this machine last used fleet's things in the engine, and decides what may go.</summary>
public sealed class EngineUses(TimeProvider time)
{
    /// <summary>So many unused versions of each image stay, so that a rollback needs no transfer.</summary>
    private const int KeptVersions = 2;

    /// <summary>So many unused networks wait for their full age, because Docker has addresses for only about 30.</summary>
    private const int KeptNetworks = 4;

    private static readonly TimeSpan _imageAge = TimeSpan.FromDays(7);
    private static readonly TimeSpan _networkAge = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan _containerAge = TimeSpan.FromSeconds(20);

    private readonly Lock _lock = new();
    private readonly Dictionary<string, long> _lastUse = new(StringComparer.Ordinal);
    private readonly HashSet<string> _provided = new(StringComparer.Ordinal);
    private readonly HashSet<string> _released = new(StringComparer.Ordinal);
    private ApplicationSettings[] _units = [];
    private bool _knowsUnits;
    private bool _knowsEngine;

    /// <summary>
    /// A unit notes its names in a turn before it looks for them, and a removal is decided and done in one. So nothing goes that a unit
    /// has just found. Networks are created in a turn too, because Docker could otherwise make two of one name.
    /// </summary>
    public Turns Changes { get; } = new();

    /// <summary>False until the agent has told its units, and while fleet has nothing in the engine.</summary>
    public bool NeedsCare => Locked(() => _knowsUnits && (!_knowsEngine || _lastUse.Count > 0));

    /// <summary>The units whose images have been in the engine.</summary>
    public ApplicationSettings[] Provided => Locked(() => Array.FindAll(_units, unit => _provided.Contains(unit.Image!.OwnTag)));

    public void Note(IEnumerable<string> names)
    {
        lock (_lock)
        {
            foreach (string name in names)
            {
                _lastUse[name] = time.GetTimestamp();
                _released.Remove(name);
            }
        }
    }

    /// <summary>Lets these images go at once, unless a unit has them or asks for them first.</summary>
    public void Release(IEnumerable<string> tags)
    {
        lock (_lock)
        {
            _released.UnionWith(tags.Where(_lastUse.ContainsKey));
        }
    }

    public void NoteProvided(string tag) => Locked(() => _provided.Add(tag));

    /// <summary>Replaces the units that are loaded or being prepared.</summary>
    public void Keep(IEnumerable<ApplicationSettings> units)
    {
        lock (_lock)
        {
            Note(EngineContent.Of(_units).All);
            _knowsUnits = true;
            _units = [.. units.Where(unit => unit.Image is not null)];
        }
    }

    /// <summary>Takes all that fleet has in the engine. The age of what an earlier fleetd has left begins now.</summary>
    public EngineContent FindSurplus(EngineContent present)
    {
        lock (_lock)
        {
            _knowsEngine = true;
            var needed = EngineContent.Of(_units);
            string[] known = [.. needed.All, .. present.All];
            Array.ForEach([.. _lastUse.Keys.Except(known)], gone => _lastUse.Remove(gone));
            _provided.IntersectWith(known);
            _released.IntersectWith(known);

            // The engines list the newest image first.
            Note([.. known.Except(_lastUse.Keys).Reverse()]);
            var released = present.Images.Except(needed.Images).Intersect(_released);
            var unused = present.Images.Except(needed.Images).Except(_released).OrderByDescending(tag => _lastUse[tag]);
            var images =
                from versions in unused.GroupBy(tag => tag.Split(':')[0])
                from version in versions.Index()
                where version.Index >= KeptVersions || AgeOf(version.Item) >= _imageAge
                select version.Item;
            var networks = present.Networks.Except(needed.Networks).OrderBy(AgeOf)
                .Where((name, index) => AgeOf(name) >= (index < KeptNetworks ? _networkAge : _containerAge));
            var containers = present.Containers.Except(needed.Containers).Where(name => AgeOf(name) >= _containerAge);
            return new([.. containers], [.. images, .. released], [.. networks]);
        }
    }

    private TimeSpan AgeOf(string name) => time.GetElapsedTime(_lastUse[name]);

    private T Locked<T>(Func<T> work)
    {
        lock (_lock)
        {
            return work();
        }
    }
}
