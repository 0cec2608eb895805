namespace Coreutil.Fleet.Overview;

/// <summary>Recognises the alarms in a member's health.</summary>
public static class EtcdAlarms
{
    public const string DiskFull = "disk_full";

    /// <summary>The words by which <c>/health</c> names each alarm. Those in capitals come from etcd 3.5 and later.</summary>
    private static readonly (string Name, string[] Words)[] _alarms =
    [
        (DiskFull, ["no space left"]),
        ("store_full", ["the store is full", "NOSPACE"]),
        ("data_differs", ["hold different data", "differs from that of the other members", "CORRUPT"]),
    ];

    public static IEnumerable<string> Names => _alarms.Select(alarm => alarm.Name);

    public static IEnumerable<string> Of(MemberRow member) =>
        from alarm in _alarms
        where alarm.Words.Any(phrase => member.Detail.Contains(phrase, StringComparison.Ordinal))
        select alarm.Name;
}
