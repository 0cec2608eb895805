using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Data.Rules;

/// <summary>The machine of a unit with <c>Backup=</c> has restic, data has one backup, and no unit gets the cluster's own secret.</summary>
internal sealed class BackupRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var backedUp = outcome.Changed.Where(job => job.Application.Backup is not null && Outcome.CanRun(job));
        return FindSecretUsers(outcome).Concat(backedUp.SelectMany(job => FindSecondBackups(job, outcome).Concat(FindLacks(job, outcome))));
    }

    private static IEnumerable<Violation> FindSecretUsers(Outcome outcome)
    {
        string? secret = outcome.Proposal.Before.ClusterBackupSecret;
        foreach (var job in outcome.Changed.Where(job => secret is not null && job.Application.SecretNames.Contains(secret)))
        {
            string text = $"{job.Name} uses the secret {secret}, which opens the backup of the cluster with all its keys: give it another";
            yield return new($"secret {job.Service}", text, job.Name);
        }
    }

    /// <summary>The restore of one would replace the files of the other.</summary>
    private static IEnumerable<Violation> FindSecondBackups(Job job, Outcome outcome)
    {
        var places = NamedData.WrittenPlaces(job.Requirements.Data);
        var sharing = DataClaim.Of(job).SelectMany(claim => outcome.FindSharing(job, claim)).Select(use => use.Job);
        foreach (var other in sharing.Where(other => other.Application.Backup is not null && !DataView.AreApart(job, other)))
        {
            if (Array.Find(NamedData.WrittenPlaces(other.Requirements.Data), place => places.Any(place.Overlaps)) is { } shared)
            {
                string text = $"{job.Name} and {other.Name} both have Backup= for {shared}: keep it in one of them";
                yield return new($"{shared}", text, job.Name);
            }
        }
    }

    private static IEnumerable<Violation> FindLacks(Job job, Outcome outcome)
    {
        var before = outcome.Proposal.Before;
        string? present = before.Jobs.GetValueOrDefault(outcome.PresentNameOf(job))?.TargetMachine;
        var machines = outcome.MachinesFor(job);
        bool hasNoOther = !machines.Any(machine => machine.HasRestic);
        foreach (var machine in machines.Where(machine => !machine.HasRestic))
        {
            string label = DataTexts.Label(machine.Id, new(before.Machines, before.Jobs));
            bool isNeeded = outcome.Proposal.IsDeployment && (hasNoOther || machine.Id == present);
            yield return new($"{job.Service} {machine.Id}", $"{label} cannot take {job.Service}: {machine.ResticAdvice}", job.Name)
            {
                Weight = isNeeded ? Weight.IfNew : Weight.Note,
            };
        }
    }
}
