using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Admission.Guests;

/// <summary>A preview shares nothing with a permanent application by accident. What its user has stated is left out.</summary>
internal sealed class GuestRule : IAdmissionRule
{
    /// <summary>Each warning names another thing.</summary>
    public int MostTexts => int.MaxValue;

    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var proposal = outcome.Proposal;
        if (proposal is { Preview: null, Before.Previews.IsEmpty: true } || outcome.Changed.Count == 0)
        {
            return [];
        }

        var all = outcome.Units.Values.Where(job => !job.IsExtra).ToLookup(IsGuest);
        var changed = outcome.Changed.ToLookup(IsGuest);
        var harmful = FindUnstated(all[true].Concat(FindComingGuests(proposal)), changed[false]).Where(one => one.Harm is not null);
        return JudgeGuests(FindUnstated(changed[true], all[false]), proposal).Concat(harmful.Select(one => JudgeOwner(one, proposal)));

        bool IsGuest(Job job) => proposal.FindPreviewOf(job) is not null;

        Sharing[] FindUnstated(IEnumerable<Job> guests, IEnumerable<Job> owners) =>
        [
            .. SharedThings.Find([.. guests], [.. owners])
                .Where(one => proposal.FindPreviewOf(one.Guest)!.Shares?.Contains(one.Name) != true)
                .OrderBy(one => one.Harm is null)
                .DistinctBy(one => (one.Guest.App, one.Kind, one.Name, one.Harm is null ? "" : one.Risk)),
        ];
    }

    /// <summary>Returns the units as the running deployments of other previews will make them. Those were admitted earlier.</summary>
    private static IEnumerable<Job> FindComingGuests(Proposal proposal) =>
        from deployment in proposal.Before.OpenDeployments
        let app = deployment.Plan.App
        where !deployment.IsRestoring && app != proposal.App && proposal.Before.FindPreview(app) is not null
        from step in deployment.Plan.Steps
        let file = proposal.Before.FindFile(step.To)
        where file is not null
        select Job.Planned(step.Unit, file, step.Target) with { App = app };

    private static IEnumerable<Violation> JudgeGuests(Sharing[] unstated, Proposal proposal)
    {
        if (proposal.IsIsolated && unstated is [var first, ..])
        {
            string list = string.Concat(unstated.Select(one => $"\n  {one}"));
            string text = $"--isolated refuses this preview:{list}\nGive it its own, or add {OptionFor(unstated)} for what is meant";
            return [new(Key: "", text, first.Guest.Name) { Weight = Weight.Always }];
        }

        string command = proposal.IsDeployment ? "add" : "deploy it with";
        return unstated.Select(one => new Violation(KeyOf(one), $"{one}: give the preview its own, or {command} {OptionFor(one)}")
        {
            Unit = one.Guest.Name,
            Weight = one.Harm is null ? Weight.Warning : Weight.IfNew,
        });
    }

    /// <summary>
    /// The preview was there first, so it takes no visitors that the permanent unit had. But it would delete that unit's files. The
    /// refusal makes the deployment of an application end the preview (<see cref="Api.PreviewEvictions"/>).
    /// </summary>
    private static Violation JudgeOwner(Sharing sharing, Proposal proposal)
    {
        string text = $"{sharing}: change or destroy the preview {proposal.FindPreviewOf(sharing.Guest)!.App}";
        bool evicts = sharing.Harm == Harm.DeletesFiles && proposal is { IsDeployment: true, App: not null };
        return new(KeyOf(sharing), text, sharing.Owner.Name) { Weight = evicts ? Weight.IfNew : Weight.Warning };
    }

    private static string KeyOf(Sharing one) => $"{one.Guest.App} {one.Name} {one.Risk}";

    private static string OptionFor(params Sharing[] things) =>
        $"--share {ShellWord.QuoteIfNeeded(string.Join(',', things.Select(one => one.Name).Distinct()))}";
}
