using Coreutil.Fleet.Overview;

namespace Coreutil.Fleet.Alerts;

/// <summary>The rules for the members of etcd.</summary>
internal static class EtcdFaults
{
    private const string Next = "etcdctl cluster-health";
    private static readonly AlertKind[] _ofMembers =
        [AlertKind.EtcdDiskIsFull, AlertKind.EtcdMemberDiverged, AlertKind.EtcdMemberUnhealthy, AlertKind.EtcdHasAlarm];

    public static IEnumerable<Fault> Find(AlertFacts facts)
    {
        if (facts.Overview.Etcd is not { } etcd)
        {
            return _ofMembers.Append(AlertKind.EtcdMembersUnknown).SelectMany(facts.Keep);
        }

        if (etcd.Members.IsEmpty)
        {
            return _ofMembers.SelectMany(facts.Keep).Append(AlertKind.EtcdMembersUnknown.Of("", $"etcd: {etcd.Summary}", Next));
        }

        return etcd.Members.Select(FindOfMember).OfType<Fault>().Concat(FindAlarms(etcd.Members));
    }

    /// <summary>Returns the alarms that all members raise together.</summary>
    public static IEnumerable<Fault> FindAlarms(IEnumerable<MemberRow> members) =>
        from member in members
        from alarm in EtcdAlarms.Of(member)
        where alarm is not (EtcdAlarms.DiskFull or EtcdAlarms.Diverged)
        select AlertKind.EtcdHasAlarm.Of(alarm, $"etcd has an alarm: {member.Detail}", Next);

    private static Fault? FindOfMember(MemberRow member)
    {
        string[] alarms = [.. EtcdAlarms.Of(member)];
        if (alarms.Contains(EtcdAlarms.Diverged))
        {
            return AlertKind.EtcdMemberDiverged.Of(member.Id, $"the etcd member on {member.Address}: {member.Detail}", "fleetctl status");
        }

        if (alarms.Contains(EtcdAlarms.DiskFull))
        {
            return AlertKind.EtcdDiskIsFull.Of(member.Id, $"the disk of the etcd member on {member.Address} is full", Next);
        }

        string cause = $"the etcd member on {member.Address} is not healthy: {member.Detail}";
        return member.State == MemberRow.Unhealthy && alarms is [] ? AlertKind.EtcdMemberUnhealthy.Of(member.Id, cause, Next) : null;
    }
}
