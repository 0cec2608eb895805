using System.Text.Encodings.Web;
using System.Text.Json;

namespace Coreutil.Etcd.Api;

/// <summary>The health of one member, as <c>/health</c> gives it.</summary>
public sealed record HealthReport(bool IsHealthy)
{
    public const string DiskFull = "disk_full";
    public const string StoreFull = "store_full";
    public const string DataDiffers = "data_differs";
    public const string Diverged = "diverged";
    public const string Unreachable = "unreachable";

    /// <summary>The beginning of the reason for <see cref="Diverged"/>, which is also in the member's refusals.</summary>
    public const string CauseOfDivergence = "it has stopped, because it has committed writes that the leader lacks";

    /// <summary>The codes above that apply, with blanks between them. Upstream etcd sends none.</summary>
    public string? Codes { get; init; }

    /// <summary>Why the member is not healthy. Null for a healthy member, and in the answers of upstream etcd before 3.5.</summary>
    public string? Reason { get; init; }

    /// <summary>Problems that an administrator must solve while the member serves, or null.</summary>
    public string? Alarm { get; init; }

    /// <summary>Why a client could not find out the health. No member sends it.</summary>
    public string? Doubt { get; init; }

    /// <summary>The IDs of the members that this one does not hear, with blanks between them. Only other members are told.</summary>
    public string? Unheard { get; init; }

    public static HealthReport Unhealthy(string reason, string? code = null) => new(IsHealthy: false) { Reason = reason, Codes = code };

    /// <exception cref="JsonException">The body is not JSON.</exception>
    public static HealthReport Parse(byte[] body)
    {
        using var document = JsonDocument.Parse(body);
        return Read(document.RootElement);
    }

    /// <summary>etcd 2 sends the health as a text, and some later releases send a boolean.</summary>
    public static HealthReport Read(JsonElement answer)
    {
        if (answer.ValueKind != JsonValueKind.Object)
        {
            return new(IsHealthy: false);
        }

        return new(Text("health") == "true")
        {
            Reason = Text("reason"),
            Alarm = Text("alarm"),
            Codes = Text("codes"),
            Unheard = Text("unheard"),
        };

        string? Text(string name) => JsonFields.Member(answer, name) switch
        {
            { ValueKind: JsonValueKind.True } => "true",
            { ValueKind: JsonValueKind.String } text when text.GetString() is { Length: > 0 } words => words,
            _ => null,
        };
    }

    /// <summary>Writes the fields into an open object.</summary>
    public void WriteTo(Utf8JsonWriter writer)
    {
        foreach (var (name, text) in Fields())
        {
            writer.WriteString(name, text);
        }
    }

    /// <summary>The body of <c>/health</c>. It has upstream etcd's blank after the colon, because scripts compare the whole body.</summary>
    public string ToBody()
    {
        var encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping;
        var fields = Fields().Select(pair => $"\"{pair.Name}\": \"{JsonEncodedText.Encode(pair.Text!, encoder)}\"");
        return $"{{{string.Join(", ", fields)}}}";
    }

    private IEnumerable<(string Name, string? Text)> Fields()
    {
        string health = IsHealthy ? "true" : "false";
        (string Name, string? Text)[] all =
            [("health", health), ("reason", Reason), ("alarm", Alarm), ("codes", Codes), ("unheard", Unheard)];
        return all.Where(pair => pair.Text is not null);
    }
}
