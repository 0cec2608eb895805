using Coreutil.Fleet.Admission.Proposals;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>Two units that may get the same machine give their containers different names.</summary>
internal sealed class ContainerNameRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        foreach (var (job, name, others) in outcome.FindContainerUsers(container => [container.Name]))
        {
            if (others.FirstOrDefault() is { } other)
            {
                string text = $"{job.Name} and {other.Name} would replace each other's container {name}: change ContainerName=";
                yield return new($"{job.Name} {name}", text, job.Name);
            }
        }
    }
}
