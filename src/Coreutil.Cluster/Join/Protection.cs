using System.Text.Json;
using System.Text.Json.Serialization;
using Coreutil.Fleet.Settings;

namespace Coreutil.Cluster.Join;

/// <summary>The settings that protect a cluster only if all its machines have them. Each join and each restore passes them on.</summary>
/// <param name="Keys">The protected keys beside those of fleet, which every member protects by default.</param>
/// <param name="FenceMargin">Null without <c>fence</c>.</param>
public sealed record Protection(string[] Keys, TimeSpan? FenceMargin)
{
    public static string KeysOfFleet { get; } = new FleetConfig().EtcdKeyPrefix.TrimEnd('/');

    public static Protection None { get; } = new([], null);

    [JsonIgnore]
    public bool IsNone => Keys.Length == 0 && FenceMargin is null;

    /// <param name="protectedKeys">The value of etcd's <c>--protected-keys</c>.</param>
    public static Protection Of(string protectedKeys, FleetConfig fleet)
    {
        var keys = protectedKeys.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            .Select(key => $"/{key.Trim('/')}");
        return new([.. keys.Except([KeysOfFleet])], fleet.Fence ? fleet.FenceMargin : null);
    }

    /// <summary>Returns the part of this protection that the other one lacks.</summary>
    public Protection Beyond(Protection other) => new([.. Keys.Except(other.Keys)], other.FenceMargin is null ? FenceMargin : null);

    public override string ToString() =>
        string.Join(" and ", Keys.Select(key => $"the protection of {key}").Concat(FenceMargin is null ? [] : ["fencing"]));

    internal static Protection Parse(string json, string file)
    {
        try
        {
            return JsonSerializer.Deserialize(json, JoinJson.Default.Protection) ?? None;
        }
        catch (JsonException damage)
        {
            throw new IOException($"{file} is damaged: copy it from another node, or delete it", damage);
        }
    }

    internal string ToJson() => JsonSerializer.Serialize(this, JoinJson.Default.Protection);
}
