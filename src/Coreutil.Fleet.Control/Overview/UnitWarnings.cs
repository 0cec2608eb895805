using Coreutil.Core.Terminals;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Overview;

/// <summary>Says what a user must know about a unit although it may be healthy. <c>status</c>, <c>why</c> and the web page show it.</summary>
internal static class UnitWarnings
{
    /// <summary>Each text continues a sentence that begins with the unit's name.</summary>
    public static IEnumerable<string> Of(Job job, RegistrySnapshot snapshot)
    {
        if (FindLackOfData(job, snapshot) is { } lack)
        {
            yield return lack;
        }

        foreach (string blocked in FindBlocked(job, snapshot))
        {
            yield return blocked;
        }

        var backups = snapshot.Backups.GetValueOrDefault(job.Name);
        if (BackupTimes.FindFailure(job, backups) is { } failure)
        {
            yield return failure;
        }

        if (BackupTimes.FindFailedProof(job, backups) is { } failedProof)
        {
            yield return failedProof;
        }

        foreach (string warning in OfSettings(job, snapshot))
        {
            yield return warning;
        }
    }

    /// <summary>Returns what the firewalls of the unit's machines keep it from.</summary>
    private static IEnumerable<string> FindBlocked(Job job, RegistrySnapshot snapshot) =>
        from state in job.Application.Connections.IsEmpty ? [] : snapshot.StatesOf(job.Name)
        from blocked in snapshot.Machines.GetValueOrDefault(state.MachineId)?.Vitals.BlockedConnections ?? []
        where blocked.Unit == job.Name
        select blocked.Text;

    /// <summary>Returns those warnings that share one alert.</summary>
    public static IEnumerable<string> OfSettings(Job job, RegistrySnapshot snapshot)
    {
        if (DataTexts.FindStalePin(job) is { } stale)
        {
            yield return stale;
        }

        var backups = snapshot.Backups.GetValueOrDefault(job.Name);
        if (backups?.LastSuccess is not null && job is { Application: { Backup: null, DeclinesBackup: false }, Requirements.Data: [_, ..] })
        {
            yield return "is no longer backed up: deploy it with Backup= again, or confirm that with Backup=none";
        }

        foreach (var newer in FindNewerFiles(job, snapshot))
        {
            string host = snapshot.NameOf(newer.Machine);
            yield return $"was restored from a snapshot, and {host} {PlainText.Of(newer.Text)}. "
                + $"Copy what you need, then run {Hint.Of("data forget", job.Name, host)}";
        }

        foreach (string secret in StaleSecrets.Of(job, snapshot))
        {
            yield return StaleSecrets.Describe(secret);
        }

        // A stored registry may lack a secret that is in use. A unit without a machine names the secret as its reason to wait.
        bool isPlaced = job.TargetMachine is not null || job.IsGlobal;
        foreach (string secret in job.Application.SecretNames.Where(name => isPlaced && snapshot.CurrentSecret(name) is null))
        {
            yield return $"needs the secret {secret}, which is not set: run {Hint.Of("secret set", secret)}";
        }
    }

    /// <summary>An entry counts until its copy is forgotten or chosen again. It may be in the record of a tied unit.</summary>
    private static IEnumerable<NewerFiles> FindNewerFiles(Job job, RegistrySnapshot snapshot)
    {
        var uses = job.Application.Backup is null ? [] : snapshot.Data.UsedBy(job.Name).SelectMany(record => record.Uses);
        return
            from machineId in uses.Where(use => use.IsSuperseded).Select(use => use.Machine).Distinct()
            from newer in snapshot.Backups.Values.SelectMany(record => record.Newer)
            where (newer.Unit, newer.Machine) == (job.Name, machineId)
            select newer;
    }

    /// <summary>A whole <see cref="ClusterState"/> for each unit would cost too much.</summary>
    public static string? FindLackOfData(Job job, RegistrySnapshot snapshot)
    {
        if (snapshot.Data.IsEmpty || job.TargetMachine is not { } machineId)
        {
            return null;
        }

        var state = new ClusterState(snapshot.Machines, snapshot.Jobs)
        {
            Data = snapshot.Data,
            Hosts = snapshot.Hosts,
            Drains = snapshot.Drains,
        };
        return DataTexts.FindWarning(job, machineId, state, "started") is { } warning ? CopyAdvice.Describe(warning, state) : null;
    }
}
