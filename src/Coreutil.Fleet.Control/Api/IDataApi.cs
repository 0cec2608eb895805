using System.Text.Json.Serialization;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Api;

/// <summary>The records of data. No method changes a file. A refusal is a <see cref="FleetApiException"/>.</summary>
public interface IDataApi : IBackupsApi
{
    /// <summary>fleet 1.0 has no records.</summary>
    /// <param name="withSizes">Asks the machines, which takes a while. Only a fleetd can do that.</param>
    Task<DataCopy[]> ListDataAsync(bool withSizes, CancellationToken cancel);

    /// <summary>Returns the wanted units that lack their data, or will lack it once the engine has placed them.</summary>
    Task<DataNotice[]> ListDataNoticesAsync(CancellationToken cancel);

    /// <summary>Chooses a unit's copy. The engine then moves the units that have another.</summary>
    Task<DataChoiceResult> UseDataAsync(DataChoice choice, CancellationToken cancel);

    /// <summary>Returns the copies that were forgotten.</summary>
    Task<DataCopy[]> ForgetDataAsync(DataSelection selection, CancellationToken cancel);
}

/// <param name="Data">The <see cref="Jobs.DataPlace.Key"/>.</param>
/// <param name="State"><c>current</c>, <c>begun-empty</c>, <c>begun-older</c> or <c>older</c>.</param>
/// <param name="LastUsed">When the last unit left the copy or, while it is in use, came to it.</param>
/// <param name="Bytes">Null if the copy was not measured.</param>
public sealed record DataCopy(
    string Data, string MachineId, string State, DataUser[] Users, bool InUse, DateTimeOffset LastUsed, long? Bytes = null)
{
    public const string Current = "current";
    public const string Older = "older";

    /// <summary>A user has forgotten or removed the machine.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsLost { get; init; }

    /// <summary>The bytes of the files that restores and moves have set aside there, by their paths, if measured.</summary>
    public Dictionary<string, long?>? SetAside { get; init; }
}

public sealed record DataUser(string Unit, string? App = null)
{
    /// <inheritdoc cref="Registry.Data.DataUse.KeepsName"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool KeepsName { get; init; }

    /// <summary>The unit never starts without this data. The file of a deployed unit need not say so.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsStrict { get; init; }

    /// <summary>When the unit left this copy. Null while it is there.</summary>
    public DateTimeOffset? Left { get; init; }
}

/// <param name="IsEmpty">The unit begins anew. Such a choice has no machine.</param>
/// <param name="IsForced">Accepts a machine without a recorded copy, because a user has put the files there.</param>
public sealed record DataChoice(string Unit, string? MachineId = null, bool IsEmpty = false, bool IsForced = false);

/// <param name="Warnings">What the chosen copy may lack.</param>
public sealed record DataChoiceResult(string[] Warnings)
{
    /// <summary>The unit's file excludes the chosen machine, so the unit gets there only after a deployment.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool NeedsNewFile { get; init; }
}

/// <param name="HasFiles">Null if the machine cannot tell.</param>
public sealed record DataPresence(bool? HasFiles = null);

/// <param name="Name">A unit, or the key of one volume or directory.</param>
/// <param name="MachineId">Null selects all copies.</param>
public sealed record DataSelection(string Name, string? MachineId = null);
