using System.Text.Json;
using System.Text.Json.Serialization;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Firewall;

/// <summary>What a new fleetd needs to keep the ports closed while the store does not answer.</summary>
/// <param name="Key">The fingerprint of this machine's key, which a join of another cluster replaces.</param>
/// <param name="Machines">The addresses of the roster.</param>
/// <param name="Seen">The ports that the engine has last published for each unit with its own <c>docker run</c>.</param>
internal sealed record FilterRecord(string Key, PrivatePorts Setting, string[] Machines, Dictionary<string, SeenPort[]> Seen)
{
    private const string RecordName = "private-ports.json";

    /// <summary>fleetd only writes this file. The host's own rules may include it.</summary>
    private const string ScriptName = "private-ports.nft";

    /// <summary>The texts of those units, because the container of one may outlive it and this fleetd. Null before 0.7.0.</summary>
    public Dictionary<string, string>? Units { get; init; }

    public static bool IsIn(string directory) => File.Exists(Path.Combine(directory, RecordName));

    public static FilterRecord? Read(string directory) =>
        OperationJson.TryRead(SmallFile.TryReadText(Path.Combine(directory, RecordName)), FilterJson.Default.FilterRecord);

    public static void Delete(string directory)
    {
        File.Delete(Path.Combine(directory, ScriptName));
        File.Delete(Path.Combine(directory, RecordName));
    }

    /// <summary>Returns null if the ports are open. A store that has lost the setting opens nothing.</summary>
    /// <param name="roster">Null until the store has answered.</param>
    public static FilterRecord? Follow(FilterRecord? last, Roster? roster, Host own)
    {
        if (roster is null || (roster.PrivatePorts is null && !roster.Hosts.ContainsKey(own.Id)))
        {
            return last;
        }

        var setting = roster.PrivatePorts ?? (last?.Key == own.Fingerprint ? last.Setting : PrivatePorts.Off);
        var machines = roster.Hosts.Values.Where(host => !host.IsRemoved).Select(host => host.Address);
        return setting.IsOn ? new(own.Fingerprint, setting, [.. machines], last?.Seen ?? []) { Units = last?.Units } : null;
    }

    public void Write(string directory, string script)
    {
        string json = JsonSerializer.Serialize(this, FilterJson.Default.FilterRecord);
        AtomicFile.WriteAllText(Path.Combine(directory, RecordName), json, Durability.OldOrNew);
        AtomicFile.WriteAllText(Path.Combine(directory, ScriptName), script);
    }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(FilterRecord))]
internal sealed partial class FilterJson : JsonSerializerContext;
