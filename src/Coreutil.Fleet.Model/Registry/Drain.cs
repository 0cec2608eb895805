using System.Text.Json.Serialization;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Registry;

/// <summary>The mark of a machine that takes no new units and gives its units away.</summary>
/// <param name="Failure">Why the engine has halted the drain. The machine still takes no units, but it keeps those that it has.</param>
public sealed record Drain(StopLimits Limits, string? Failure = null)
{
    /// <summary>The <see cref="ReasonCode"/> of the failure.</summary>
    public string? Code { get; init; }

    /// <summary>The finished moves.</summary>
    public OperationStep[]? Moved { get; init; }

    /// <summary>The machine was away when the drain began, so its absence is no failure.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool WasAway { get; init; }

    public RebootMark? Reboot { get; init; }

    /// <summary>The machine may go down at any moment, or is down.</summary>
    [JsonIgnore]
    public bool IsRebooting => Reboot is { Stage: not RebootStage.Draining };

    public Drain At(RebootStage stage) => this with { Reboot = Reboot! with { Stage = stage } };
}

/// <summary>A drain that the engine has halted, as reports show it.</summary>
public sealed record HaltedDrain(string Machine, string Reason, string? Code = null)
{
    public static HaltedDrain[] Among(IReadOnlyDictionary<string, Drain> drains) =>
    [
        .. drains.Where(drain => drain.Value.Failure is not null)
            .Select(drain => new HaltedDrain(drain.Key, drain.Value.Failure!, drain.Value.Code)),
    ];
}
