using System.Text.Json;
using System.Text.Json.Serialization;
using Coreutil.Core.Files;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>A task with all that only fleetd can find out.</summary>
internal sealed record WorkOrder(DataTask Task, string StateDirectory)
{
    /// <summary>The path of each of the task's volumes and directories.</summary>
    public string[] Paths { get => field ?? []; init; }

    /// <summary>The cgroups of the running units that write them.</summary>
    public string[] Groups { get => field ?? []; init; }

    /// <summary>Why one of these units cannot be frozen, or null.</summary>
    public string? FreezeError { get; init; }

    /// <summary>By path in the container: the files of a volume that only the image declares, or null if they do not last.</summary>
    public Dictionary<string, string?> ImageVolumes { get => field ?? []; init; }

    public byte[]? Secret { get; init; }

    /// <summary>The <c>PATH</c> of fleetd, in which it has found restic.</summary>
    public string? SearchPath { get; init; }
}

/// <summary>The files through which fleetd and the process of a task talk.</summary>
internal sealed record WorkFolder(string Location)
{
    /// <summary>Exists from before a freeze until after its thaw, and lists the cgroups.</summary>
    public string FrozenFile => Path.Combine(Location, "frozen");

    public bool IsPausing => File.Exists(FrozenFile);

    private string OrderFile => Path.Combine(Location, "order");

    private string ResultFile => Path.Combine(Location, "result");

    public void WriteOrder(WorkOrder order)
    {
        Directory.CreateDirectory(Location, Disk.Private);
        AtomicFile.Write(OrderFile, JsonSerializer.SerializeToUtf8Bytes(order, WorkJson.Default.WorkOrder), durability: Durability.None);
    }

    /// <summary>Removes the file, because it has the secret.</summary>
    public WorkOrder TakeOrder()
    {
        byte[] json = File.ReadAllBytes(OrderFile);
        File.Delete(OrderFile);
        return JsonSerializer.Deserialize(json, WorkJson.Default.WorkOrder)!;
    }

    public void WriteResult(DataResult result)
    {
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(result, WorkJson.Default.DataResult);
        AtomicFile.Write(ResultFile, json, durability: Durability.OldOrNew);
    }

    public DataResult? ReadResult() =>
        File.Exists(ResultFile) ? JsonSerializer.Deserialize(File.ReadAllBytes(ResultFile), WorkJson.Default.DataResult) : null;
}

/// <summary>An error whose cause the engine must know.</summary>
internal sealed class DataFaultException(DataFault fault, string message, Exception? inner = null) : IOException(message, inner)
{
    public DataFault Fault => fault;

    /// <inheritdoc cref="DataResult.ExceedsPause"/>
    public bool ExceedsPause { get; init; }
}

/// <summary>The command has asked for something that does not exist, which says nothing about the store.</summary>
internal sealed class NoSnapshotException(string message) : IOException(message);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true, UseStringEnumConverter = true, WriteIndented = true)]
[JsonSerializable(typeof(WorkOrder))]
[JsonSerializable(typeof(DataResult))]
[JsonSerializable(typeof(Manifest))]
[JsonSerializable(typeof(CopyMark))]
internal sealed partial class WorkJson : JsonSerializerContext;
