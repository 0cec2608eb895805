using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Supervision;
using Coreutil.Units;

namespace Coreutil.Supervisor.Requests;

/// <summary>One request to unitd: a line of JSON. A connection carries one request.</summary>
public sealed record UnitdRequest
{
    public required string Verb { get; init; }

    public ImmutableArray<string> Names { get; init; } = [];

    /// <summary>For <c>load</c>: the text of the unit.</summary>
    public string Text { get; init; } = "";

    public int Lines { get; init; } = 10;

    public bool IsFollowing { get; init; }

    /// <summary>For <c>journal</c>: the range of priorities, and whether only lines of this boot are shown.</summary>
    public int HighestPriority { get; init; } = Priorities.Emergency;

    public int LowestPriority { get; init; } = Priorities.Debug;

    public bool IsThisBoot { get; init; }

    public DateTimeOffset? Since { get; init; }

    public DateTimeOffset? Until { get; init; }

    public bool IsJson { get; init; }

    /// <summary>For <c>start</c> and <c>stop</c>: the answer comes when the jobs have ended, not when they are queued.</summary>
    public bool IsWaiting { get; init; }

    /// <summary>For <c>stop</c>: the result of the unit's last start is forgotten.</summary>
    public bool IsForgettingStart { get; init; }

    public long Generation { get; init; }

    public int Signal { get; init; } = Machine.Signals.Terminate;

    /// <summary>For <c>kill</c>: the main process, the control process, or all processes of the unit.</summary>
    public string Who { get; init; } = "all";

    /// <summary>True if patterns match inactive units too, and lists show them.</summary>
    public bool IsAll { get; init; }

    /// <summary>For <c>enable</c> and <c>mask</c>: a link that leads elsewhere is replaced.</summary>
    public bool IsForced { get; init; }
}

/// <summary>The reply: a line of JSON. For <c>journal</c>, the journal's lines follow it.</summary>
public sealed record UnitdReply
{
    /// <summary>The text of a reply to a ping while all units are being stopped.</summary>
    public const string Stopping = "stopping";

    public int ExitCode { get; init; }

    public string Text { get; init; } = "";

    public string Error { get; init; } = "";

    public ImmutableArray<UnitRow> Units { get; init; } = [];

    /// <summary>For lists of other things than units: the cells in the order of their columns.</summary>
    public ImmutableArray<ImmutableArray<string>> Rows { get; init; } = [];

    public ImmutableDictionary<string, string> Texts { get; init; } = ImmutableDictionary<string, string>.Empty;

    public UnitEnd? End { get; init; }

    /// <summary>For <c>processes</c>. Null in other replies.</summary>
    public ImmutableArray<int>? Processes { get; init; }

    /// <summary>For <c>ping</c>: the version of unitd's program, if it tells it.</summary>
    public string? Version { get; init; }

    public long Generation { get; init; }
}

[JsonSerializable(typeof(UnitdRequest))]
[JsonSerializable(typeof(UnitdReply))]
internal sealed partial class UnitdJson : JsonSerializerContext;
