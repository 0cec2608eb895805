using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>
/// A unit needs an engine and a machine that know its settings, and every ingress must know those of its routes.
/// The revisions come from <see cref="XFleetTable"/>, so a new setting needs no change here.
/// </summary>
internal sealed class RevisionRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        Job[] demanding = [.. outcome.Changed.Where(job => job.Application.Used is not null)];
        MachineState[] machines = demanding.Length == 0 ? [] : [.. outcome.Proposal.Before.Machines.Values];
        int oldest = machines.Select(machine => machine.Revision).DefaultIfEmpty(int.MaxValue).Min();
        foreach (var job in demanding.Where(job => job.Application.NeededRevision > oldest).DistinctBy(job => (job.Service, job.Unit.Hash)))
        {
            foreach (var need in NeedsOf(job, machines).Where(need => need.Machine?.Revision < need.Revision))
            {
                yield return Describe(job, need, outcome.Proposal);
            }
        }
    }

    private static IEnumerable<Need> NeedsOf(Job job, MachineState[] machines)
    {
        var (revision, setting) = (job.Application.NeededRevision, job.Application.Used);
        var wanted = machines.Where(one => job.Requirements.IsMetBy(one.Id) && job.Requirements.FirstUnmetMetadata(one.Metadata) is null);
        yield return new("every machine that it may run on", wanted.MaxBy(one => one.Revision), revision, setting);

        // The newest engine takes the lease from the others.
        var engines = machines.Where(one => !one.IsEngineDisabled);
        yield return new("the engine", engines.MaxBy(one => one.Revision), revision, setting);

        var ofRoutes = new XFleetSection(job.Name, new(UnitText.Read(job.Unit.Text))).FindRevisionOfIngress();
        var ingresses = machines.Where(one => one.Ingress is not null);
        yield return new("an ingress", ingresses.MinBy(one => one.Revision), ofRoutes.Revision, ofRoutes.Setting);

        // Any machine may get a client, and an older proxy would keep it on a former primary.
        if (job.Requirements.Service.HasPrimary)
        {
            yield return new("a machine", machines.MinBy(one => one.Revision), ServiceSettings.RevisionOfPrimaries, "CheckPrimary");
        }
    }

    private static Violation Describe(Job job, Need need, Proposal proposal)
    {
        string releases = $"from {Revisions.Describe(need.Machine!.Revision)} to {Revisions.Describe(need.Revision)}";
        string text = $"{job.Name}: {need.Role} is too old for {need.Setting}=: upgrade Machine({need.Machine.Id}) {releases}";

        // With the settings of 0.4.0, a script may submit or start a unit that then waits for the upgrade.
        bool mayWait = need.Revision <= Revisions.Release04 && !proposal.IsDeployment;
        return new($"{job.Service} {need.Role} {need.Revision}", text, job.Name) { Weight = mayWait ? Weight.Warning : Weight.IfNew };
    }

    /// <param name="Machine">The machine that decides whether the need is met. Null if none has the role.</param>
    private sealed record Need(string Role, MachineState? Machine, int Revision, string? Setting);
}
