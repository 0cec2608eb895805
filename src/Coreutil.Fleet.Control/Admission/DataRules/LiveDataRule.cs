using System.Text.RegularExpressions;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Admission.DataRules;

/// <summary><c>fleetctl run</c> starts no second copy of a service on its live data. Another command, such as a dump, may use it.</summary>
internal sealed partial class LiveDataRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        foreach (var run in outcome.Changed.Where(job => job.Application.IsJob && MarkOfRun().IsMatch(job.Name)))
        {
            foreach (var claim in DataClaim.Of(run).Where(claim => claim.Data is { IsLasting: true }))
            {
                var users = outcome.FindSharing(run, claim).Select(use => use.Job).Where(job => claim.IsData || job.Requirements.IsSticky);
                foreach (var service in users.Where(job => IsLive(job) && IsCopy(run, job, outcome.Proposal.Before)))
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

        return claim.IsGuarded(run, service)
            ? new(run.Name, $"{cause} if that starts meanwhile: first run {Hint.Of("unload", service.Name)}", run.Name)
            : new(run.Name, $"{cause} if that starts meanwhile") { Weight = Weight.Warning };
    }

    /// <summary>A socket may start a loaded service at any time, unless a user has stopped it.</summary>
    private static bool IsLive(Job job) =>
        job is { TargetState: not TargetState.Inactive, IsStopped: false, Requirements: { IsOneTime: false, IsOneshot: false } };

    private static bool IsCopy(Job run, Job service, RegistrySnapshot snapshot)
    {
        string origin = MarkOfRun().Replace(run.Name, "");
        var steps = snapshot.Deployments.Values.SelectMany(deployment => deployment.Plan.Steps);
        bool isHeir = steps.Any(step => step.Unit == service.Name && step.Renames?.Unit == origin);
        return origin == service.Name || isHeir || TwinRule.IsTwin(origin, service) || CommandOf(run).SequenceEqual(CommandOf(service));
    }

    private static IEnumerable<string> CommandOf(Job job) =>
        from option in FileOf(job).Options
        where option is { Section: "Service", Name: "ExecStart" }
            or { Section: ContainerSection.Stored, Name: "Image" or "Entrypoint" or "Exec" }
        select option.Value;

    private static UnitFile FileOf(Job job) => new(UnitText.Read(job.Unit.Text));

    /// <summary>Matches what the fleetctl of each release adds to the name of a run.</summary>
    [GeneratedRegex("-run-[0-9a-f]{8}(?=[@.])")]
    private static partial Regex MarkOfRun();
}
