using System.Collections.Immutable;
using System.Text.Json;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Backends;

/// <summary>What Consul has answered to a request for keys.</summary>
internal sealed record ConsulAnswer
{
    /// <summary>Byte strings (<see cref="GoText"/>). A key that ends in a slash is a folder, which no template can read.</summary>
    public ImmutableArray<KeyValuePair<string, string>> Pairs { get; init; } = [];

    /// <summary>The header X-Consul-Index. Null if a proxy has removed it.</summary>
    public ulong? Index { get; init; }

    /// <summary>Consul says that it has left out keys. It says so only to a request with a token, and older versions never do.</summary>
    public bool IsFiltered { get; init; }

    /// <summary>The text of an answer with the status 403. Null for any other.</summary>
    public string? Refusal { get; init; }

    /// <summary>The refusal concerns the token itself, and not its rights.</summary>
    public bool IsTokenUnknown { get; init; }

    /// <summary>Reads the body of an answer. Null if it is no list of keys.</summary>
    public static ImmutableArray<KeyValuePair<string, string>>? ReadPairs(byte[] body)
    {
        try
        {
            using var document = JsonDocument.Parse(body);
            return document.RootElement.EnumerateArray().Select(ReadPair).ToImmutableArray();
        }
        catch (Exception fault) when (fault is JsonException or KeyNotFoundException or FormatException or InvalidOperationException)
        {
            return null;
        }
    }

    private static KeyValuePair<string, string> ReadPair(JsonElement entry)
    {
        string key = GoText.FromUtf16(entry.GetProperty("Key"u8).GetString() ?? "");
        var value = entry.GetProperty("Value"u8);
        return new("/" + key, value.ValueKind == JsonValueKind.String ? GoText.FromBytes(value.GetBytesFromBase64()) : "");
    }
}
