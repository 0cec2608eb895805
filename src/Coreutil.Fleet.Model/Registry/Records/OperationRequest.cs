using System.Text.Json.Serialization;

namespace Coreutil.Fleet.Registry.Records;

/// <summary>Asks for a restart, a scale, a rebalance, a drain or a reboot.</summary>
public sealed record OperationRequest(OperationKind Kind)
{
    /// <summary>The most units of one restart or scale, because an operation is one value in etcd.</summary>
    public const int MaxUnits = 1000;

    /// <summary>Chosen by the client, so that a repeated request begins no second operation.</summary>
    public string? Id { get; init; }

    /// <summary>The units to restart, or the template to scale.</summary>
    public string[] Units { get => field ?? []; init; }

    /// <summary>The machines to drain or to reboot.</summary>
    public string[] Machines { get => field ?? []; init; }

    /// <summary>The instances of a scale, or the most moves of a rebalance.</summary>
    public int? Count { get; init; }

    /// <summary>For the new instances of a scale: their own files, and a template that the cluster lacks.</summary>
    public DeployFile[] Files { get => field ?? []; init; }

    public StopLimits Limits { get => field ?? StopLimits.Default; init; }

    /// <summary>The time for which a unit of a restart or a scale must stay up.</summary>
    public TimeSpan Wait { get; init; }

    /// <summary>A restart fails if its unit may not stop now, and a scale does not wait for its starts.</summary>
    public bool IsImmediate { get; init; }

    public bool IsDryRun { get; init; }

    /// <summary>A restart skips what is no launched service. Another command may have changed a unit since the client chose it.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool OnlyServices { get; init; }

    /// <summary>A reboot skips the machines that need none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool OnlyIfRequired { get; init; }

    /// <summary>A reboot may take down a site, a single database, or an etcd of fewer than three members.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool AcceptsOutages { get; init; }

    /// <summary>A reboot does not wait for what is still down after an earlier reboot, setup or removal.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool AcceptsMissing { get; init; }

    /// <summary>A reboot takes it that its machines run no member of etcd whose machine is unknown.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IgnoresUnplaced { get; init; }

    /// <summary>The JSON reader lets null into lists.</summary>
    [JsonIgnore]
    public bool HasNull => Units.Contains(null) || Machines.Contains(null) || Files.Contains(null);
}

/// <summary>A unit file by its text, or by its hash if the registry has it.</summary>
public sealed record DeployFile(string Name, string? Text = null, string? Hash = null);
