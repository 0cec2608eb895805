using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Api.Server;

/// <summary>Finds what the units of a machine need, because a worker gets no other secrets and files.</summary>
internal static class MachineNeeds
{
    public static IEnumerable<ApplicationSettings> Of(string machineId, RegistrySnapshot snapshot)
    {
        if (!snapshot.Machines.TryGetValue(machineId, out var machine))
        {
            return [];
        }

        // During a deployment, the machines of a global unit have different files.
        var placed = snapshot.Jobs.Values.Where(IsOnMachine).Select(job => Read(job.Name, job.Version.On(machineId)));
        var coming = snapshot.Preparations.Where(one => one.Machine == machineId).Select(one => Read(one.Unit, one.Hash));
        return placed.Concat(coming);

        // A sticky unit waits for the ID of a removed member, which a new worker can take.
        bool IsOnMachine(Job job) => job.TargetState != TargetState.Inactive && (machine.IsMember || !job.Requirements.NeedsMember)
            && Placement.FindLackOfTrust(job, machine) is null
            && (job.IsGlobal ? Placement.FindMismatch(job, machine, []) is null : job.TargetMachine == machineId);

        ApplicationSettings Read(string unit, string hash) =>
            snapshot.UnitFiles.GetValueOrDefault(hash) is { } stored && RegistryJson.ReadUnit(stored) is { } text
                ? ApplicationSettings.Read(unit, new(UnitText.Read(text))).Settings
                : ApplicationSettings.None;
    }
}
