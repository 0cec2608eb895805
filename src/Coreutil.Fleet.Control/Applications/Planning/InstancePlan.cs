using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Applications.Planning;

/// <summary>The files of a deployment with <c>Instances=</c> carried out. It chooses the same instances as a scale.</summary>
/// <param name="Files">The given files without that setting, and a file for each new instance.</param>
/// <param name="Surplus">The instances beyond the counts.</param>
/// <param name="Counted">The templates with a count.</param>
internal sealed record InstancePlan(Dictionary<string, StoredUnit> Files, List<string> Surplus, HashSet<string> Counted)
{
    public static (InstancePlan Plan, string? Refusal) For(IReadOnlyDictionary<string, StoredUnit> given, ClusterState state)
    {
        var plan = new InstancePlan(new(given), [], []);
        foreach (var (name, stored) in given)
        {
            var file = new UnitFile(UnitText.Read(stored.Text));
            if (InstanceCount.Read(file) is { } count && plan.Add(name, InstanceCount.Remove(file), count, state) is { } refusal)
            {
                return (plan, $"{name}: {refusal}");
            }
        }

        return (plan, null);
    }

    private string? Add(string template, UnitFile file, string value, ClusterState state)
    {
        if (UnitName.IsInstance(template))
        {
            return "Instances= replaces the files and links of instances: keep only the template";
        }

        if (!UnitName.IsTemplate(template))
        {
            return "Instances= needs a template: put an @ before the dot of the file's type";
        }

        if (InstanceCount.Parse(value) is not { } count)
        {
            return InstanceCount.DescribeInvalid(value);
        }

        if (Files.Keys.FirstOrDefault(name => UnitName.Template(name) == template && InstanceNumber.Of(name) is not null) is { } link)
        {
            return $"Instances= replaces the files and links of numbered instances: remove that of {link}";
        }

        string text = file.Serialise();
        var stored = new StoredUnit(UnitText.HashOf(text), text);
        var heirs = Renames.FindHeirs(template, stored, state.Jobs.Values.Where(job => !Files.ContainsKey(job.Service)));
        var scale = new OperationRequest(OperationKind.Scale) { Units = [template], Count = count, Files = [new(template)] };
        string[] peers = [.. FindMissingPeers(template, count, state)];
        var (steps, refusal) = ScalePlan.For(scale, state with { Deployments = [] }, heirs.Union(peers));
        if (refusal is null && peers.Except(steps.Select(step => step.Unit)).Any())
        {
            // Other numbers fill the count, so they must make room.
            (steps, refusal) = ScalePlan.For(scale with { Count = count - peers.Length }, state with { Deployments = [] }, heirs);
        }

        var units = steps.ToLookup(step => step.Action, step => step.Unit);
        foreach (string name in units[StepAction.Create].Union(peers).Append(template))
        {
            Files[name] = stored;
        }

        Surplus.AddRange(units[StepAction.Destroy]);
        Counted.Add(template);
        return refusal ?? OperationRules.WhyTooMany(Files.Count);
    }

    /// <summary>Returns the destroyed instances that a new cluster would get, and that a file names in <c>MachineOf=</c>.</summary>
    private IEnumerable<string> FindMissingPeers(string template, int count, ClusterState state) => Files
        .Where(file => file.Value.Text.Contains(UnitName.Prefix(template), StringComparison.Ordinal))
        .SelectMany(file => Job.Planned(file.Key, file.Value, TargetState.Launched).Requirements.Peers)
        .Where(peer => UnitName.Template(peer) == template && !state.Jobs.ContainsKey(peer))
        .Where(peer => InstanceNumber.Of(peer) is { } number && number >= 1 && number <= count)
        .Distinct();
}
