using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Admission;

/// <summary>A command that names its units one by one, as <c>start</c>, <c>scale</c> and <c>destroy</c> do.</summary>
public sealed record AdmissionRequest
{
    /// <summary>The units to create, replace or start.</summary>
    public string[] Units { get => field ?? []; init; }

    /// <summary>The local files of those units, and of their templates. Their local paths need no checksums yet.</summary>
    public DeployFile[] Files { get => field ?? []; init; }

    /// <summary>Null: a present unit keeps its desired state, and a new one is inactive.</summary>
    public string? DesiredState { get; init; }

    /// <summary>The files also replace those of present units.</summary>
    public bool IsReplacing { get; init; }

    public string[] Remove { get => field ?? []; init; }

    public string? WhyMalformed()
    {
        if (Units.Contains(null) || Files.Contains(null) || Remove.Contains(null))
        {
            return "a list of the request has null in it";
        }

        bool isValid = DesiredState is null || TargetStateNames.Parse(DesiredState) is not null;
        return isValid ? null : $"invalid desired state \"{DesiredState}\": expect inactive, loaded or launched";
    }

    /// <summary>Leaves out the units without a valid name or file, because the request that creates them reports that.</summary>
    public Proposal ProposalOn(RegistrySnapshot snapshot)
    {
        var target = TargetStateNames.Parse(DesiredState);
        var files = Files.DistinctBy(file => file.Name).ToDictionary(file => file.Name, Read);
        var changed = new List<Job>();
        foreach (string name in Units.Distinct().Where(name => UnitName.Refusal(name) is null))
        {
            if (ChooseFile(name, target, files, snapshot) is { } file)
            {
                changed.Add(Proposal.UnitOf(name, file, target, snapshot));
            }
        }

        return new(snapshot, changed) { Removed = Remove };
    }

    private static StoredUnit? Read(DeployFile file) => file.Text is { } text && UnitName.Refusal(file.Name) is null
        ? UnitText.FromOptions(file.Name, [.. UnitText.Read(text).Select(LocalFetch.AsUploaded)]).Unit
        : null;

    /// <summary>Chooses the same file as fleetctl does (fleet.md §7).</summary>
    private StoredUnit? ChooseFile(string name, TargetState? target, Dictionary<string, StoredUnit?> files, RegistrySnapshot snapshot)
    {
        string template = Instance.ServiceOf(name);
        if (!snapshot.Jobs.TryGetValue(name, out var present))
        {
            return files.GetValueOrDefault(name) ?? snapshot.Jobs.GetValueOrDefault(template)?.Unit ?? files.GetValueOrDefault(template);
        }

        // A command replaces a unit only in a state that it can set itself.
        bool isReplaced = IsReplacing && present.TargetState <= (target ?? TargetState.Inactive);
        return isReplaced ? files.GetValueOrDefault(name) ?? files.GetValueOrDefault(template) ?? present.Unit : present.Unit;
    }
}
