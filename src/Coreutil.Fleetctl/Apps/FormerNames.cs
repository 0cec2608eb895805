using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Apps;

/// <summary>
/// Finds in the records of data which names an application's destroyed units had. An adopted unit and its volumes have no prefix, so
/// with one they would come back empty. If both names have data, the one that was used last counts.
/// </summary>
internal sealed class FormerNames(string app, DataCopy[] copies)
{
    private static readonly SpecifierContext _anyMachine = new() { HostName = "%H" };

    private readonly ILookup<(string? App, string Service), Use> _uses = copies
        .SelectMany(copy => copy.Users, (copy, user) => new Use(user, copy))
        .ToLookup(use => (use.User.App, Instance.ServiceOf(use.User.Unit)));

    /// <param name="isAdopting">The data that the service had outside all applications counts too.</param>
    public bool KeepsUnitName(string service, string prefixed, bool isAdopting)
    {
        var plain = _uses[(app, service)].Concat(isAdopting ? _uses[(null, service)] : []);
        return LastOf(plain) > LastOf(_uses[(app, prefixed)]);
    }

    /// <summary>True if the record says that the application has this volume without the prefix.</summary>
    /// <param name="users">The services whose files name the volume. An older fleetctl may have given them the prefix since.</param>
    public bool HasRecordedName(string volume, string prefixed, IEnumerable<string> users)
    {
        var recorded = _uses.Where(group => group.Key.App == app).SelectMany(group => group).Where(use => use.User.KeepsName);
        var own = users.SelectMany(service => _uses[(app, service)].Concat(_uses[(app, $"{app}-{service}")]));
        return LastOf(recorded.Where(use => use.IsOf(volume))) > LastOf(own.Where(use => use.IsOf(prefixed)));
    }

    /// <summary>Decides for a volume without such a record: one that is being adopted, or was last used before 0.6.0.</summary>
    /// <param name="volume">The name in the file, which may have specifiers.</param>
    /// <param name="adopted">The services that the deployment adopts.</param>
    /// <param name="users">The services whose files name the volume.</param>
    public bool KeepsVolumeName(string volume, string prefixed, IEnumerable<string> adopted, IEnumerable<string> users)
    {
        Use[] uses =
        [
            .. _uses.Where(group => group.Key.App == app).SelectMany(group => group),
            .. adopted.SelectMany(service => _uses[(null, service)]),
        ];

        // Outside an application no volume gets a prefix, so another service has meant other data by the longer name.
        var related = uses.Where(use => use.User.App == app || users.Contains(Instance.ServiceOf(use.User.Unit)));
        return LastOf(uses.Where(use => use.IsOf(volume))) > LastOf(related.Where(use => use.IsOf(prefixed)));
    }

    private static DateTimeOffset LastOf(IEnumerable<Use> uses) => uses.Select(use => use.Time).DefaultIfEmpty().Max();

    private sealed record Use(DataUser User, DataCopy Copy)
    {
        /// <summary>Another unit may have used the copy since this one has left it, which says nothing of this unit's names.</summary>
        public DateTimeOffset Time => User.Left ?? Copy.LastUsed;

        public bool IsOf(string volume) =>
            Copy.Data == new DataPlace(DataKind.Volume, Specifiers.Expand(volume, User.Unit, _anyMachine)).Key;
    }
}
