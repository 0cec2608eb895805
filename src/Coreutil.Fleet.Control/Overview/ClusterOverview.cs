using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Overview;

/// <summary>The cluster as <c>fleetctl status</c> and the web page show it. The newest event is the first one. An unknown text is empty.</summary>
public sealed record ClusterOverview(ImmutableArray<MachineRow> Machines, ImmutableArray<UnitRow> Units, ImmutableArray<ClusterEvent> Events)
{
    /// <summary>The number and the phase of the last deployment, such as <c>3 done</c>.</summary>
    public string Deployment { get; init; } = "";

    /// <summary>The same for each earlier deployment that is still under way.</summary>
    public string[] OtherDeployments { get => field ?? []; init; }

    /// <summary>The commands that wait for their turn, the first one first.</summary>
    public IReadOnlyList<QueuedCommand>? WaitingCommands { get; init; }

    /// <summary>As <see cref="Deployment"/> for each deployment in the history, for the events.</summary>
    [JsonIgnore]
    public IEnumerable<string> Deployments { get; init; } = [];

    public EtcdHealth? Etcd { get; init; }

    public IReadOnlyList<HaltedDrain>? HaltedDrains { get; init; }

    public ClosedApp[] Maintenance { get => field ?? []; init; }

    /// <summary>The progress of a reboot that is under way or has ended lately, or null.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Reboot { get; init; }

    public IReadOnlyList<RouteRow>? Routes { get; init; }

    public IReadOnlyList<IngressRow>? Ingresses { get; init; }

    public IReadOnlyList<Alert>? Alerts { get; init; }

    /// <summary>The secret with the receiver of the alerts. Null while none are sent.</summary>
    public string? AlertSecret { get; init; }

    /// <summary>The number of wanted units, and the number of units in each state.</summary>
    public IReadOnlyDictionary<string, int> Counts => new OrderedDictionary<string, int>(
        UnitRow.States.Select(state => KeyValuePair.Create(state, Units.Count(unit => unit.CountsAs(state)))).Prepend(new("wanted", Units.Count(unit => unit.IsWanted))));
}

/// <param name="Name">The host name.</param>
public sealed record MachineRow(
    string Id, string Ip, string State, int Wanted, int Running, string Metadata, DateTimeOffset? LastSeen, string Name = "")
{
    public const string Up = "up";
    public const string Drained = "drained";
    public const string Lost = "lost";

    /// <summary>The machine's fleetd has ended, or the host of an etcd member lacks its fleetd.</summary>
    public const string Away = "away";

    /// <summary>The machine sends its heartbeats, but a part of it hangs.</summary>
    public const string Stalled = "stalled";
}

/// <summary>A unit on one machine, or a unit without a machine. A global unit has one row for each of its machines.</summary>
/// <param name="Data">Its volumes and state directories, with commas between them.</param>
public sealed record UnitRow(
    string Name, string Machine, [property: JsonPropertyName("wanted")] bool IsWanted, string State, int Restarts, string Detail,
    string App = "", string Warning = "", string Data = "", string Image = "")
{
    public const string Running = "running";
    public const string Pending = "pending";
    public const string Restarting = "restarting";
    public const string Failed = "failed";
    public const string Lost = "lost";
    public const string Starting = "starting";
    public const string Stopping = "stopping";

    /// <summary>The unit is wanted, but it has ended without a failure, or its start has not begun yet.</summary>
    public const string Inactive = "inactive";

    /// <summary>The unit is active, but not healthy.</summary>
    public const string Unready = "unready";

    /// <summary>The unit is healthy, but not the primary. It counts as running.</summary>
    public const string Standby = "standby";

    /// <summary>The unit is not wanted and does not run.</summary>
    public const string Stopped = "stopped";

    /// <summary>A condition has skipped a job, or the last run of a timer's service.</summary>
    public const string Skipped = "skipped";

    /// <summary>The last published state is from an earlier boot, or from before a stall of the machine.</summary>
    public const string Unknown = "unknown";

    public static ImmutableArray<string> States { get; } =
        [Running, Pending, Restarting, Unready, Failed, Lost, Starting, Stopping, Inactive, Stopped, Skipped, Unknown];

    /// <summary>For a pending unit: a short form of <see cref="Detail"/>.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Cause { get; init; }

    /// <summary>An operation starts or stops the unit at present, so it is no fault if it does not run.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsChanging { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsOfPreview { get; init; }

    /// <summary>The deadline of its preview, unless that is suspended.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public DateTimeOffset? Expires { get; init; }

    /// <summary>A unit that runs without being wanted, such as the service of a socket, must not make up for a wanted one that is down.</summary>
    public bool CountsAs(string state) => (State == Standby ? Running : State) == state && (IsWanted || state != Running);
}

/// <param name="By">Who has made the change. Empty for an event that the leader has seen.</param>
public sealed record ClusterEvent(DateTimeOffset Time, string Unit, string Machine, string Text, string By = "");

/// <summary>The value of one key below <c>x-events</c> or <c>x-changes</c>. A later batch has a higher number.</summary>
public sealed record EventBatch(ulong Number, ImmutableArray<ClusterEvent> Events);

/// <summary>One message of the stream to a web page. The page removes the old rows, and then adds the new ones.</summary>
public sealed record OverviewChange(
    bool CanWrite, IEnumerable<MachineRow> OldMachines, IEnumerable<MachineRow> NewMachines, IEnumerable<UnitRow> OldUnits, IEnumerable<UnitRow> NewUnits,
    IReadOnlyDictionary<string, int> Counts, ImmutableArray<ClusterEvent> Events, EtcdHealth? Etcd)
{
    /// <inheritdoc cref="ClusterOverview.Deployment"/>
    public string Deployment { get; init; } = "";

    public IReadOnlyList<RouteRow>? Routes { get; init; }

    public IReadOnlyList<IngressRow>? Ingresses { get; init; }

    public IReadOnlyList<Alert>? Alerts { get; init; }

    public string? AlertSecret { get; init; }

    public static OverviewChange Between(ClusterOverview before, ClusterOverview after, bool canWrite) => new(
        canWrite, before.Machines.Except(after.Machines), after.Machines.Except(before.Machines), before.Units.Except(after.Units), after.Units.Except(before.Units),
        after.Counts, after.Events, after.Etcd)
    {
        Deployment = after.Deployment,
        Routes = after.Routes,
        Ingresses = after.Ingresses,
        Alerts = after.Alerts,
        AlertSecret = after.AlertSecret,
    };
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(ClusterOverview))]
[JsonSerializable(typeof(OverviewChange))]
[JsonSerializable(typeof(EventBatch))]
public sealed partial class OverviewJson : JsonSerializerContext;
