using Coreutil.Fleet.Api;
using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleetctl.Loading;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Apps;

/// <summary>Gives the files of an application their names in the cluster, and lets the references among them follow.</summary>
public sealed class AppNames
{
    private readonly string _prefix;

    // Adopted units keep their names. This has the parts before the @ or the type, so a new timer still finds its service.
    private readonly HashSet<string> _adopted;

    // The plain units and the templates, as the files call them.
    private readonly HashSet<string> _services;

    /// <param name="owned">The units that the application has or adopts.</param>
    public AppNames(string app, IEnumerable<string> files, IReadOnlyCollection<string> owned)
    {
        _prefix = $"{app}-";
        _adopted = [.. owned.Select(UnitName.Prefix)];
        _services = [.. files.Concat(owned.Select(name => HasPrefix(name) ? name[_prefix.Length..] : name)).Select(Instance.ServiceOf)];
    }

    /// <summary>The containers, volumes and networks of the stored units. An adopted unit keeps these names, and so its data.</summary>
    private HashSet<string> NamesInUse { get; init; } = [];

    /// <summary>Like <see cref="Apply"/>, with the names that the application has in the cluster.</summary>
    /// <exception cref="FleetApiException">A file runs already without an application, and would get a twin.</exception>
    public static async Task<List<LocalUnit>> ApplyAsync(
        IFleetApi api, string app, List<LocalUnit> units, bool isAdopting, CancellationToken cancel)
    {
        string[] files = [.. units.Select(unit => unit.Name)];
        var present = await api.ListUnitsAsync(cancel);
        var apps = await api.Operations.ListAppsAsync(cancel);
        var owned = Array.Find(apps, one => one.Name == app)?.Units ?? [];
        var names = new AppNames(app, files, owned);
        var existing = owned.Select(Instance.ServiceOf).ToHashSet(StringComparer.Ordinal);
        var renamed = files.Select(Instance.ServiceOf).Where(file => names.Of(file) != file && !existing.Contains(names.Of(file)));
        var ownerless = present.Select(unit => unit.Name).Except(apps.SelectMany(one => one.Units));
        string[] twins = [.. ownerless.Select(Instance.ServiceOf).Intersect(renamed)];
        if (twins is [var twin, ..] && !isAdopting)
        {
            throw new FleetApiException($"{twin} is in the cluster without --app, so {names.Of(twin)} would be a twin without its data")
            {
                Advice = $"Add --adopt to make it a part of {app}, with its name, machine and data. "
                    + $"If it is another program, rename the file to {names.Of(twin)}.",
            };
        }

        var services = existing.Concat(twins).Concat(files.Select(Instance.ServiceOf).Where(names.HasPrefix)).ToHashSet();
        var inUse =
            from unit in present
            where services.Contains(Instance.ServiceOf(unit.Name))
            from option in unit.Options
            where option is { Section: ContainerSection.Stored, Name: "ContainerName" or "Volume" or "Network" }
            select option.Value.Split(':')[0];
        var keptNames = inUse.ToHashSet(StringComparer.Ordinal);

        // Only the records of the data still know the names of destroyed units.
        var former = new FormerNames(app, await api.Data.ListDataAsync(withSizes: false, cancel));
        var absent = renamed.Except(present.Select(unit => Instance.ServiceOf(unit.Name)));
        string[] returning = [.. absent.Where(service => former.KeepsUnitName(service, names.Of(service), isAdopting))];
        string[] adopted = isAdopting ? [.. services, .. returning] : [];
        var users = units.SelectMany(VolumesOf, (unit, volume) => (unit.Name, volume))
            .ToLookup(use => use.volume, use => Instance.ServiceOf(use.Name));
        var volumes = users.Select(group => group.Key);
        keptNames.UnionWith(volumes.Where(volume => former.HasRecordedName(volume, names.InEngine(volume), users[volume])));
        string[] unsettled = [.. volumes.Where(volume => !keptNames.Contains(names.InEngine(volume)))];
        keptNames.UnionWith(unsettled.Where(volume => former.KeepsVolumeName(volume, names.InEngine(volume), adopted, users[volume])));
        return new AppNames(app, files, [.. owned, .. twins, .. returning]) { NamesInUse = keptNames }.Apply(units);
    }

    /// <summary>Renames the units, and what their files refer to.</summary>
    public List<LocalUnit> Apply(List<LocalUnit> units) =>
        units.ConvertAll(unit => unit with { Name = Of(unit.Name), File = Follow(unit.File) });

    public string Of(string file)
    {
        bool isNamedByPath = UnitName.Suffix(file) is "mount" or "automount" or "swap" or "device";
        return isNamedByPath || HasPrefix(file) || _adopted.Contains(UnitName.Prefix(file)) ? file : _prefix + file;
    }

    public UnitFile Follow(UnitFile file) => new([.. file.Options.Select(option => Follow(option, file))]);

    private static IEnumerable<string> VolumesOf(LocalUnit unit) =>
        unit.File.Values(ContainerSection.Stored, "Volume").Select(line => line.Split(':')[0]);

    private UnitOption Follow(UnitOption option, UnitFile file)
    {
        if (option is { Section: XFleetRequirements.Section, Name: "Connect" })
        {
            return option with { Value = UnitReferences.Replace(option.Value, word => FollowConnection(word, file)) };
        }

        if (option is { Section: ContainerSection.Stored, Value.Length: > 0 })
        {
            return option with { Value = FollowInContainer(option) };
        }

        return UnitReferences.AreIn(option) ? option with { Value = UnitReferences.Replace(option.Value, Follow) } : option;
    }

    private string FollowInContainer(UnitOption option) => option.Name switch
    {
        "ContainerName" => InEngine(option.Value.Trim('"')),
        "Volume" when ContainerVolume.Parse(option.Value) is { IsNamed: true } one => $"{one with { Source = InEngine(one.Source) }}",
        "Network" when ContainerNetwork.Parse(option.Value) is { IsNamed: true } one => $"{one with { Name = InEngine(one.Name) }}",
        _ => option.Value,
    };

    private string InEngine(string name)
    {
        if (NamesInUse.Contains(name) || name is ['%', 'n' or 'N' or 'p', ..])
        {
            return name;
        }

        string bare = name.StartsWith(LocalName.DerivedPrefix, StringComparison.Ordinal) ? name[LocalName.DerivedPrefix.Length..] : name;
        return HasPrefix(bare) ? bare : _prefix + bare;
    }

    /// <summary>Renames the service in a word of <c>Connect=</c>. A container goes on using the short name as its host.</summary>
    private string FollowConnection(string word, UnitFile file)
    {
        if (Connection.Parse(word) is not { Service: var service } connection || !_services.Any(name => UnitName.Prefix(name) == service))
        {
            return word;
        }

        string? alias = connection.Alias ?? (ContainerHosts.HasOwnNetwork(file) ? service : null);
        return $"{connection with { Service = UnitName.Prefix(Of($"{service}.service")), Alias = alias }}";
    }

    /// <summary>A word that begins with a wildcard or a specifier fits the new names as it is.</summary>
    private string Follow(string word)
    {
        if (word[0] is '*' or '%')
        {
            return word;
        }

        if (_services.Contains(Instance.ServiceOf(word)))
        {
            return Of(word);
        }

        string pattern = word.Replace("%i", "*", StringComparison.Ordinal);
        var matches = ShellPattern.IsPattern(pattern) ? _services.Where(name => ShellPattern.IsMatch(pattern, name)) : [];
        return matches.Any(name => Of(name) != name) ? _prefix + word : word;
    }

    private bool HasPrefix(string name) => name.StartsWith(_prefix, StringComparison.Ordinal);
}
