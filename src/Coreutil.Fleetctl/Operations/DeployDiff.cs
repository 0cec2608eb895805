using System.Text;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using DiffPlex.DiffBuilder;
using DiffPlex.DiffBuilder.Model;

namespace Coreutil.Fleetctl.Operations;

/// <summary>What a deployment does to one unit, or to several instances alike.</summary>
/// <param name="From">The hash of the old file. Null: the unit is created.</param>
/// <param name="To">The hash of the new file. Null: the unit is destroyed.</param>
internal sealed record FileChange(string Unit, string? From, string? To)
{
    public static IEnumerable<FileChange> Of(DeployPlan plan) =>
    [
        .. plan.Steps.Where(step => step.Machine is null).Select(step => new FileChange(step.Unit, step.From, step.To)),
        .. plan.Removals.Select(removal => new FileChange(removal.Unit, removal.From, To: null)),
    ];

    /// <summary>Gives the same change of several instances the name of their template.</summary>
    public static IEnumerable<FileChange> Join(IEnumerable<FileChange> changes) => changes.Distinct()
        .GroupBy(change => change with { Unit = Instance.ServiceOf(change.Unit) })
        .Select(same => same.Count() == 1 ? same.First() : same.Key);
}

/// <summary>Shows the changed lines of unit files, each below its section.</summary>
internal static class DeployDiff
{
    /// <param name="texts">The files by their hashes.</param>
    public static string Format(IEnumerable<FileChange> changes, IReadOnlyDictionary<string, string> texts)
    {
        var diff = new StringBuilder();
        foreach (var (unit, from, to) in changes.Where(change => change.From != change.To))
        {
            diff.Append($"\n--- {unit} {DeployRun.ShortHash(from)}\n+++ {unit} {DeployRun.ShortHash(to)}\n");
            if (TextOf(from) is { } before && TextOf(to) is { } after)
            {
                AppendLines(diff, InlineDiffBuilder.Diff(before, after, ignoreWhiteSpace: false).Lines);
            }
            else
            {
                diff.Append("The registry does not have this version any more.\n");
            }
        }

        return diff.ToString();

        string? TextOf(string? hash) => hash is null ? "" : texts.GetValueOrDefault(hash);
    }

    private static void AppendLines(StringBuilder diff, IEnumerable<DiffPiece> lines)
    {
        string? untoldSection = null;
        foreach (var line in lines.Where(line => line.Text.Length > 0))
        {
            bool isChanged = line.Type != ChangeType.Unchanged;
            if (line.Text.StartsWith('['))
            {
                untoldSection = isChanged ? null : $" {line.Text}\n";
            }

            if (isChanged)
            {
                diff.Append(untoldSection).Append(line.Type == ChangeType.Deleted ? '-' : '+').Append(line.Text).Append('\n');
                untoldSection = null;
            }
        }
    }
}
