using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Data.Rules;

/// <summary>
/// The clients of one route or one name of <c>Connect=</c> do not alternate between separate copies of data. The instances of a template
/// may have them if their file says so, by <c>%i</c> in the data's name or by <c>CheckPrimary=</c>.
/// </summary>
internal sealed class SplitDataRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var changed = outcome.Changed.Where(ServesData).ToLookup(job => UnitName.Prefix(job.Name));
        if (changed.Count == 0)
        {
            yield break;
        }

        var servers = outcome.Units.Values.Where(ServesData).ToLookup(job => UnitName.Prefix(job.Name));
        var connected = outcome.Units.Values.SelectMany(job => job.Application.Connections).Select(one => one.Service).ToHashSet();
        foreach (var job in changed.Select(units => units.First()))
        {
            string name = UnitName.Prefix(job.Name);
            foreach (var other in servers[name].Where(other => AreSeparate(job, other, outcome)).DistinctBy(other => other.Service))
            {
                string? route = job.Application.Routes.Intersect(other.Application.Routes).Select(one => $"Route={one}").FirstOrDefault();
                if (route is not null || connected.Contains(name))
                {
                    bool isReturning = HasUsedData(job) && (job.Service != other.Service || HasUsedData(other));
                    var violation = Describe(job, other, route ?? $"Connect={name}");
                    yield return isReturning ? violation with { Weight = Weight.Note } : violation;
                }
            }
        }

        bool HasUsedData(Job job) => DataClaim.DataOf(job).Any(claim => outcome.HasUsed(job, claim));
    }

    private static bool ServesData(Job job) => WriterRule.IsWriter(job)
        && job.Requirements.Service.EndpointPort is not null && DataClaim.DataOf(job).Any();

    private static bool AreSeparate(Job job, Job other, Outcome outcome)
    {
        bool isReplica = job.Service == other.Service && job.Requirements.Service.HasPrimary;
        bool namesSameData = DataClaim.DataOf(job).Intersect(DataClaim.DataOf(other)).Any();
        return job.Name != other.Name && !isReplica && !(namesSameData && outcome.Ties.AreTied(job, other));
    }

    private static Violation Describe(Job job, Job other, string line)
    {
        string cause = $"{job.Name} and {other.Name} have separate data in {DataClaim.DataOf(job).First().Setting}=, "
            + $"and the clients of {line} alternate between them";
        if (job.Service != other.Service)
        {
            return new(UnitName.Prefix(job.Name), $"{cause}: choose another name, or destroy {other.Name} first", job.Name);
        }

        if (DataClaim.DataOf(job).Intersect(DataClaim.DataOf(other)).All(claim => WriterRule.HasPathOfInstance(job, claim.Data!)))
        {
            return new(job.Service, $"{cause}: unless the program replicates its data, run one instance") { Weight = Weight.Note };
        }

        string advice = $"run one instance, or write %i into the data's name if the program replicates it{SharedDataRule.AdviseCache(job)}";
        return new(job.Service, $"{cause}: {advice}", job.Name) { Weight = Weight.IfNewUnlessRollback };
    }
}
