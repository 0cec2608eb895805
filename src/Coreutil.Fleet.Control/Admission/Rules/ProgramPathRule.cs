using System.Text.RegularExpressions;
using Coreutil.Core.Files;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>A unit that calls one of our programs in /usr/bin finds it there, on each machine that may get the unit.</summary>
internal sealed partial class ProgramPathRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        if (outcome.Proposal.Before.Machines.Values.All(machine => machine.LackingPaths.IsEmpty))
        {
            yield break;
        }

        var scheduled = outcome.Changed.Where(job => job.TargetState != TargetState.Inactive);
        foreach (var job in scheduled.DistinctBy(job => (job.Service, job.Unit.Hash)))
        {
            foreach (string path in ListCalledPaths(job))
            {
                var lacking = Array.FindAll(outcome.MachinesFor(job), machine => machine.LackingPaths.Contains(path));
                if (lacking.Length > 0)
                {
                    yield return new($"{job.Service} {path}", Describe(job, path, lacking), job.Name) { Weight = Weight.Note };
                }
            }
        }
    }

    private static IEnumerable<string> ListCalledPaths(Job job) => UnitText.Read(job.Unit.Text)
        .Where(option => option.Section == "Service" && option.Name.StartsWith("Exec", StringComparison.Ordinal))
        .SelectMany(option => SystemPath().Matches(option.Value), (_, path) => path.Value)
        .Distinct();

    private static string Describe(Job job, string path, MachineState[] lacking)
    {
        string others = lacking.Length > 1 ? $" and {lacking.Length - 1} more" : "";
        string cause = $"{job.Name} calls {path}, which is missing or another program on {lacking[0].PublicIp}{others}";
        return $"{cause}: {ProgramLinks.Remedy}";
    }

    [GeneratedRegex(@"(?<![\w/.])/usr/bin/[\w.-]+")]
    private static partial Regex SystemPath();
}
