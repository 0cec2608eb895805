using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Previews.Rules;

/// <summary>One thing that a unit of a preview, or of an isolated application, has in common with a permanent unit.</summary>
/// <param name="Kind">A host, service, secret or directory.</param>
/// <param name="Name">The word with which <c>--share</c> states that it is meant.</param>
/// <param name="Risk">Continues "so".</param>
internal sealed record Sharing(Job Borrower, Job Owner, string Kind, string Name, string Risk)
{
    /// <summary>Null if the preview only could do harm.</summary>
    public Harm? Harm { get; init; }

    /// <summary>Names all things at once, so that one option ends the refusal.</summary>
    public static Violation RefuseAll(string heading, Sharing[] things)
    {
        string list = string.Concat(things.Select(one => $"\n  {one}"));
        string text = $"{heading}:{list}\nGive it its own, or add {OptionFor(things)} for what is meant";
        return new(Key: "", text, things[0].Borrower.Name) { Weight = Weight.Always };
    }

    public static string OptionFor(params Sharing[] things) =>
        $"--share {ShellWord.QuoteIfNeeded(string.Join(',', things.Select(one => one.Name).Distinct()))}";

    public override string ToString()
    {
        string owner = Owner.App is { } app ? $"the permanent application {app}" : $"the permanent unit {Owner.Service}";
        return $"{Borrower.Service} shares the {Kind} {Name} with {owner}, so {Risk}";
    }
}

internal enum Harm
{
    TakesVisitors,
    DeletesFiles,
}
