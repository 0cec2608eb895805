using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Admission.Proposals;

/// <summary>The units of the cluster in one state, with the indexes that several rules need.</summary>
internal sealed class Outcome
{
    private ILookup<string, (Job Job, DataClaim Claim)>? _claims;

    private Outcome(Proposal proposal, IReadOnlyDictionary<string, Job> units, IReadOnlyCollection<Job> changed) =>
        (Proposal, Units, Changed) = (proposal, units, changed);

    public Proposal Proposal { get; }

    public IReadOnlyDictionary<string, Job> Units { get; }

    public IReadOnlyCollection<Job> Changed { get; }

    public TiedUnits Ties => field ??= new(Units.Values);

    /// <summary>Returns the state that the command would produce.</summary>
    public static Outcome After(Proposal proposal) => new(proposal, proposal.UnitsAfter, proposal.Changed);

    /// <summary>Returns the present state. The present units of the command's services take the place of the changed ones.</summary>
    public static Outcome Before(Proposal proposal)
    {
        var services = proposal.Changed.Select(job => job.Service).ToHashSet(StringComparer.Ordinal);
        var units = proposal.Before.Jobs;
        return new(proposal, units, [.. units.Values.Where(job => services.Contains(job.Service))]);
    }

    /// <summary>False for a template, and for an extra instance, which an operation removes soon.</summary>
    public static bool CanRun(Job job) => !job.IsExtra && !UnitName.IsTemplate(job.Name);

    /// <summary>Returns the machines that the unit's own file allows.</summary>
    public MachineState[] MachinesFor(Job job) =>
        [.. Proposal.Before.Machines.Values.Where(one => job.Requirements.IsMetBy(one.Id) && !Placement.ChoosesOthers(job, one))];

    /// <summary>Returns each name of a changed container, with its other users that may get the same machine.</summary>
    public IEnumerable<(Job Job, string Name, IEnumerable<Job> Others)> FindContainerUsers(
        Func<ContainerSection, IEnumerable<string>> namesOf)
    {
        var users = new Lazy<ILookup<string, Job>>(() => UsesOf(Units.Values).ToLookup(use => use.Name, use => use.Job));
        foreach (var (job, name) in UsesOf(Changed))
        {
            yield return (job, name, users.Value[name].Where(other => other.Name != job.Name && !WriterRule.NeverMeet(job, other)));
        }

        IEnumerable<(Job Job, string Name)> UsesOf(IEnumerable<Job> jobs) =>
            from job in jobs
            where job.Application.Container is not null && CanRun(job)
            from name in namesOf(job.Application.Container!)
            select (job, name);
    }

    /// <summary>Returns the other units that name the place of a claim, or a directory above or below it.</summary>
    public IEnumerable<(Job Job, DataClaim Claim)> FindSharing(Job job, DataClaim claim)
    {
        _claims ??= Units.Values.Where(unit => !unit.IsExtra).SelectMany(DataClaim.Of, (unit, one) => (Job: unit, Claim: one))
            .ToLookup(use => use.Claim.Root);
        return _claims[claim.Root].Where(use => use.Job.Name != job.Name && use.Claim.Overlaps(claim));
    }

    /// <summary>Returns who has used the data of a claim, including units that are destroyed.</summary>
    public IEnumerable<DataUse> UsesOf(DataClaim claim) =>
        claim.Data is null ? [] : Proposal.Before.Data.Overlapping(claim.Data).SelectMany(record => record.Uses);

    /// <summary>True if a unit of this name has had the data, so that its start only brings back an earlier state.</summary>
    public bool HasUsed(Job job, DataClaim claim) => UsesOf(claim).Any(use => use.Unit == PresentNameOf(job));

    public string PresentNameOf(Job job) => Proposal.Renamed.GetValueOrDefault(job.Name, job.Name);
}
