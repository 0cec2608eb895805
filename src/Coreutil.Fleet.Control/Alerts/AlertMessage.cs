using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Coreutil.Etcd.Api;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Alerts;

/// <summary>The body of one request to the webhook. docs/reference/alerts.md says what each service needs.</summary>
/// <param name="Entries">Those that have fitted in.</param>
public sealed record AlertMessage(byte[] Body, FiredAlert[] Entries)
{
    /// <summary>
    /// ntfy turns more than 4,096 bytes into an attachment. The body has the text twice, so that stays below Discord's 2,000 characters.
    /// </summary>
    private const int LargestBody = 4000;

    /// <summary>At this length of each part, one entry fits even if JSON needs twelve bytes for each character.</summary>
    private const int SafeLength = 50;

    private static readonly string[] _workflowDomains = [".logic.azure.com", ".api.powerplatform.com"];
    private static readonly JsonWriterOptions _options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <param name="sender">The name of this machine, by which a reader tells clusters apart.</param>
    public static AlertMessage Test(string sender) => new(Write(sender, ["TEST: this cluster's alerts will arrive here"], []), []);

    /// <summary>Returns the body in the form that the receiver at this URL needs. An unknown one gets it as it is.</summary>
    public byte[] BodyFor(Uri receiver)
    {
        var body = JsonNode.Parse(Body)!;
        string text = (string)body["text"]!;
        if (receiver.Host == "chat.googleapis.com")
        {
            // Google Chat refuses each field that it does not know.
            return Encoding.UTF8.GetBytes(new JsonObject { ["text"] = text }.ToJsonString());
        }

        if (!_workflowDomains.Any(domain => receiver.Host.EndsWith(domain, StringComparison.Ordinal)))
        {
            return Body;
        }

        // Teams posts only a card, whose TextRun has no formatting. Other workflows on these hosts may read the usual fields.
        var lines = text.Split('\n')[1..^1].Select(line =>
            $$"""{"type":"RichTextBlock","spacing":"None","inlines":[{"type":"TextRun","text":"{{JsonEncodedText.Encode(line)}}"}]}""");
        string card = $$"""{"type":"AdaptiveCard","version":"1.2","body":[{{string.Join(',', lines)}}]}""";
        body["type"] = "message";
        body["attachments"] = JsonNode.Parse($$"""[{"contentType":"application/vnd.microsoft.card.adaptive","content":{{card}} }]""");
        return Encoding.UTF8.GetBytes(body.ToJsonString());
    }

    /// <summary>Takes as many of the first entries as fit, and at least one.</summary>
    public static AlertMessage Of(string sender, FiredAlert[] due)
    {
        var message = new AlertMessage(Write(sender, [Abridge(due[0])], due.Length - 1), due[..1]);
        for (int count = 1; count <= due.Length; count++)
        {
            byte[] body = Write(sender, due[..count], due.Length - count);
            if (body.Length > LargestBody)
            {
                break;
            }

            message = new(body, due[..count]);
        }

        return message;
    }

    private static FiredAlert Abridge(FiredAlert fired)
    {
        var (name, subject, cause, next, since) = fired.Alert;
        return fired with { Alert = new(name, Cut(subject), Cut(cause), Cut(next), since) };
    }

    private static string Cut(string text) => AlertKind.Shorten(text, SafeLength);

    private static string StateOf(FiredAlert fired) => fired switch
    {
        { HasEnded: true } => "ended",
        { Told: null } => "firing",
        _ => "reminder",
    };

    private static byte[] Write(string sender, FiredAlert[] entries, int waiting)
    {
        List<string> lines = [];
        foreach (var fired in entries)
        {
            lines.Add($"{StateOf(fired).ToUpperInvariant()} {fired.Alert.Name}: {fired.Alert.Cause}");
            lines.Add(fired.HasEnded ? $"  it began at {fired.Alert.Since:u}" : $"  next: {fired.Alert.Next}");
        }

        if (waiting > 0)
        {
            lines.Add($"and {waiting} more: see 'fleetctl alerts'");
        }

        return Write(sender, lines, entries);
    }

    private static byte[] Write(string sender, List<string> lines, FiredAlert[] entries)
    {
        // A block of code has neither formatting nor mentions.
        string text = $"```\n{string.Join('\n', lines.Append($"(fleet on {Cut(sender)})").Select(Defuse))}\n```";
        return JsonWriting.CollectObject(WriteFields, _options).ToArray();

        void WriteFields(Utf8JsonWriter json)
        {
            json.WriteString("text", text);
            json.WriteString("content", text);
            json.WritePropertyName("allowed_mentions");
            json.WriteRawValue("""{"parse":[]}""");
            json.WriteObjects("alerts", entries, fired =>
            {
                json.WriteString("name", fired.Alert.Name);
                json.WriteString("subject", fired.Alert.Subject);
                json.WriteString("state", StateOf(fired));
            });
        }
    }

    /// <summary>A backtick could end the block, and Slack and Mattermost read angle brackets as links and mentions even in one.</summary>
    private static string Defuse(string line) => line.Replace('`', '\'').Replace('<', '‹').Replace('>', '›');
}
