using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Confd.Settings;

namespace Coreutil.Confd.Backends.Vault;

/// <summary>An answer that comes from a working Vault, which may also be a refusal.</summary>
internal sealed class VaultAnswer(HttpAnswer reply, JsonObject body)
{
    public HttpStatusCode Status => reply.Status;

    public JsonObject? Data => body["data"] as JsonObject;

    /// <summary>True for a secret of version 2 of the key-value engine.</summary>
    public bool IsVersioned => Data is { Count: 2 } fields && fields["data"] is JsonObject && fields["metadata"] is JsonObject;

    public string? ClientToken => body["auth"].Member("client_token").AsText();

    /// <summary>How long a new or renewed token lasts. Null if a renewal is impossible, or would spend one of its uses.</summary>
    public TimeSpan? RenewableLife
    {
        get
        {
            var token = body["auth"];
            bool isRenewable = token.Member("renewable")?.GetValueKind() == JsonValueKind.True && token.Member("num_uses").AsNumber() == 0;
            int seconds = token.Member("lease_duration").AsNumber();
            return isRenewable && seconds > 0 ? TimeSpan.FromSeconds(seconds) : null;
        }
    }

    /// <summary>Vault's words for a refusal, on one line. Empty if a secret merely does not exist.</summary>
    public string Reason
    {
        get
        {
            var texts = (body["errors"] as JsonArray ?? body["warnings"] as JsonArray ?? []).Select(text => text.AsText());
            return string.Join(' ', string.Join("; ", texts).Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));
        }
    }

    /// <summary>Every answer of Vault has an ID or a list of errors, which tells its 404 from that of a proxy.</summary>
    /// <exception cref="ConfdException">The server is no Vault, or cannot serve at present.</exception>
    public static VaultAnswer Of(HttpAnswer reply)
    {
        var body = reply.ReadObject();
        bool isError = reply.Status != HttpStatusCode.OK && body?["errors"] is JsonArray;
        if (body is null || !(isError || body["request_id"] is not null))
        {
            string advice = "check its address and scheme, and that a proxy passes /v1/ on unchanged";
            throw new ConfdException($"vault: {reply.Node} answered with the status {(int)reply.Status}, but not as Vault does: {advice}");
        }

        var answer = new VaultAnswer(reply, body);
        if (reply.Status is >= HttpStatusCode.InternalServerError or HttpStatusCode.TooManyRequests)
        {
            throw new ConfdException($"vault: {reply.Node} answered with {answer}");
        }

        return answer;
    }

    /// <summary>Vault and confd 0.16 write JSON with the same library, so Vault's own bytes are those that templates expect.</summary>
    public string ReadDataAsText()
    {
        using var document = JsonDocument.Parse(reply.Body);
        return document.RootElement.GetProperty("data").GetRawText();
    }

    /// <summary>Returns each string and number of the secret, also of its lists, as it is and as JSON spells it.</summary>
    public List<string> ListValues()
    {
        var values = new List<string>();
        var reader = new Utf8JsonReader(Encoding.UTF8.GetBytes(ReadDataAsText()));
        while (reader.Read())
        {
            if (reader.TokenType is JsonTokenType.String or JsonTokenType.Number)
            {
                values.Add(Encoding.UTF8.GetString(reader.ValueSpan));
            }

            if (reader is { TokenType: JsonTokenType.String, ValueIsEscaped: true })
            {
                values.Add(reader.GetString()!);
            }
        }

        return values;
    }

    public override string ToString() => Reason.Length > 0 ? $"the status {(int)Status} ({Reason})" : $"the status {(int)Status}";
}
