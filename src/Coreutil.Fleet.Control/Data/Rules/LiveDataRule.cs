using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Applications;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Data.Rules;

/// <summary><c>fleetctl run</c> starts no second copy of a service on its live data. Another command, such as a dump, may use it.</summary>
internal sealed class LiveDataRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        foreach (var run in outcome.Changed.Where(job => job.Application.IsJob && RunMark.OriginOf(job.Name) is not null))
        {
            foreach (var claim in DataClaim.Of(run).Where(claim => claim.Data is { IsLasting: true }))
            {
                // Another path of the host, such as a bind mount, counts as the data only of a sticky service.
                var users = outcome.FindSharing(run, claim).Select(use => use.Job);
                var owners = users.Where(job => claim.IsStateDirectoryOrVolume || job.Requirements.IsSticky);
                foreach (var service in owners.Where(job => IsLive(job) && IsCopy(run, job, outcome.Proposal.Before)))
                {
                    yield return Describe(run, service, claim, outcome.Proposal.Before);
                }
            }
        }
    }

    private static Violation Describe(Job run, Job service, DataClaim claim, RegistrySnapshot snapshot)
    {
        string cause = $"{service.Name} uses {claim}, and this would be a second copy on the same data";
        if (snapshot.StatesOf(service.Name).Any(state => !state.State.Activity.IsDown()))
        {
            return new(run.Name, $"{cause}: use {Hint.Of("exec", service.Name, "COMMAND")}, or stop it first", run.Name);
        }

        if (service.TargetState == TargetState.Launched)
        {
            return new(run.Name, $"{cause}: first run {Hint.Of("stop", service.Name)}", run.Name);
        }

        // The service is only loaded, so the two meet only if it starts during the run.
        return claim.ForbidsSecondWriter(run, service)
            ? new(run.Name, $"{cause} if that starts meanwhile: first run {Hint.Of("unload", service.Name)}", run.Name)
            : new(run.Name, $"{cause} if that starts meanwhile") { Weight = Weight.Note };
    }

    /// <summary>A socket may start a loaded service at any time, unless a user has stopped it.</summary>
    private static bool IsLive(Job job) =>
        job is { TargetState: not TargetState.Inactive, IsStopped: false, Requirements: { IsOneTime: false, IsOneshot: false } };

    /// <summary>True if the run is the service's own program, and not a tool for its data.</summary>
    private static bool IsCopy(Job run, Job service, RegistrySnapshot snapshot)
    {
        // db-run-1a2b3c4d.service is a run of db.service. The service may have another name than that file has now.
        string origin = RunMark.OriginOf(run.Name)!;
        var renames = AppRecords.Find(service.App, snapshot)?.Renames ?? [];
        var steps = snapshot.OpenDeployments.SelectMany(deployment => deployment.Plan.Steps);
        bool wasRenamedFromOrigin = renames.Any(rename => (rename.From, rename.To) == (origin, service.Name))
            || steps.Any(step => (step.Renames?.Unit, step.Unit) == (origin, service.Name));
        bool isOriginWithAppPrefix = AppDataRule.IsTwin(origin, service);
        bool hasSameCommand = CommandOf(run).SequenceEqual(CommandOf(service));
        return origin == service.Name || wasRenamedFromOrigin || isOriginWithAppPrefix || hasSameCommand;
    }

    private static IEnumerable<string> CommandOf(Job job) =>
        from option in FileOf(job).Options
        where option is { Section: "Service", Name: "ExecStart" }
            or { Section: ContainerSection.Stored, Name: "Image" or "Entrypoint" or "Exec" }
        select option.Value;

    private static UnitFile FileOf(Job job) => new(UnitText.Read(job.Unit.Text));
}
