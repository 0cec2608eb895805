using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Alerts;

/// <summary>All that the rules see.</summary>
/// <param name="Overview">Its <c>Etcd</c> is null until this leader has asked the members.</param>
/// <param name="Known">The alerts that fire or are pending.</param>
public sealed record AlertFacts(
    RegistrySnapshot Snapshot, ClusterOverview Overview, DateTimeOffset Now, RestartHistory Restarts, IReadOnlyList<Alert> Known)
{
    /// <summary>The registry at this leader's last look. Null at its first one.</summary>
    public RegistrySnapshot? Earlier { get; init; }

    /// <inheritdoc cref="ClockSurvey.Errors"/>
    public IReadOnlyDictionary<string, TimeSpan>? ClockErrors { get; init; }

    /// <summary>Continues the known faults of a kind. A rule that cannot see at present must not report their end.</summary>
    public IEnumerable<Fault> Keep(AlertKind kind) =>
        Known.Where(alert => alert.Name == kind.Name).Select(alert => new Fault(alert, TimeSpan.FromSeconds(kind.DelaySeconds)));

    /// <summary>The units that an operation is stopping or starting, or will.</summary>
    public IReadOnlySet<string> Changing => field ??= FindChanging(Snapshot);

    public string NameOf(string machineId) => Snapshot.NameOf(machineId);

    /// <inheritdoc cref="Changing"/>
    internal static HashSet<string> FindChanging(RegistrySnapshot snapshot) =>
    [
        .. snapshot.OpenDeployments.SelectMany(deployment => deployment.Plan.Steps).Select(step => step.Unit),
        .. snapshot.Restarts.Values.Where(restart => restart.IsUnderWay).SelectMany(one => one.Units.Add(one.Unit)),
        .. snapshot.Move?.Units ?? [],
        .. snapshot.Backups.Values.SelectMany(record => record.Run is { StopsUnits: true } run ? run.Units : []),
    ];
}
