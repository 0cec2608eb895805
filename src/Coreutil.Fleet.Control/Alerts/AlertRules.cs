using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Alerts;

/// <summary>Decides what is wrong. The leader records the result, and every command, page and metric shows that record.</summary>
public static class AlertRules
{
    /// <summary>With this limit for each name, neither the record nor the number of messages grows with the cluster.</summary>
    public const int MostSubjects = 20;

    /// <summary>The subject that stands for all beyond the limit.</summary>
    public const string Others = "(others)";

    public static Fault[] Find(AlertFacts facts)
    {
        IEnumerable<Fault> all =
        [
            .. RouteFaults.Find(facts),
            .. IngressFaults.Find(facts),
            .. UnitFaults.Find(facts),
            .. BackupFaults.Find(facts),
            .. OperationFaults.Find(facts),
            .. MachineFaults.Find(facts),
            .. EtcdFaults.Find(facts),
            .. ExposureFaults.Find(facts.Snapshot),
        ];
        var known = facts.Known.Select(alert => alert.Key).ToHashSet();
        var knownFirst = all.DistinctBy(fault => fault.Alert.Key).OrderByDescending(fault => known.Contains(fault.Alert.Key));
        var limited = knownFirst.GroupBy(fault => fault.Alert.Name).SelectMany(same => Limit([.. same]));
        return [.. limited.DistinctBy(fault => fault.Alert.Key)];
    }

    /// <summary>Returns the recorded alerts, and the faults of the recording and the delivery themselves.</summary>
    public static Alert[] Current(RegistrySnapshot snapshot, EtcdHealth? etcd)
    {
        var all = snapshot.Alerts.Firing.Concat(FindUnrecorded(snapshot, etcd).Select(fault => fault.Alert));
        return [.. all.DistinctBy(alert => alert.Key).OrderByDescending(AlertKind.IsUrgent)];
    }

    public static ClusterOverview OverviewOf(RegistrySnapshot snapshot, EtcdHealth etcd) =>
        Survey.Of(snapshot, etcd) with { Alerts = Current(snapshot, etcd), AlertSecret = snapshot.AlertSetting?.Secret };

    public static Alert OthersLike(Alert alert, string number) =>
        alert with { Subject = Others, Cause = $"{number} more of this kind", Next = "fleetctl status -o json" };

    private static Fault[] Limit(Fault[] faults)
    {
        if (faults.Length <= MostSubjects)
        {
            return faults;
        }

        var others = faults[^1] with { Alert = OthersLike(faults[^1].Alert, $"{faults.Length - MostSubjects}") };
        return [.. faults[..MostSubjects], others];
    }

    private static IEnumerable<Fault> FindUnrecorded(RegistrySnapshot snapshot, EtcdHealth? etcd)
    {
        if (snapshot.Machines.IsEmpty || (snapshot.AlertSetting is not null && !snapshot.Machines.Values.Any(AlertSetup.CanSend)))
        {
            yield return AlertKind.ClusterDown.Of("", "no fleetd that can look for alerts is registered", "journalctl -u fleet");
        }

        // A full store refuses the record.
        foreach (var alarm in EtcdFaults.FindAlarms(etcd?.Members ?? []))
        {
            yield return alarm;
        }

        if (snapshot.AlertSetting is not { } setting || setting != snapshot.Alerts.Setting)
        {
            yield break;
        }

        const string Test = "fleetctl alerts enable";
        if (snapshot.Alerts.DeliveryError is { } undelivered)
        {
            yield return AlertKind.NotDelivered.Of(Receiver.AlertVariable, $"messages wait, because {undelivered}", Test, setting.Secret);
        }

        if (snapshot.Alerts.HeartbeatError is { } unheard)
        {
            string cause = $"the heartbeat fails, because {unheard}";
            yield return AlertKind.NotDelivered.Of(Receiver.HeartbeatVariable, cause, Test, setting.Secret);
        }
    }
}
