using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Admission.Proposals;

/// <summary>One condition for the units of a cluster. <see cref="AdmissionRules"/> has the list.</summary>
internal interface IAdmissionRule
{
    /// <summary>The instances of a large service all have the same fault.</summary>
    int MostTexts => 10;

    /// <summary>
    /// Returns the violations in which a changed unit takes part. Each submit calls this, so it looks at the other units only if a changed
    /// one has a setting of the rule.
    /// </summary>
    IEnumerable<Violation> Find(Outcome outcome);
}

/// <param name="Key">Identifies the violation within its rule. It is the same before and after a command that does not worsen it.</param>
/// <param name="Text">Names the units, the cause and the next step.</param>
/// <param name="Unit">The changed unit that takes part.</param>
internal sealed record Violation(string Key, string Text, string? Unit = null)
{
    public Weight Weight { get; init; }

    /// <summary>For <see cref="Weight.UnlessAbandoned"/>: how to keep the data. The note of a command that goes on lacks it.</summary>
    public string? Advice { get; init; }

    /// <summary>Refuses a new or changed file. A stored one still starts, scales, takes a new secret and rolls back.</summary>
    public static Violation OfChangedFile(Job job, string text)
    {
        string written = SecretPins.Remove(new(UnitText.Read(job.Unit.Text))).Serialise();
        return new($"{job.Service} {UnitText.HashOf(written)}", text, job.Name) { Weight = Weight.IfNewUnlessRollback };
    }
}

internal enum Weight
{
    /// <summary>Refuses the command, unless the cluster has the violation already. Then the command adds no harm, and goes on.</summary>
    IfNew,

    /// <summary>The same, but a rollback goes on too, because nobody can add a line to its stored files.</summary>
    IfNewUnlessRollback,

    /// <summary>Refuses the command, because the change itself does the harm.</summary>
    Always,

    /// <summary>Leaves data behind, whose name is the key. Only a rollback, or <c>--abandon</c> with that name, goes on.</summary>
    UnlessAbandoned,

    /// <summary>The user may ignore it without harm.</summary>
    Note,
}
