using System.Text;
using System.Text.Json;

namespace Coreutil.Etcd.Client;

/// <summary>Reads the reason from a refusal: an error of the v2 API, the members API or the v3 gateway, or plain text.</summary>
internal static class ServerReason
{
    private const int Longest = 500;

    /// <summary>The reason as one line. Null if the body has none, for example if it is the web page of a proxy.</summary>
    public static string? Of(EtcdReply reply)
    {
        string text = (OfJson(reply.Body) ?? OfText(reply.Body)).Trim();
        string line = string.Concat(text.Take(Longest).Select(character => char.IsControl(character) ? ' ' : character));
        return line.Length > 0 ? line : null;
    }

    /// <summary>Adds the reason to a description of the reply, if there is one.</summary>
    public static string After(string description, EtcdReply reply) => Of(reply) is { } reason ? $"{description}: {reason}" : description;

    private static string? OfJson(byte[] body)
    {
        try
        {
            using var document = JsonDocument.Parse(body);
            return OfObject(document.RootElement);
        }
        catch (Exception malformed) when (malformed is JsonException or InvalidOperationException)
        {
            return null;
        }
    }

    private static string OfObject(JsonElement error)
    {
        if (error.ValueKind != JsonValueKind.Object)
        {
            return "";
        }

        // The message of a v2 error only names its code.
        foreach (string name in (string[])["cause", "message", "reason", "error"])
        {
            if (error.TryGetProperty(name, out var field) && field.ValueKind == JsonValueKind.String && !field.ValueEquals(""))
            {
                return field.ToString();
            }
        }

        // The gateway wraps the error of a stream.
        return error.TryGetProperty("error"u8, out var wrapped) ? OfObject(wrapped) : "";
    }

    private static string OfText(byte[] body)
    {
        string text = Encoding.UTF8.GetString(body.AsSpan(0, Math.Min(body.Length, Longest))).TrimStart();
        return text.StartsWith('<') ? "" : text.Split('\n')[0];
    }
}
