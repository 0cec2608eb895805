using Coreutil.Fleet.Admission;
using Coreutil.Tests.Fleet.Simulation.Applications;

namespace Coreutil.Tests.Fleet.Admission;

public enum Ruling
{
    Accepted,
    Noted,
    Refused,
}

internal static class Rulings
{
    /// <summary>Returns what the rule with these words has decided. A refusal by another rule fails the test.</summary>
    public static Ruling About(this Verdict verdict, string words)
    {
        if (verdict.Refusal is { } refusal)
        {
            refusal.Says(words);
            return Ruling.Refused;
        }

        return verdict.Notes.Any(note => note.Contains(words, StringComparison.Ordinal)) ? Ruling.Noted : Ruling.Accepted;
    }
}
