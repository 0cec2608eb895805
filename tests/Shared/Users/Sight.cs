using System.Collections.Immutable;

namespace Coreutil.Tests.Shared.Users;

/// <summary>A unit as the API lists it.</summary>
/// <param name="Owner">Null after a forgotten <c>--app</c>.</param>
internal sealed record ListedUnit(string Name, string? Owner, string Desired, string? Machine, string Text)
{
    public Tag Tag { get; } = Tag.In(Text);

    public bool IsLaunched => Desired == "launched";

    public bool IsTemplate => Name.Has("@.");

    /// <summary>The name without its instance and its type.</summary>
    public string Stem => Name.Split('@', '.')[0];

    public bool IsInstanceOf(ListedUnit template) => !IsTemplate && Name.Has("@") && Stem == template.Stem;
}

internal enum ProgramState
{
    Running,

    /// <summary>It has ended by itself.</summary>
    Ended,
    Killed,
}

/// <summary>What a program has reported at its start, and what has become of it.</summary>
/// <param name="Serial">Counts the starts in the cluster from 1. The program appends it to its data.</param>
/// <param name="Data">The volume or directory that the program has really got, or empty.</param>
/// <param name="Found">The last serial number in that data, or 0.</param>
/// <param name="Secret">The value of its secret, or empty.</param>
/// <param name="Beside">The programs that were running at that moment.</param>
internal sealed record ProgramStart(int Serial, string Unit, string Machine, Tag Tag, string Data, int Found, string Secret, int[] Beside)
{
    public ProgramState State { get; init; }

    public bool IsOfRun => Unit.Has("-run-");

    public override string ToString() =>
        $"#{Serial} {Unit} v{Tag.Version} on {Machine}" + (Data.Length == 0 ? "" : $" ({Data} after #{Found})");
}

/// <summary>The cluster at one moment.</summary>
/// <param name="Off">The machine without power, or null.</param>
internal sealed record Sight(ListedUnit[] Units, ProgramStart[] Starts, string? Off, ImmutableHashSet<string> Drained)
{
    /// <summary>The programs that ran on a machine at the end of its drain. Their move may have begun.</summary>
    public ImmutableHashSet<int> Undrained { get; init; } = [];

    public IEnumerable<ProgramStart> Running => Starts.Where(start => start.State == ProgramState.Running);

    public bool HasAllMachines => Off is null && Drained.IsEmpty;

    public ProgramStart this[int serial] => Starts[serial - 1];

    public ListedUnit? Find(string? name) => Array.Find(Units, unit => unit.Name == name);

    public ListedUnit[] UnitsOf(string app) => Array.FindAll(Units, unit => unit.Tag.App == app);

    public bool TakesUnits(string machine) => machine != Off && !Drained.Contains(machine);

    public bool IsOff(ListedUnit unit) => Off is not null && unit.Machine == Off;

    public bool Runs(ListedUnit unit) =>
        Running.Any(start => start.Unit == unit.Name && start.Tag == unit.Tag && start.Machine == (unit.Machine ?? start.Machine));
}

internal static class Texts
{
    public static bool Has(this string text, string part) => text.Contains(part, StringComparison.Ordinal);
}
