using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Alerts;

/// <summary>The rules for machines, and for what they report in their <see cref="MachineVitals"/>.</summary>
internal static class MachineFaults
{
    private static readonly TimeSpan _backupInterval = TimeSpan.FromDays(1);

    public static IEnumerable<Fault> Find(AlertFacts facts) =>
    [
        .. facts.Snapshot.Machines.Values.SelectMany(machine => FindInVitals(machine.Id, machine.Vitals, facts.NameOf(machine.Id))),
        .. FindMissing(facts),
        .. FindOldBackup(facts),
    ];

    private static List<Fault> FindMissing(AlertFacts facts)
    {
        List<Fault> faults = [];
        foreach (var machine in facts.Overview.Machines.Where(machine => machine.State is MachineRow.Lost or MachineRow.Away))
        {
            string cause = $"the machine {facts.NameOf(machine.Id)} at {machine.Ip} is {machine.State}";
            faults.Add(AlertKind.MachineLost.Of(machine.Id, cause, "fleetctl status"));

            // A disk that has brought its machine down has not become emptier.
            faults.AddRange(facts.Keep(AlertKind.DiskAlmostFull).Where(disk => disk.Alert.Subject.Split(':')[0] == machine.Id));
        }

        // Only the members of etcd reveal a machine that has left in order.
        if (facts.Overview.Etcd is not { Members.IsEmpty: false })
        {
            var kept = facts.Keep(AlertKind.MachineLost).Where(fault => facts.Snapshot.MemberMachines.ContainsValue(fault.Alert.Subject));
            faults.AddRange(kept.Where(fault => !facts.Snapshot.Machines.ContainsKey(fault.Alert.Subject)));
        }

        return faults;
    }

    private static IEnumerable<Fault> FindInVitals(string id, MachineVitals vitals, string name)
    {
        foreach (var disk in vitals.FullDisks)
        {
            bool lacksInodes = disk.InodePercent > disk.Percent;
            var (use, flag) = lacksInodes ? ($"{disk.InodePercent}% of its inodes", "-i") : ($"{disk.Percent}% of its space", "-h");
            yield return AlertKind.DiskAlmostFull.Of($"{id}:{disk.Path}", $"{disk.Path} on {name} uses {use}", $"df {flag}");
        }

        foreach (string file in vitals.FailingFiles)
        {
            yield return AlertKind.ConfdFails.Of(file, $"confd cannot update or reload {file} on {name}", "journalctl -u confd");
        }

        foreach (var (unit, text) in vitals.BlockedConnections)
        {
            yield return AlertKind.ConnectBlocked.Of(id, $"{unit} {text}", Hint.Line("why", unit));
        }

        if (vitals.Kills is var (count, largest, bytes))
        {
            string kills = $"the kernel of {name} has killed {count} {(count == 1 ? "process" : "processes")} for lack of memory";
            string suspect = largest.Length == 0 ? "" : $"; the largest unit is {largest} with {Resources.Size(bytes)}";
            yield return AlertKind.OutOfMemory.Of(id, kills + suspect, "fleetctl top");
        }

        if (vitals.IsConfdDown)
        {
            yield return AlertKind.DaemonDown.Of(id, $"confd no longer runs on {name}", "journalctl -u confd");
        }
    }

    private static IEnumerable<Fault> FindOldBackup(AlertFacts facts)
    {
        MachineVitals[] members = [.. facts.Snapshot.Machines.Values.Where(machine => machine.IsMember).Select(machine => machine.Vitals)];
        var last = members.Max(member => member.LastBackup);
        var age = facts.Now - (last ?? members.Min(member => member.FirstStart));
        if (age > (last is null ? _backupInterval : 2 * _backupInterval))
        {
            string cause = last is null ? "no machine has made a backup of the cluster" : $"the cluster's last backup is from {last:u}";
            yield return AlertKind.BackupIsOld.Of("", cause, "coreutil setup backup");
        }
    }
}
