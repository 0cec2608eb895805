using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace Coreutil.Fleet.Registry.Records;

/// <param name="Action">A <see cref="StepAction"/>.</param>
/// <param name="Units">One unit, or the units that move together. A step of a reboot may have none.</param>
/// <param name="Machine">The machine of the step, or the destination of a move.</param>
public sealed record OperationStep(string Action, ImmutableArray<string> Units, string? Machine = null)
{
    /// <summary>The machine that a move leaves.</summary>
    public string? From { get; init; }

    /// <summary>The extra instance that serves during a move or a restart.</summary>
    public string? Extra { get; init; }

    /// <summary>Says why the unit lacks the extra instance that its file asks for.</summary>
    public string? Warning { get; init; }

    /// <summary>A remark for people, such as the reason why a unit is skipped.</summary>
    public string? Note { get; init; }

    /// <summary>The <c>Instance</c> of the machine in the boot that a reboot ends.</summary>
    public string? Instance { get; init; }

    [JsonIgnore]
    public string Unit => Units.FirstOrDefault("");

    /// <summary>The same for one step at any stage.</summary>
    [JsonIgnore]
    public string Key => $"{Action} {Unit} {From} {Machine}";

    public static OperationStep Skip(string unit, string reason) => new(StepAction.Skip, [unit]) { Note = reason };
}

/// <summary>These are texts and no enumeration, so that a client can read the steps of a later release.</summary>
public static class StepAction
{
    public const string Create = "create";
    public const string Replace = "replace";
    public const string Destroy = "destroy";

    /// <summary>The unit becomes a part of an application.</summary>
    public const string Adopt = "adopt";

    /// <summary>The desired state becomes "launched".</summary>
    public const string Launch = "launch";
    public const string Stop = "stop";
    public const string Start = "start";
    public const string Move = "move";

    /// <summary>The way back of a move that has failed.</summary>
    public const string Return = "return";

    /// <summary>The unit does not change, but must work.</summary>
    public const string Check = "check";
    public const string Skip = "skip";
    public const string Reboot = "reboot";

    /// <summary>The machine has rebooted, and its member and units must work again.</summary>
    public const string Recover = "recover";
}
