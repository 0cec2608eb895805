using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Overview;
using Coreutil.Tests.Fleet.Simulation.Applications;

namespace Coreutil.Tests.Fleet.Simulation.Failover;

/// <summary>
/// Three members that can reboot, each with an instance of a database. The primary is on m1, and hands its role to another machine when
/// it stops. A test fails as soon as a second machine begins to reboot.
/// </summary>
internal sealed class ReplicatedFleet : IDisposable
{
    public const string Replicas = "Instances=3\nConflicts=db@*\nPort=5432\nCheck=http://:8008/health\nRoute=http://db.test\n";
    public const string CheckPrimary = "CheckPrimary=http://:8008/primary\n";

    private readonly List<Task> _shutdowns = [];

    public ReplicatedFleet(string demands = $"{CheckPrimary}Sticky=strict")
    {
        foreach (var machine in Fleet.Machines)
        {
            machine.Etcd = new(_ => Task.FromResult(EtcdHealth.Of(Members.Select(DescribeMember))), Fleet.Time);
            machine.Reboot = _ => BeginReboot(machine);
            machine.Host.OnRequestedStop = unit => HandOver(machine, unit);
            Fleet.Do(machine.Kill);
            Fleet.Do(machine.Start);
        }

        this["m1"].Host.IsPrimary = true;
        Fleet.Type($"deploy {File("v1", demands)}");
        Fleet.Stops.Clear();
    }

    public ScriptedFleet Fleet { get; } = new();

    public List<string> Members { get; } = ["m1", "m2", "m3"];

    /// <summary>The machines whose member of etcd is not healthy.</summary>
    public HashSet<string> Down { get; } = [];

    /// <summary>False: no machine has found its member.</summary>
    public bool AreMembersPlaced { get; set; } = true;

    public List<string> Reboots { get; } = [];

    public string? StaysAway { get; set; }

    public bool RefusesReboots { get; set; }

    public int Promotions { get; private set; }

    /// <summary>The machines to which the proxies send clients.</summary>
    public string Serving => string.Join(' ', Fleet.Behind("db.test").Select(end => end.Split('/')[1]));

    public string Demoted => string.Join(' ', new RoutingTable(Fleet.Registry).FindDemoted().Select(end => end.Split(':')[0]).Order());

    public string[] Faults
    {
        get
        {
            var facts = new AlertFacts(Fleet.Registry, Survey.Of(Fleet.Registry), Fleet.Now, new(), Known: []);
            return [.. AlertRules.Find(facts).Select(fault => $"{fault.Alert.Name}: {fault.Alert.Cause}")];
        }
    }

    public SimulatedMachine this[string id] => Fleet.Machines.Single(machine => machine.Id == id);

    public string File(string program, string demands = $"{CheckPrimary}Sticky=strict") =>
        Fleet.Write("db@.service", ScriptedFleet.Text(program, Replicas + demands));

    /// <summary>Lets exactly these machines pass <c>CheckPrimary=</c>.</summary>
    public void Promote(params string[] ids)
    {
        foreach (var machine in Fleet.Machines)
        {
            machine.Host.IsPrimary = ids.Contains(machine.Id);
        }

        Fleet.Pass(3);
    }

    public void Dispose()
    {
        Fleet.Dispose();
        Assert.All(_shutdowns, shutdown => Assert.Null(shutdown.Exception));
    }

    private MemberRow DescribeMember(string id) =>
        new(id, id, id, AreMembersPlaced ? id : "", Down.Contains(id) ? MemberRow.Unhealthy : MemberRow.Healthy, "");

    private void HandOver(SimulatedMachine machine, SimulatedUnit unit)
    {
        if (machine.Host.IsPrimary && unit.Name.StartsWith("db@", StringComparison.Ordinal))
        {
            machine.Host.IsPrimary = false;
            Fleet.Machines.First(other => other != machine).Host.IsPrimary = true;
            Promotions++;
        }
    }

    private Task BeginReboot(SimulatedMachine machine)
    {
        _shutdowns.Add(RefusesReboots ? throw new IOException("a user inhibits it") : RebootAsync(machine));
        return Task.CompletedTask;
    }

    /// <summary>The member needs longer than fleetd and the units.</summary>
    private async Task RebootAsync(SimulatedMachine machine)
    {
        Assert.DoesNotContain(Fleet.Machines, other => Down.Contains(other.Id));
        Down.Add(machine.Id);
        Reboots.Add(machine.Id);
        machine.Host.IsHostStopping = true;
        await Task.Delay(TimeSpan.FromSeconds(1), Fleet.Time);
        await machine.StopAsync();
        machine.LosePower();
        await Task.Delay(TimeSpan.FromSeconds(20), Fleet.Time);
        (machine.Host.IsHostStopping, machine.NeedsReboot) = (false, false);
        if (machine.Id != StaysAway)
        {
            machine.Start();
            await Task.Delay(TimeSpan.FromSeconds(30), Fleet.Time);
            Down.Remove(machine.Id);
        }
    }
}
