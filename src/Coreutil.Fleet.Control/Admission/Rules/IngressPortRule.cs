using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>A unit does not listen on a port that the ingress of its machine holds.</summary>
internal sealed class IngressPortRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var wanted = outcome.Changed.Where(job => Outcome.CanRun(job) && job.TargetState != TargetState.Inactive);
        foreach (var job in wanted)
        {
            foreach (var (setting, port) in PortsOf(job))
            {
                var machines = FindMachines(job, outcome);
                var holders = Array.FindAll(machines, machine => Holds(machine, port));
                if (holders.Length == 0)
                {
                    continue;
                }

                // A program may listen elsewhere than its Port= says, but an engine binds a published port.
                bool failsEverywhere = setting == "PublishPort" && holders.Length == machines.Length;
                string cause = $"{job.Service}: {setting}={port} collides with the ingress of Machine({holders[0].Id})";
                string remedy = setting == "Port" ? "Port=auto" : "Port= with the container's port";
                yield return new($"{job.Service} {port}", $"{cause}: replace it by {remedy} and Route=https://HOST in [X-Fleet]", job.Name)
                {
                    Weight = failsEverywhere && job.TargetState == TargetState.Launched ? Weight.IfNew : Weight.Note,
                };
            }
        }
    }

    private static IEnumerable<(string Setting, int Port)> PortsOf(Job job)
    {
        if (job.Application.Container is { HasOwnNetwork: true } container)
        {
            return container.FixedPorts.Select(one => ("PublishPort", one.Port));
        }

        int? own = job.Application.HasOwnNetwork ? null : job.Requirements.Service.EndpointPort;
        return own is { } number and not ServiceSettings.OwnPort ? [("Port", number)] : [];
    }

    /// <summary>A unit stays on its present machine while that fits, and a new one goes to its peer.</summary>
    private static MachineState[] FindMachines(Job job, Outcome outcome)
    {
        var allowed = outcome.MachinesFor(job);
        var leader = job.Requirements.Peers.Min is { } peer ? outcome.Units.GetValueOrDefault(peer) : job;
        var fitting = leader is null ? allowed : [.. allowed.IntersectBy(outcome.MachinesFor(leader).Select(one => one.Id), one => one.Id)];
        return Array.Find(fitting, machine => machine.Id == leader?.TargetMachine) is { } present ? [present] : fitting;
    }

    private static bool Holds(MachineState machine, int port) =>
        machine.Ingress is { Error: null } ingress && (ingress.HttpPort == port || ingress.HttpsPort == port);
}
