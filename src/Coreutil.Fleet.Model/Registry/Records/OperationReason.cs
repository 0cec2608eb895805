using Coreutil.Core.Go;

namespace Coreutil.Fleet.Registry.Records;

/// <summary>Why an operation waits or has failed. Programs decide by the code, and people read the text.</summary>
/// <param name="Code">A <see cref="ReasonCode"/>.</param>
/// <param name="Unit">The unit to look at, if that is known.</param>
public sealed record OperationReason(string Code, string Text, string? Unit = null, string? Machine = null)
{
    public static OperationReason Aborted { get; } = new(ReasonCode.Aborted, "a user aborted it");

    /// <summary>Returns the reason of a stored record, which has no code before 0.4.0.</summary>
    public static OperationReason Of(string? code, string text) => new(code ?? ReasonCode.Unknown, text);

    public OperationReason After(TimeSpan timeout) => this with { Text = $"{Text} (after {GoDuration.Format(timeout)})" };
}

/// <summary>docs/reference/operations.md explains the codes. They are texts, so that a client can read those of a later release.</summary>
public static class ReasonCode
{
    public const string UnitFailed = "unit-failed";
    public const string NotHealthy = "not-healthy";
    public const string NotPrepared = "not-prepared";
    public const string StopRefused = "stop-refused";
    public const string NotStopped = "not-stopped";
    public const string NoMachine = "no-machine";
    public const string MachineLost = "machine-lost";
    public const string UnitsStay = "units-stay";
    public const string Incomplete = "incomplete";
    public const string Conflict = "conflict";
    public const string Aborted = "aborted";
    public const string RegistryError = "registry-error";
    public const string Unknown = "unknown";
}
