using Coreutil.Core.Go;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Alerts;

/// <summary>The rules for machines, and for what they report in their <see cref="MachineVitals"/>.</summary>
internal static class MachineFaults
{
    private static readonly TimeSpan _backupInterval = TimeSpan.FromDays(1);

    /// <summary>Nobody has planned such a loss, so it does not get the time of a reboot.</summary>
    private static readonly TimeSpan _vanishedDelay = TimeSpan.FromSeconds(45);

    public static IEnumerable<Fault> Find(AlertFacts facts) =>
    [
        .. facts.Snapshot.Machines.Values.SelectMany(machine => FindInVitals(machine.Id, machine.Vitals, facts.NameOf(machine.Id))),
        .. facts.Snapshot.Machines.Values.SelectMany(machine => FindUnreachableServices(machine, facts)),
        .. FindMissing(facts),
        .. facts.ClockErrors?.Select(clock => DescribeClock(clock.Key, clock.Value, facts)) ?? facts.Keep(AlertKind.ClockWrong),
        .. facts.Snapshot.Refills.Select(refill => DescribeRefill(refill.Key, refill.Value, facts)),
        .. FindOldBackup(facts),
    ];

    private static List<Fault> FindMissing(AlertFacts facts)
    {
        List<Fault> faults = [];
        var vanished = facts.Snapshot.LostMachines.Where(id => !IsExpectedBack(id, facts.Snapshot)).ToHashSet();
        foreach (var machine in facts.Overview.Machines.Where(machine => machine.State is MachineRow.Lost or MachineRow.Away))
        {
            string cause = $"the machine {facts.NameOf(machine.Id)} at {machine.Ip} is {machine.State}";
            var fault = AlertKind.MachineLost.Of(machine.Id, cause, "fleetctl status");
            faults.Add(vanished.Contains(machine.Id) ? fault with { Delay = _vanishedDelay } : fault);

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

    /// <summary>Whole minutes keep the text the same from one look to the next.</summary>
    private static Fault DescribeClock(string id, TimeSpan error, AlertFacts facts)
    {
        string amount = GoDuration.Format(TimeSpan.FromMinutes(Math.Round(error.Duration().TotalMinutes)));
        string cause = $"the clock of {facts.NameOf(id)} is {amount} {(error > TimeSpan.Zero ? "ahead of" : "behind")} the others";
        return AlertKind.ClockWrong.Of(id, cause, "timedatectl set-ntp true");
    }

    private static Fault DescribeRefill(string id, string reason, AlertFacts facts) =>
        AlertKind.MemberRefilled.Of(id, $"etcd on {facts.NameOf(id)} has had to refill itself, because {reason}", "journalctl -u etcd");

    /// <summary>True if a user has drained the machine, or its fleetd has ended in order and has asked the cluster to wait.</summary>
    private static bool IsExpectedBack(string id, RegistrySnapshot snapshot) =>
        snapshot.Drains.ContainsKey(id) || snapshot.Absent.GetValueOrDefault(id)?.Hold >= Holds.Absence;

    /// <summary>A lost machine has its own alert, so only instances on registered ones count.</summary>
    private static IEnumerable<Fault> FindUnreachableServices(MachineState client, AlertFacts facts) =>
        from endpoint in client.Vitals.UnreachableEndpoints
        from state in facts.Snapshot.States
        where state.Endpoint == endpoint && facts.Snapshot.Machines.ContainsKey(state.MachineId)
        let target = $"{state.UnitName} on {facts.NameOf(state.MachineId)} at {endpoint}"
        let cause = $"Connect= on {facts.NameOf(client.Id)} cannot reach {target}: check the network and the firewalls between them"
        select AlertKind.ServiceUnreachable.Of($"{client.Id}:{state.UnitName}", cause, "fleetctl status");

    private static IEnumerable<Fault> FindInVitals(string id, MachineVitals vitals, string name)
    {
        if (vitals.Stalls is not [])
        {
            string cause = $"the machine {name} is stalled: {string.Join("; ", vitals.Stalls)}";
            yield return AlertKind.MachineStalled.Of(id, cause, "journalctl -u fleet");
        }

        foreach (string link in vitals.DownLinks)
        {
            yield return AlertKind.LinkDown.Of($"{id}:{link}", $"the network interface {link} of {name} has lost its link", "ip link");
        }

        foreach (string daemon in vitals.RestartedDaemons)
        {
            string cause = $"{daemon} on {name} has hung, so systemd has restarted it";
            string unit = daemon == "etcd" ? "etcd" : "fleet";
            yield return AlertKind.DaemonRestarted.Of($"{id}:{daemon}", cause, "journalctl -u", unit);
        }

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
            yield return AlertKind.ConnectBlocked.Of(id, $"{unit} {text}", "fleetctl why", unit);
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
