using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Engine.Runners;

/// <summary>The next thing that the engine does for an <see cref="Operation"/>.</summary>
internal abstract record OperationAction
{
    private OperationAction()
    {
    }

    /// <summary>What a machine must have for the present step.</summary>
    public Preparation? Preparation { get; init; }

    /// <param name="Timeout">The operation fails with the reason after this time. Null: the awaited work has its own limit.</param>
    public sealed record Wait(OperationReason Reason, TimeSpan? Timeout = null) : OperationAction
    {
        /// <summary>How the operation goes on after the timeout. Null: it fails.</summary>
        public Operation? Otherwise { get; init; }
    }

    /// <param name="MustHoldFor">The runner acts only when this has been the answer of each pass for so long.</param>
    public sealed record Advance(Operation Next, TimeSpan MustHoldFor = default) : OperationAction
    {
        /// <summary>The machine whose baseline is no longer needed, or null.</summary>
        public string? Recovered { get; init; }
    }

    public sealed record BeginRestart(Restart? Present, Restart Restart) : OperationAction;

    public sealed record BeginMove(Move Move) : OperationAction;

    /// <inheritdoc cref="Advance"/>
    public sealed record ChangeDrain(string Machine, Drain? Present, Drain? Wanted, TimeSpan MustHoldFor = default) : OperationAction
    {
        /// <summary>Returns what is stored before the order of a reboot. It is a function, because most passes do not write.</summary>
        public Func<Baseline>? Measure { get; init; }
    }

    /// <summary>Launches a unit that is only loaded, and then advances. A job forgets its run before.</summary>
    public sealed record Relaunch(Job Job, Operation Next) : OperationAction;

    /// <summary>Makes these writes, and then advances. A second engine may repeat them.</summary>
    public sealed record ChangeUnits(
        string[] Destroyed, IReadOnlyDictionary<string, StoredUnit> Created, string[] Launched, Operation Next) : OperationAction;
}
