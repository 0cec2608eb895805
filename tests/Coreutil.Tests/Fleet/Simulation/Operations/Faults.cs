namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>Causes the faults of a simulation. An outage ends by itself. A unit that fails or is sick on a host may stay so.</summary>
internal sealed class Faults(SimulatedCluster cluster, Outages outages)
{
    private readonly List<Task> _open = [];

    /// <summary>Completes when all outages have ended.</summary>
    public Task Over => Task.WhenAll(_open);

    /// <summary>Starts a machine only after the first units were placed, so that a rebalance has work.</summary>
    public void JoinLate(SimulatedMachine machine) => Cause(machine, "joins late", cluster.Seconds(15, 50), () => { }, machine.Start);

    public void CauseOutage()
    {
        var machine = cluster.AnyMachine();
        var duration = cluster.Random.Of(cluster.Seconds(0, 6), cluster.Seconds(5, 30), cluster.Seconds(30, 100));
        if (outages.IsOut(machine.Id) || outages.IsOut(null))
        {
            return;
        }

        switch (cluster.Random.Next(9))
        {
            case 0:
                Cause(machine, "is cut off", duration, machine.Link.Cut, machine.Link.Mend);
                break;
            case 1:
                Cause(machine: null, "is away", duration / 2, cluster.Store.GoAway, cluster.Store.ComeBack);
                break;
            case 2 or 6 or 7:
                Cause(machine, "has its fleetd killed", cluster.Seconds(0, 10), machine.Kill, machine.Start);
                break;
            case 3:
                _open.Add(OutageAsync(machine, "has its fleetd stopped", duration, machine.StopAsync, machine.Start));
                break;
            case 4:
                Cause(machine, "loses its power", duration, machine.LosePower, machine.Start);
                break;
            case 5:
                _open.Add(OutageAsync(machine, "shuts down", duration, () => ShutDownAsync(machine), machine.Start));
                break;
            default:
                Freeze(machine);
                break;
        }
    }

    /// <summary>Lets an instance crash, or makes a host bad for all instances with the same version.</summary>
    public void HarmUnit()
    {
        var machine = cluster.AnyMachine();
        var loaded = cluster.Machines.SelectMany(other => other.Host.Units);
        SimulatedUnit[] all = [.. loaded.Where(unit => unit.Phase == UnitPhase.Running)];
        SimulatedUnit[] own = [.. all.Intersect(machine.Host.Units)];
        if (own.Length == 0)
        {
            return;
        }

        switch (cluster.Random.Next(4))
        {
            case 0:
                string name = cluster.Random.Of<SimulatedUnit>(own).Name;
                cluster.Note($"{name} crashes on {machine.Id}");
                machine.Host.Crash(name);
                break;
            case 1:
                machine.Host.Poison = LineOf(cluster.Random.Of<SimulatedUnit>(all));
                cluster.Note($"{machine.Id} cannot start {machine.Host.Poison.Trim()}");
                break;
            default:
                _ = MakeSickAsync(machine, LineOf(cluster.Random.Of<SimulatedUnit>(cluster.Random.Chance(60) ? own : all)));
                break;
        }
    }

    /// <summary>The member stays frozen. The outage ends after one TTL, because the machine must have left the member by then.</summary>
    private void Freeze(SimulatedMachine machine) => Cause(
        machine, "has its etcd member frozen", TimeSpan.FromSeconds(30), () => machine.Link.FreezeMember(TimeSpan.FromDays(1)), () => { });

    private async Task MakeSickAsync(SimulatedMachine machine, string line)
    {
        cluster.Note($"{line.Trim()} is sick on {machine.Id}");
        machine.Host.Sick = line;
        cluster.HostChanges++;
        await cluster.PauseAsync(cluster.Random.Chance(50) ? cluster.Seconds(5, 60) : TimeSpan.FromDays(1));
        if (machine.Host.Sick == line)
        {
            cluster.Note($"{line.Trim()} recovers on {machine.Id}");
            machine.Host.Sick = null;
            cluster.HostChanges++;
        }
    }

    /// <summary>The part of a unit's text that no other version has.</summary>
    private static string LineOf(SimulatedUnit unit) => $"{unit.Values("ExecStart").Single()}\n";

    private static async Task ShutDownAsync(SimulatedMachine machine)
    {
        machine.Host.IsHostStopping = true;
        await machine.StopAsync();
        machine.Host.IsHostStopping = false;
        machine.LosePower();
    }

    private void Cause(SimulatedMachine? machine, string what, TimeSpan duration, Action begin, Action end)
    {
        _open.Add(OutageAsync(machine, what, duration, BeginAsync, end));

        Task BeginAsync()
        {
            begin();
            return Task.CompletedTask;
        }
    }

    /// <param name="machine">Null for the store.</param>
    private async Task OutageAsync(SimulatedMachine? machine, string what, TimeSpan duration, Func<Task> begin, Action end)
    {
        string who = machine?.Id ?? "the store";
        cluster.Note($"OUTAGE {who} {what} for {duration.TotalSeconds:F0} s");
        var outage = outages.Begin(machine?.Id);
        var begun = begin();
        cluster.HostChanges++;
        await begun;
        await cluster.PauseAsync(duration);
        cluster.Note($"OUTAGE of {who} ends");
        end();
        outage.End = cluster.Now;
        cluster.HostChanges++;
    }
}
