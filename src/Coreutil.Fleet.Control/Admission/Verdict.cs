namespace Coreutil.Fleet.Admission;

/// <param name="Refusal">Null if the command may go on.</param>
public sealed record Verdict(string? Refusal = null)
{
    /// <summary>The unit that is refused, if the refusal concerns one.</summary>
    public string? Unit { get; init; }

    public string[] Warnings { get => field ?? []; init; }
}
