using System.Text.Json;
using System.Text.Json.Serialization;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Health;

/// <summary>The value of an <c>Announce=</c> key. Both of its forms name the unit and the machine, which own the key.</summary>
internal sealed record Announcement(string Host, int Port, string Health, string Unit, string Machine)
{
    private const string Scheme = "http://";

    /// <summary>Returns null for the value of another program.</summary>
    public static (string Unit, string Machine)? OwnerOf(string? value)
    {
        if (value?.StartsWith(Scheme, StringComparison.Ordinal) == true)
        {
            return value.Split('#') is [_, var owner] && owner.Split('/') is [var machine, var unit]
                ? (Uri.UnescapeDataString(unit), Uri.UnescapeDataString(machine))
                : null;
        }

        return OperationJson.TryRead(value, AnnouncementJson.Default.Announcement) is { } found ? (found.Unit, found.Machine) : null;
    }

    public string ToJson() => JsonSerializer.Serialize(this, AnnouncementJson.Default.Announcement);

    /// <summary>The owner is in the fragment, because no client sends that part of a URL.</summary>
    public string ToUrl()
    {
        string host = Host.Contains(':', StringComparison.Ordinal) ? $"[{Host}]" : Host;
        return $"{Scheme}{host}:{Port}#{Uri.EscapeDataString(Machine)}/{Uri.EscapeDataString(Unit)}";
    }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(Announcement))]
internal sealed partial class AnnouncementJson : JsonSerializerContext;
