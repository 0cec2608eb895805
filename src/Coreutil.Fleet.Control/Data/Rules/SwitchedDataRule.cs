using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Data.Rules;

/// <summary>
/// A deployment or rollback that leads <c>Connect=</c> to other data says so. A major upgrade of a database means just that, so the
/// command goes on.
/// </summary>
internal sealed class SwitchedDataRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var before = outcome.Proposal.Before.Jobs;
        foreach (var job in outcome.Changed.Where(job => outcome.Proposal.IsDeployment && !job.Application.Connections.IsEmpty))
        {
            if (before.GetValueOrDefault(outcome.PresentNameOf(job)) is not { } present)
            {
                continue;
            }

            // A service that is gone may have had data. A renamed one takes its data along.
            var renamed = outcome.Proposal.Renamed;
            var left = ServicesOf(present).Except(ServicesOf(job)).Except(renamed.Values.Select(UnitName.Prefix))
                .Where(service => UnitsOf(service, before).ToArray() is var units && (units is [] || units.Any(HasData)));
            var reached = ServicesOf(job).Except(ServicesOf(present)).Except(renamed.Keys.Select(UnitName.Prefix))
                .Where(service => UnitsOf(service, outcome.Units).Any(HasData));
            if (left.ToArray() is [_, ..] earlier && reached.ToArray() is [_, ..] later)
            {
                string text = Describe(job, string.Join(" and ", earlier), string.Join(" and ", later), outcome.Proposal);
                yield return new(text, text, job.Name) { Weight = Weight.Note };
            }
        }
    }

    private static string Describe(Job job, string earlier, string later, Proposal proposal)
    {
        string text = $"{job.Service} will use the data of {later} in place of {earlier}";
        if (job.App is null || proposal.Before.ClosedSince(job.App) is not null)
        {
            return $"{text}, and no write moves from one to the other";
        }

        return $"{text}. Until it is replaced it writes to {earlier}, and none of that moves: "
            + $"{Hint.ForApp(job.App, "maintenance", "on")} keeps the visitors out meanwhile";
    }

    private static IEnumerable<string> ServicesOf(Job job) => job.Application.Connections.Select(connection => connection.Service);

    private static IEnumerable<Job> UnitsOf(string service, IReadOnlyDictionary<string, Job> units) =>
        units.Values.Where(job => UnitName.Prefix(job.Name) == service);

    private static bool HasData(Job job) => job.Requirements.IsSticky || job.Requirements.Service.HasPrimary;
}
