using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Coreutil.Core.Secrets;

namespace Coreutil.Fleet.Api;

/// <summary>Hides secrets in a line of <c>journalctl -o json</c>. It decodes the message, because JSON has many spellings.</summary>
public static class MaskedEntry
{
    /// <summary>The field of an entry whose message was changed.</summary>
    public const string Mark = "FLEET_MASKED";

    private const string Message = "MESSAGE";

    public static string Of(string line, SecretMask mask)
    {
        if (mask.IsEmpty || !line.StartsWith('{'))
        {
            return mask.Hide(line);
        }

        using var document = JsonDocument.Parse(line);
        string text = document.RootElement.TryGetProperty(Message, out var message) ? TextOf(message) : "";
        string masked = mask.Hide(text);
        if (masked == text)
        {
            return line;
        }

        var entry = JsonObject.Create(document.RootElement)!;
        (entry[Message], entry[Mark]) = (masked, "1");
        return entry.ToJsonString();
    }

    /// <summary>journalctl writes a text with control characters as a list of bytes, and a repeated field as a list of values.</summary>
    public static string TextOf(JsonElement value)
    {
        if (value.ValueKind != JsonValueKind.Array)
        {
            return value.ToString();
        }

        JsonElement[] items = [.. value.EnumerateArray()];
        return items is [{ ValueKind: JsonValueKind.Number }, ..]
            ? Encoding.UTF8.GetString([.. items.Select(item => item.GetByte())])
            : string.Join('\n', items.Select(TextOf));
    }
}
