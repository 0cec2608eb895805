using System.Text;
using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Etcd.Server.Membership;

/// <summary>
/// The cluster settings of etcd 0.4: the number of members, and when an unreachable member is removed. They are stored in the cluster space, which clients
/// cannot write, because permission to write keys must not include permission to remove members.
/// </summary>
internal sealed record AdminConfig(int ActiveSize, double RemoveDelay, double SyncInterval)
{
    private const string Name = "admin_config";

    /// <summary>Thirty days. A timer cannot wait much longer.</summary>
    private const double MostSeconds = 30 * 24 * 3600;

    public static AdminConfig Default { get; } = new(9, 1800, 5);

    /// <summary>Whether somebody has set these settings. Otherwise no member is removed automatically, as in upstream etcd 2.</summary>
    public static bool IsSet(StoreView view) => view.Cluster.Find([Name]) is not null;

    /// <summary>The stored settings, or the defaults if there are none or their JSON is invalid.</summary>
    public static AdminConfig Of(StoreView view) =>
        view.Cluster.Find([Name])?.Value is { } stored ? Default.With(Encoding.UTF8.GetBytes(stored)) ?? Default : Default;

    public StoreCommand ToCommand(DateTimeOffset now) => new(StoreAction.Set, $"/{Name}", now) { Space = StoreSpace.Cluster, Value = ToJson() };

    /// <summary>These settings with the numbers of a JSON object, each within its limits. Anything else in it is ignored. Null if it is no JSON.</summary>
    public AdminConfig? With(ReadOnlySpan<byte> json)
    {
        try
        {
            var reader = new Utf8JsonReader(json);
            var root = JsonElement.ParseValue(ref reader);
            return root.ValueKind != JsonValueKind.Object ? null : new AdminConfig(
                (int)Math.Clamp(Number(root, "activeSize") ?? ActiveSize, 3, int.MaxValue),
                Math.Clamp(Number(root, "removeDelay") ?? RemoveDelay, 2, MostSeconds),
                Math.Clamp(Number(root, "syncInterval") ?? SyncInterval, 1, MostSeconds));
        }
        catch (JsonException)
        {
            return null;
        }
    }

    public string ToJson() => EtcdJson.FormatObject(writer =>
    {
        writer.WriteNumber("activeSize"u8, ActiveSize);
        writer.WriteNumber("removeDelay"u8, RemoveDelay);
        writer.WriteNumber("syncInterval"u8, SyncInterval);
    });

    private static double? Number(JsonElement root, string name) =>
        root.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.Number ? value.GetDouble() : null;
}
