namespace Coreutil.Fleet.Registry.Records;

/// <summary>A stop of fleet in which the unit did not end in time, and was killed.</summary>
/// <param name="Time">By the clock of that machine. It only tells this stop from an earlier one.</param>
/// <param name="Setting">The setting that would give the unit more time, with its place.</param>
public sealed record ForcedStop(string Unit, string Machine, DateTimeOffset Time, string Setting)
{
    /// <summary>A command that follows an operation asks after each step.</summary>
    public static TimeSpan Kept { get; } = TimeSpan.FromHours(3);
}
