using Coreutil.Etcd.Api;

namespace Coreutil.Fleet.Overview;

/// <summary>Recognises the alarms in a member's health.</summary>
public static class EtcdAlarms
{
    public const string DiskFull = HealthReport.DiskFull;
    public const string Diverged = HealthReport.Diverged;

    /// <summary>The words are those of upstream etcd, whose members report no codes.</summary>
    private static readonly (string Name, string[] Words)[] _alarms =
    [
        (DiskFull, ["no space left"]),
        (HealthReport.StoreFull, ["NOSPACE"]),
        (HealthReport.DataDiffers, ["CORRUPT"]),
        (Diverged, []),
    ];

    public static IEnumerable<string> Names => _alarms.Select(alarm => alarm.Name);

    public static IEnumerable<string> Of(MemberRow member) =>
        from alarm in _alarms
        where member.Has(alarm.Name, alarm.Words)
        select alarm.Name;
}
