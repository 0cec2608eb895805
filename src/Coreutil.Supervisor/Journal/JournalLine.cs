using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Coreutil.Core.Terminals;
using Coreutil.Supervisor.Machine;

namespace Coreutil.Supervisor.Journal;

/// <summary>One line that a unit or its supervisor wrote.</summary>
public readonly record struct JournalLine(DateTimeOffset Time, string Boot, int Priority, int Pid, string Identifier, string Text)
{
    /// <summary>The identifier of unitd's own lines.</summary>
    public const string Own = "unitd";

    /// <summary>journald's MESSAGE_ID for a notice of lost messages. In unitd's journal, that is an own line without a PID.</summary>
    public const string LossId = "e9bf28e6e834481bb6f48f548ad13606";

    /// <summary>A text of this many bytes is a piece of a line, which continues in the next entry.</summary>
    public const int LongestText = 48 * 1024;

    /// <summary>Formats the line like <c>journalctl -o short</c>: local time without a year, host, and identifier with PID.</summary>
    public string Format(string host) =>
        string.Create(CultureInfo.InvariantCulture, $"{Time.ToLocalTime():MMM dd HH:mm:ss} {host} {PlainText.Of(Identifier)}[{Pid}]: {PlainText.Of(Text)}");

    /// <summary>Formats the line like <c>journalctl -o json</c>, with journald's names of fields.</summary>
    public string FormatJson(string host, string unit)
    {
        using var bytes = new MemoryStream();
        using (var json = new Utf8JsonWriter(bytes, new JsonWriterOptions { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }))
        {
            json.WriteStartObject();
            json.WriteString("__REALTIME_TIMESTAMP"u8, Microseconds.ToString(CultureInfo.InvariantCulture));
            json.WriteString("_BOOT_ID"u8, Boot);
            json.WriteString("_HOSTNAME"u8, host);
            json.WriteString("PRIORITY"u8, Priority.ToString(CultureInfo.InvariantCulture));
            json.WriteString("SYSLOG_IDENTIFIER"u8, Identifier);
            json.WriteString("_PID"u8, Pid.ToString(CultureInfo.InvariantCulture));
            json.WriteString(Identifier == Own ? "UNIT"u8 : "_SYSTEMD_UNIT"u8, unit);
            json.WriteString("MESSAGE"u8, Text);
            if (Identifier == Own && Pid == 0)
            {
                json.WriteString("MESSAGE_ID"u8, LossId);
            }

            if (Encoding.UTF8.GetByteCount(Text) >= LongestText)
            {
                json.WriteString("_LINE_BREAK"u8, "line-max");
            }

            json.WriteEndObject();
        }

        return Encoding.UTF8.GetString(bytes.ToArray());
    }

    private long Microseconds => (Time - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond;

    /// <summary>
    /// Formats the line for the journal file: microseconds, boot, priority, PID, identifier and text, separated by tabs. The name of a process may contain a
    /// line feed, so line feeds are replaced.
    /// </summary>
    public string Write() =>
        string.Create(CultureInfo.InvariantCulture, $"{Microseconds}\t{Boot}\t{Priority}\t{Pid}\t{Identifier.Replace('\t', ' ')}\t{Text.Replace('\n', ' ')}\n");

    /// <summary>Returns null if a crash has left only a part of the line.</summary>
    public static JournalLine? Parse(string line)
    {
        string[] fields = line.Split('\t', 6);
        return fields.Length == 6
            && long.TryParse(fields[0], NumberStyles.None, CultureInfo.InvariantCulture, out long microseconds)
            && int.TryParse(fields[2], NumberStyles.None, CultureInfo.InvariantCulture, out int priority)
            && int.TryParse(fields[3], NumberStyles.None, CultureInfo.InvariantCulture, out int pid)
            ? new(DateTimeOffset.UnixEpoch.AddMicroseconds(microseconds), fields[1], priority, pid, fields[4], fields[5])
            : null;
    }
}

/// <summary>The lines that a reader wants: <c>-p</c> and <c>-b</c> of journalctl.</summary>
/// <param name="Highest">The number of the most urgent priority.</param>
/// <param name="Lowest">The number of the least urgent priority.</param>
/// <param name="Boot">The boot from which the lines must be. Null means all boots.</param>
/// <param name="Since">The time of the oldest line. Null means no limit.</param>
/// <param name="Until">The time of the newest line. Null means no limit.</param>
public readonly record struct JournalFilter(int Highest, int Lowest, string? Boot, DateTimeOffset? Since = null, DateTimeOffset? Until = null)
{
    public static JournalFilter Everything { get; } = new(Priorities.Emergency, Priorities.Debug, null);

    public bool Wants(JournalLine line) => line.Priority >= Highest && line.Priority <= Lowest && (Boot is null || Boot == line.Boot)
        && !(line.Time < Since) && !(line.Time > Until);
}
