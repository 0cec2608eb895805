using System.Collections.Immutable;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Selection;

/// <summary>The units that an application has in the cluster, including its templates.</summary>
public sealed class AppUnits(string app, ImmutableArray<string> units)
{
    private readonly HashSet<string> _units = [.. units];

    public string Name => app;

    public Preview? Preview { get; init; }

    /// <inheritdoc cref="AppEntry.Id"/>
    public string? Id { get; init; }

    public bool Contains(string unit) => _units.Contains(unit);

    /// <summary>Returns the units that the words mean, or all units if there is no word.</summary>
    /// <exception cref="FleetApiException">A word means no unit of the application.</exception>
    public ImmutableArray<string> Select(IReadOnlyList<string> words) => words.Count == 0 ? units : [.. words.SelectMany(Find).Distinct()];

    /// <summary>Like <see cref="Select"/>, without templates.</summary>
    public ImmutableArray<string> SelectInstances(IReadOnlyList<string> words) => Select(words).RemoveAll(UnitName.IsTemplate);

    /// <summary>Returns the unit that a word names. A template or a pattern stands for its instances, if it has any.</summary>
    /// <exception cref="FleetApiException">The word means no unit of the application.</exception>
    public string[] Resolve(string word)
    {
        if (FindExact(word) is { } exact && !UnitName.IsTemplate(exact))
        {
            return [exact];
        }

        string[] meant = FindOfOneType(word);
        string[] instances = Array.FindAll(meant, unit => !UnitName.IsTemplate(unit));
        return instances.Length > 0 ? instances : meant;
    }

    /// <summary>Like <see cref="Resolve"/>, for a command that takes one unit.</summary>
    public string ResolveOne(string word)
    {
        string[] found = Resolve(word);
        return found is [var only] ? only : throw new FleetApiException($"'{word}' means {found.Length} units of {app}")
        {
            Advice = $"This command takes one unit, such as {found[0]}.",
        };
    }

    /// <summary>Like <see cref="ResolveOne"/>, but a template stands for itself.</summary>
    public string ResolveFile(string word) => FindExact(word) ?? FindTemplate(word) ?? ResolveOne(word);

    /// <summary>Returns the unit with this short or full name. An instance needs only its template.</summary>
    private string? FindExact(string word)
    {
        if (UnitPatterns.IsPattern(word) || word.Contains('/', StringComparison.Ordinal))
        {
            return null;
        }

        string name = UnitName.Mangle(ContainerPaths.AsService(word));
        return Array.Find([name, $"{app}-{name}"], unit => Contains(unit) || Contains(Instance.ServiceOf(unit)));
    }

    /// <summary>Returns the template whose @ the word leaves out. A second @ would make the word an instance.</summary>
    private string? FindTemplate(string word) => word.Contains('@', StringComparison.Ordinal) ? null : FindExact($"{word}@");

    /// <summary>As without an application, a name without a type means the services, and not their timers too.</summary>
    private string[] FindOfOneType(string word) => Find(FindTemplate(word) ?? word);

    private string[] Find(string word)
    {
        string[] found = [.. units.Where(unit => UnitPatterns.Means(word, unit, app))];
        return found.Length > 0 ? found : throw new FleetApiException($"the application {app} has no unit '{word}'")
        {
            Advice = Path.Exists(word)
                ? $"Only {Hint.Of("deploy --app", app)} takes the files of an application."
                : $"See {Hint.Of("list-units --app", app)}.",
        };
    }
}
