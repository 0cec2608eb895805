using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;

namespace Coreutil.Fleet.Previews.Rules;

/// <summary>A preview shares nothing with a permanent application by accident. What its user has stated is left out.</summary>
internal sealed class PreviewSharingRule : IAdmissionRule
{
    /// <summary>Each note names another thing.</summary>
    public int MostTexts => int.MaxValue;

    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var proposal = outcome.Proposal;
        if (proposal is { Preview: null, Before.Previews.IsEmpty: true } || outcome.Changed.Count == 0)
        {
            return [];
        }

        var all = outcome.Units.Values.Where(job => !job.IsExtra).ToLookup(IsBorrower);
        var changed = outcome.Changed.ToLookup(IsBorrower);
        var ofBorrowers = SharedThings.Find([.. changed[true]], [.. all[false]])
            .Concat(changed[true].SelectMany(job => FindLeftData(job, proposal)));
        var ofOwners = SharedThings.Find([.. all[true], .. FindComingBorrowers(proposal)], [.. changed[false]]);
        var harmful = Unstated(ofOwners).Where(one => one.Harm is not null);
        return JudgeBorrowers(Unstated(ofBorrowers), proposal).Concat(harmful.Select(one => JudgeOwner(one, proposal)));

        bool IsBorrower(Job job) => proposal.FindPreviewOf(job) is not null;

        Sharing[] Unstated(IEnumerable<Sharing> things) =>
        [
            .. things
                .Where(one => proposal.FindPreviewOf(one.Borrower)!.Shares?.Contains(one.Name) != true)
                .OrderBy(one => one.Harm is null)
                .DistinctBy(one => (one.Borrower.App, one.Kind, one.Name, one.Harm is null ? "" : one.Risk)),
        ];
    }

    /// <summary>Returns the data of other owners, and that of a permanent application which has had the preview's name.</summary>
    private static IEnumerable<Sharing> FindLeftData(Job borrower, Proposal proposal) =>
        from claim in DataClaim.Of(borrower)
        from record in claim.Data is null ? [] : proposal.Before.Data.Overlapping(claim.Data)
        let isOfNamesake = record.Preview is null && proposal.FindPreviewOf(borrower)!.EarlierData.Contains(record.Place.Key)
        where record.Owner != proposal.FindPreviewOf(borrower)!.App || isOfNamesake
        let owner = new Job { Name = record.Uses[^1].Unit, Unit = new("", ""), TargetState = TargetState.Inactive, App = record.Owner }
        select SharedDirectories.Describe(borrower, owner, record.Place, "it can change the files there");

    /// <summary>Returns the units as the running deployments of other previews will make them. Those were admitted earlier.</summary>
    private static IEnumerable<Job> FindComingBorrowers(Proposal proposal) =>
        from deployment in proposal.Before.OpenDeployments
        let app = deployment.Plan.App
        where !deployment.IsRestoring && app != proposal.App && proposal.Before.FindPreview(app) is not null
        from step in deployment.Plan.Steps
        let file = proposal.Before.FindFile(step.To)
        where file is not null
        select Job.Planned(step.Unit, file, step.Target) with { App = app };

    /// <summary>The stored files of a preview go on with what they share. A changed file brings other code, so it must state all.</summary>
    private static IEnumerable<Violation> JudgeBorrowers(Sharing[] unstated, Proposal proposal)
    {
        bool bringsFiles = proposal is { IsDeployment: true, IsRollback: false }
            && proposal.Changed.Any(job => proposal.Before.Jobs.GetValueOrDefault(job.Name)?.Unit != job.Unit);
        if (unstated is not [] && (bringsFiles || proposal.IsIsolated))
        {
            return [Sharing.RefuseAll($"the preview {proposal.App} would touch production", unstated)];
        }

        return
            from one in unstated
            let text = $"{one}: give the preview its own, or deploy it with {Sharing.OptionFor(one)}"
            select new Violation(KeyOf(one), text, one.Borrower.Name) { Weight = Weight.IfNewUnlessRollback };
    }

    /// <summary>
    /// The preview was there first, but would take the permanent unit's visitors, or delete its files. The refusal makes the deployment
    /// of an application stop the preview (<see cref="PreviewEvictions"/>).
    /// </summary>
    private static Violation JudgeOwner(Sharing sharing, Proposal proposal)
    {
        string app = proposal.FindPreviewOf(sharing.Borrower)!.App;
        string text = $"{sharing}: change the preview, or run {Hint.ForApp(app, "destroy")}";
        bool isOfUpstream = !proposal.IsDeployment && sharing.Owner.Application.Used is null;
        return new(KeyOf(sharing), text, sharing.Owner.Name) { Weight = isOfUpstream ? Weight.Note : Weight.IfNew };
    }

    private static string KeyOf(Sharing one) => $"{one.Borrower.App} {one.Name} {one.Risk}";
}
