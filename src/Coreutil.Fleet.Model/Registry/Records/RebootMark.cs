namespace Coreutil.Fleet.Registry.Records;

public enum RebootStage
{
    Draining,

    /// <summary>Only in this stage does the machine's assignment have the order.</summary>
    Ordered,

    /// <summary>The machine has left after the order.</summary>
    Away,
}

/// <summary>
/// The part of a drain that belongs to a reboot. It outlasts its operation until the machine is back or removed, so neither a timeout nor
/// an abort lets the next machine go.
/// </summary>
/// <param name="Instance">The <c>Instance</c> of the machine in the one boot that may end, so a repeated order does nothing.</param>
/// <param name="KeepsDrain">A user has drained the machine too.</param>
public sealed record RebootMark(string Operation, string Instance, RebootStage Stage, bool KeepsDrain)
{
    /// <summary>The units that were healthy on the machine at the order.</summary>
    public string[] Units { get => field ?? []; init; }
}
