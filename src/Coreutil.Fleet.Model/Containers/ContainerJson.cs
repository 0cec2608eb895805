using System.Text.Json;
using Coreutil.Etcd.Api;

namespace Coreutil.Fleet.Containers;

/// <summary>
/// The JSON of a unit's container, in the registry and in the API. It is an additional member in upstream fleet's object, and upstream readers ignore it. A
/// unit without a container has no such member, so its state is identical to upstream's.
/// </summary>
public static class ContainerJson
{
    private const string Member = "x-container";

    public static void Write(Utf8JsonWriter json, Container? container)
    {
        if (container is null)
        {
            return;
        }

        json.WriteStartObject(Member);
        json.WriteString("name", container.Name);
        json.WriteString("status", container.Status);
        if (container.Health is { } health)
        {
            json.WriteString("health", health);
        }

        json.WriteNumber("restarts", container.Restarts);
        json.WriteStartArray("ports");
        foreach (var port in container.Ports)
        {
            json.WriteStartObject();
            json.WriteString("hostIP", port.HostIp);
            json.WriteNumber("hostPort", port.HostPort);
            json.WriteNumber("containerPort", port.ContainerPort);
            json.WriteString("protocol", port.Protocol);
            json.WriteEndObject();
        }

        json.WriteEndArray();
        if (!container.ImageVolumes.IsEmpty)
        {
            json.WriteStrings("imageVolumes", container.ImageVolumes);
        }

        json.WriteEndObject();
    }

    /// <summary>Returns null if the state has no container.</summary>
    /// <exception cref="KeyNotFoundException">A member is missing.</exception>
    /// <exception cref="InvalidOperationException">A member has another type.</exception>
    public static Container? Read(JsonElement state) => !state.TryGetProperty(Member, out var container) ? null : new(
        Text(container, "name"),
        Text(container, "status"),
        container.TryGetProperty("health", out var health) ? health.GetString() : null,
        container.GetProperty("restarts").GetInt64(),
        [.. container.GetProperty("ports").EnumerateArray().Select(port => new PublishedPort(
            Text(port, "hostIP"), port.GetProperty("hostPort").GetInt32(), port.GetProperty("containerPort").GetInt32(),
            Text(port, "protocol")))])
    {
        ImageVolumes = container.TryGetProperty("imageVolumes", out var names) ? [.. names.EnumerateArray().Select(one => $"{one}")] : [],
    };

    private static string Text(JsonElement element, string name) => element.GetProperty(name).GetString() ?? "";
}
