using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Fleet.Api.Server;

/// <summary>Finds what the units of a machine need, because a worker gets no other secrets and files.</summary>
internal static class MachineNeeds
{
    public static IEnumerable<ApplicationSettings> Of(string machineId, RegistrySnapshot snapshot) =>
        List(machineId, snapshot).Select(one => one.Needs);

    /// <summary>
    /// Returns the checksums of the uploads and copies. A member may have got an image or a download with rights of its own, so a token
    /// limits the copies like the uploads.
    /// </summary>
    public static IEnumerable<string> FilesOf(string machineId, RegistrySnapshot snapshot)
    {
        var units = List(machineId, snapshot).ToArray();
        var grant = snapshot.Machines.GetValueOrDefault(machineId)?.Grant;
        var entrusted = units.Where(one => grant?.Names(snapshot.Jobs.GetValueOrDefault(one.Unit)?.App) != false);
        var origins = entrusted.SelectMany(one => Origin.Of(one.Needs)).Select(origin => origin.Key).ToHashSet();
        var copies = snapshot.Copies.Values.Where(copy => origins.Contains(copy.Origin)).SelectMany(copy => copy.Files);
        return units.SelectMany(one => one.Needs.Uploads).Select(item => item.Sha256).Concat(copies);
    }

    private static IEnumerable<(string Unit, ApplicationSettings Needs)> List(string machineId, RegistrySnapshot snapshot)
    {
        if (!snapshot.Machines.TryGetValue(machineId, out var machine))
        {
            return [];
        }

        // During a deployment, the machines of a global unit have different files.
        var placed = snapshot.Jobs.Values.Where(IsOnMachine).Select(job => (job.Name, Read(job.Name, job.Version.On(machineId))));
        var coming = snapshot.Preparations.Where(one => one.Machine == machineId).Select(one => (one.Unit, Read(one.Unit, one.Hash)));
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
