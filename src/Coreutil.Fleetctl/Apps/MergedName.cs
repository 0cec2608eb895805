using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Apps;

/// <summary>
/// A volume or a network that the files call by several names, because <see cref="AppNames"/> adds no prefix to a name that has it. Only
/// fleetctl sees the names in the files. It must not keep them apart, because present units would get new, empty volumes.
/// </summary>
public sealed class MergedName
{
    private readonly Use _use;

    // The units and their final uses, by the name in their files.
    private readonly ILookup<string, (string Unit, Use Use)> _users;

    private MergedName(Use use, ILookup<string, (string Unit, Use Use)> users) => (_use, _users) = (use, users);

    /// <param name="renamed">The same units in the same order, with the application's names.</param>
    public static IEnumerable<MergedName> Find(List<LocalUnit> typed, List<LocalUnit> renamed) =>
        from unit in typed.Zip(renamed)
        from use in UsesOf(unit.First.Name, unit.First.File).Zip(UsesOf(unit.Second.Name, unit.Second.File))
        group (Typed: use.First.Spelling, Unit: unit.Second.Name, Use: use.Second) by use.Second with { Target = "" } into same
        let users = same.ToLookup(one => one.Typed, one => (one.Unit, one.Use))
        where users.Count > 1
        select new MergedName(same.Key, users);

    /// <summary>
    /// Refuses a service that names a volume with its prefix, and would thereby join the data of a unit whose file is not given. The stored
    /// file does not say how its author has spelt the name.
    /// </summary>
    /// <exception cref="FleetApiException">They would newly share the volume.</exception>
    public static async Task CheckOthersAsync(
        IFleetApi api, string app, List<LocalUnit> typed, List<LocalUnit> renamed, CancellationToken cancel)
    {
        (string Unit, string Volume)[] prefixed =
        [
            .. from unit in typed.Zip(renamed)
               where !XFleetRequirements.Read(unit.Second.Name, unit.Second.File).IsOneTime
               from use in UsesOf(unit.First.Name, unit.First.File)
               where use.Setting == "Volume" && use.Name.StartsWith($"{app}-", StringComparison.Ordinal)
               select (unit.Second.Name, use.Name),
        ];
        var stored = prefixed is [] ? [] : await api.ListUnitsAsync(cancel);
        var users = stored.Where(unit => unit.Name.StartsWith($"{app}-", StringComparison.Ordinal))
            .SelectMany(unit => UsesOf(unit.Name, unit.File), (unit, use) => (Unit: unit.Name, use.Name))
            .ToLookup(use => use.Name, use => Instance.ServiceOf(use.Unit));
        foreach (var (unit, volume) in prefixed)
        {
            bool isCompared = renamed.Any(given => users[volume].Contains(Instance.ServiceOf(given.Name)));
            if (!isCompared && users[volume].FirstOrDefault() is { } other)
            {
                throw new FleetApiException($"Volume={volume} of {unit} is a volume of {other}, whose file may call it otherwise: "
                    + "rename it, or deploy both files together");
            }
        }
    }

    /// <summary>Prints a note if the cluster has both names as one already.</summary>
    /// <exception cref="FleetApiException">They would newly become one.</exception>
    public async Task CheckAsync(IFleetApi api, AppletContext context, CancellationToken cancel)
    {
        var units = await api.ListUnitsAsync(cancel);
        var stored = units.SelectMany(unit => UsesOf(unit.Name, unit.File), (unit, use) => (unit.Name, use)).ToHashSet();
        if (!_users.All(users => stored.Overlaps(users)))
        {
            throw new FleetApiException($"{this}");
        }

        context.Error.Note($"{this}");
    }

    public override string ToString()
    {
        string lines = string.Join(" and ", _users.Select(users => $"{_use.Setting}={users.Key} of {users.First().Unit}"));
        return $"{lines} get the same name {_use.Name}: rename one, or spell both the same if they should share it";
    }

    private static IEnumerable<Use> UsesOf(string unit, UnitFile file)
    {
        if (ContainerSection.Of(unit, file) is not { } container)
        {
            return [];
        }

        var volumes = container.Volumes.Where(volume => volume.IsNamed).Select(volume => new Use("Volume", volume.Source, volume.Target));
        return volumes.Concat(container.NamedNetworks.Select(name => new Use("Network", name, Target: "")));
    }

    /// <param name="Target">Tells two volumes of one container apart.</param>
    private sealed record Use(string Setting, string Name, string Target)
    {
        /// <summary>In an application, <c>data.volume</c> and <c>data</c> are two ways to write one name.</summary>
        public string Spelling => Name.StartsWith(LocalName.DerivedPrefix, StringComparison.Ordinal)
            ? Name[LocalName.DerivedPrefix.Length..]
            : Name;
    }
}
