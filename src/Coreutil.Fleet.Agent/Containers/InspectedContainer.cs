using System.Globalization;
using Coreutil.Fleet.Jobs.Quadlets;
using Docker.DotNet.Models;

namespace Coreutil.Fleet.Containers;

/// <summary>Converts the answer of Docker or Podman to an inspection.</summary>
internal static class InspectedContainer
{
    public static Container Read(string name, ContainerInspectResponse response) => new(
        name,
        ReadStatus(response.State?.Status ?? ""),
        // Without a health check, Docker reports no health or "none".
        response.State?.Health?.Status is { Length: > 0 } health and not "none" ? health : null,
        response.RestartCount,
        [.. (response.NetworkSettings?.Ports ?? new Dictionary<string, IList<PortBinding>>()).SelectMany(port => ReadPort(port.Key, port.Value))
            .OrderBy(port => port.ContainerPort).ThenBy(port => port.Protocol, StringComparer.Ordinal)
            .ThenBy(port => port.HostIp, StringComparer.Ordinal).ThenBy(port => port.HostPort)])
    {
        ImageVolumes = [.. (response.Mounts ?? []).Select(mount => mount.Name ?? "").Where(IsOfImage).Order(StringComparer.Ordinal)],
    };

    private static bool IsOfImage(string volume) => volume.StartsWith(ImageVolumes.Prefix, StringComparison.Ordinal);

    /// <summary>Podman has more states than Docker, and Podman 4 shows them in Docker's API too.</summary>
    private static string ReadStatus(string status) => status switch
    {
        "configured" or "initialized" => "created",
        "stopping" => "running",
        "stopped" => "exited",
        _ => status,
    };

    /// <param name="port"><c>8080/tcp</c>.</param>
    /// <param name="bindings">Null if the port is exposed but not published.</param>
    private static IEnumerable<PublishedPort> ReadPort(string port, IList<PortBinding>? bindings)
    {
        string[] halves = port.Split('/');
        foreach (var binding in bindings ?? [])
        {
            if (TryReadNumber(halves[0], out int inside) && TryReadNumber(binding.HostPort, out int outside))
            {
                // Podman leaves the address empty for a port on all addresses.
                string address = string.IsNullOrEmpty(binding.HostIP) ? "0.0.0.0" : binding.HostIP;
                yield return new(address, outside, inside, halves.ElementAtOrDefault(1) ?? "tcp");
            }
        }
    }

    private static bool TryReadNumber(string? text, out int number) => int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out number);
}
