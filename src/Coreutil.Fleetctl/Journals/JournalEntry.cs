using System.Globalization;
using System.Text.Json;
using Coreutil.Fleet.Api;
using Coreutil.Supervisor.Journal;

namespace Coreutil.Fleetctl.Journals;

/// <summary>One entry in the journal of a job.</summary>
/// <param name="IsOfManager">True for a message about the job, false for its output.</param>
/// <param name="Ending">What followed the text in the output.</param>
internal sealed record JournalEntry(DateTimeOffset Time, bool IsOfManager, string Text, string Ending = "\n")
{
    /// <summary>The entry stands for lines that the journal has dropped.</summary>
    public bool IsLoss { get; private init; }

    /// <summary>fleetd has hidden a secret in the text.</summary>
    public bool IsMasked { get; private init; }

    /// <summary>Returns null for a remark of journalctl, and for an event that Podman keeps in the journal.</summary>
    /// <exception cref="IOException">The line is incomplete.</exception>
    public static JournalEntry? Parse(string line)
    {
        if (!line.StartsWith('{'))
        {
            return null;
        }

        try
        {
            using var document = JsonDocument.Parse(line);
            return Field(document.RootElement, "PODMAN_EVENT") is null ? Of(document.RootElement) : null;
        }
        catch (JsonException error)
        {
            throw new IOException("the journal has ended inside an entry", error);
        }
    }

    /// <summary>The fields are those of systemd.journal-fields(7).</summary>
    private static JournalEntry Of(JsonElement entry)
    {
        long microseconds = long.Parse(Field(entry, "__REALTIME_TIMESTAMP") ?? "0", CultureInfo.InvariantCulture);
        bool isOfManager = (Field(entry, "UNIT") ?? Field(entry, "USER_UNIT")) is not null;
        string ending = Field(entry, "_LINE_BREAK") switch
        {
            "line-max" => "",
            "nul" => "\0",
            _ => "\n",
        };
        return new(DateTimeOffset.UnixEpoch + TimeSpan.FromMicroseconds(microseconds), isOfManager, Field(entry, "MESSAGE") ?? "", ending)
        {
            IsLoss = Field(entry, "MESSAGE_ID") == JournalLine.LossId,
            IsMasked = Field(entry, MaskedEntry.Mark) is not null,
        };
    }

    private static string? Field(JsonElement entry, string name) =>
        entry.TryGetProperty(name, out var value) ? MaskedEntry.TextOf(value) : null;
}
