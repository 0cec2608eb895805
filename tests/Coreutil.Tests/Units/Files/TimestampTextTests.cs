using Coreutil.Supervisor.Processes;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Units.Files;

public sealed class TimestampTextTests
{
    private static readonly DateTimeOffset _now = new(2026, 5, 6, 7, 8, 9, TimeZoneInfo.Local.GetUtcOffset(new DateTime(2026, 5, 6, 7, 8, 9)));

    // systemd.time(7)
    [Theory]
    [InlineData("now", "2026-05-06 07:08:09")]
    [InlineData("today", "2026-05-06 00:00:00")]
    [InlineData("yesterday", "2026-05-05 00:00:00")]
    [InlineData("-2h", "2026-05-06 05:08:09")]
    [InlineData("+1min 1s", "2026-05-06 07:09:10")]
    [InlineData("3 days ago", "2026-05-03 07:08:09")]
    [InlineData("2026-01-31", "2026-01-31 00:00:00")]
    [InlineData("2026-01-31 12:30", "2026-01-31 12:30:00")]
    public void A_time_is_parsed_as_in_journalctl(string text, string expected) =>
        Assert.Equal(expected, TimestampText.Parse(text, _now)?.LocalDateTime.ToString("yyyy-MM-dd HH:mm:ss", System.Globalization.CultureInfo.InvariantCulture));

    [Theory]
    [InlineData("")]
    [InlineData("whenever")]
    [InlineData("-")]
    [InlineData("-infinity")]
    [InlineData("@99999999999999999999")]
    [InlineData("@9999999999999")]
    [InlineData("2026-13-01")]
    public void An_invalid_time_is_refused(string text) => Assert.Null(TimestampText.Parse(text, _now));

    // The format that syslog(3) writes to /dev/log (RFC 3164). A program may also write anything else.
    [Theory]
    [InlineData("<30>May  6 07:08:09 cron[12]: (root) CMD (x)\n", 6, "cron", "(root) CMD (x)")]
    [InlineData("<11>sshd: refused", 3, "sshd", "refused")]
    [InlineData("backup 10:30 is late", 6, "syslog", "backup 10:30 is late")]
    [InlineData("no form at all", 6, "syslog", "no form at all")]
    [InlineData("<99999999999>x", 6, "syslog", "<99999999999>x")]
    [InlineData("<", 6, "syslog", "<")]
    public void A_message_of_syslog_is_parsed(string text, int priority, string identifier, string expected) =>
        Assert.Equal(new SyslogMessage(5, priority, identifier, expected), SyslogMessage.Parse(5, System.Text.Encoding.UTF8.GetBytes(text)));
}
