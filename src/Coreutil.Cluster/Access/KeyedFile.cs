using System.Collections.Immutable;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Migrations.History;
using Coreutil.Units.Files;

namespace Coreutil.Cluster.Access;

/// <summary>What the file of one unit says about keys, and about the processes that may belong to the unit.</summary>
internal sealed class KeyedFile
{
    private readonly string _unit;
    private readonly string? _announce;
    private readonly bool _isGlobal;
    private readonly string? _user;
    private readonly CallerKind? _container;

    /// <param name="readFile">Returns the file with a hash, or null.</param>
    public KeyedFile(string unit, UnitFile file, Func<string, UnitFile?> readFile)
    {
        var requirements = UnitText.ReadRequirements(unit, file.Options);
        Keys = new XFleetSection(unit, file).All(XFleetTable.Keys);
        (_unit, _announce, _isGlobal) = (unit, requirements.Service.Key, requirements.IsGlobal);
        Service = Instance.ServiceOf(requirements.StandsFor ?? unit);
        Entry = FormerKeyAccess.EntryOf(Service, SurgeMark.ReadSource(unit, file) is { } source ? readFile(source) ?? file : file);
        _user = file.Value("Service", "User");
        _container = requirements.Application.Container?.HasOwnNetwork switch
        {
            null => null,
            true => CallerKind.BridgedContainer,
            false => CallerKind.HostContainer,
        };
    }

    public ImmutableArray<string> Keys { get; }

    /// <summary>The unit or template by which this unit counts as deployed.</summary>
    public string Service { get; }

    /// <summary>What <see cref="FormerKeyAccess"/> would have recorded. An extra instance has that of its source.</summary>
    public string Entry { get; }

    public IEnumerable<Announcer> ListAnnouncers(IEnumerable<string> machines) => _announce switch
    {
        null => [],
        { } key when _isGlobal => machines.Select(id => new Announcer(ServiceSettings.KeyOfGlobal(key, id), _unit, id)),
        { } key => [new(key, _unit, Machine: null)],
    };

    /// <summary>True if a caller whose unit is unknown could be a process of this unit.</summary>
    public bool MayBe(LocalCaller caller) => caller.Kind switch
    {
        CallerKind.HostContainer or CallerKind.BridgedContainer => _container == caller.Kind,

        // A specifier could stand for any user.
        CallerKind.User => _user == caller.Name || _user == $"{caller.UserId}" || _user?.Contains('%', StringComparison.Ordinal) == true
            || _container == CallerKind.HostContainer,
        _ => true,
    };
}
