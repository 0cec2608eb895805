using System.Globalization;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Units.Files;

// systemd.time(7), CALENDAR EVENTS. The expected times were printed by "systemd-analyze calendar --base-time".
public sealed class CalendarSpecTests
{
    [Theory]
    [InlineData("Mon..Fri *-*-* 08:00:00 UTC", "2026-11-28T12:00:00", "2026-11-30T08:00:00")]
    [InlineData("*-*-* 00:00:00 UTC", "2026-11-25T00:00:00", "2026-11-26T00:00:00")]
    [InlineData("*:0/15 UTC", "2026-11-25T10:46:00", "2026-11-25T11:00:00")]
    [InlineData("*:3/1 UTC", "2026-11-25T10:59:59", "2026-11-25T11:03:00")]
    [InlineData("*-*-01 00:00:00 UTC", "2026-12-31T10:00:00", "2027-01-01T00:00:00")]
    [InlineData("*-02-29 12:00 UTC", "2026-01-01T00:00:00", "2028-02-29T12:00:00")]
    [InlineData("Sat,Sun 10:30 UTC", "2026-11-25T00:00:00", "2026-11-28T10:30:00")]
    [InlineData("daily UTC", "2026-11-25T10:46:07", "2026-11-26T00:00:00")]
    [InlineData("03:00 Europe/Berlin", "2026-11-25T10:46:07", "2026-11-26T02:00:00")]
    [InlineData("03:00 Europe/Berlin", "2026-07-25T10:46:07", "2026-07-26T01:00:00")]
    [InlineData("*:*:* UTC", "2026-11-25T10:46:07", "2026-11-25T10:46:08")]
    [InlineData("2026-11-25 10:00 UTC", "2026-11-25T10:00:00", "")]
    [InlineData("01:30 Europe/Dublin", "2027-03-28T00:30:00", "2027-03-29T00:30:00")]
    [InlineData("02:30 Europe/Berlin", "2027-10-30T00:30:00", "2027-10-31T00:30:00")]
    [InlineData("02:30 Europe/Berlin", "2027-10-31T00:30:00", "2027-11-01T01:30:00")]
    [InlineData("Mon-Fri 08:00 UTC", "2026-11-28T12:00:00", "2026-11-30T08:00:00")]
    [InlineData("Daily utc", "2026-11-25T10:46:07", "2026-11-26T00:00:00")]
    [InlineData("Mon *-05~07/1 UTC", "2026-11-25T10:46:07", "2027-05-31T00:00:00")]
    [InlineData("2199-1-1 UTC", "2026-11-25T10:46:07", "2199-01-01T00:00:00")]
    [InlineData("*-02-30 UTC", "2026-11-25T10:46:07", "")]
    public void The_next_time_is_found(string text, string after, string next)
    {
        var from = DateTimeOffset.Parse(after, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal);

        var found = CalendarSpec.TryParse(text)!.Next(from);

        Assert.Equal(next, found?.ToUniversalTime().ToString("yyyy-MM-dd'T'HH:mm:ss", CultureInfo.InvariantCulture) ?? "");
    }

    [Theory]
    [InlineData("tomorrow-ish")]
    [InlineData("25:00")]
    [InlineData("03:00 Europe/Nowhere")]
    [InlineData("*-13-01")]
    [InlineData("Mon..Foo 10:00")]
    [InlineData("10:00 11:00 12:00")]
    public void An_invalid_expression_is_refused(string text) => Assert.Null(CalendarSpec.TryParse(text));

    [Theory]
    [InlineData("06:00 18:00", "18:00 needs its own OnCalendar= line", "*-*-* 06:00:00")]
    [InlineData("1-1 Europe/Nowhere", "Europe/Nowhere is neither", "*-01-01 00:00:00")]
    [InlineData("8:00 *-*-1", "before the time", "*-*-01 08:00:00")]
    [InlineData("*:*/5", "must stand alone", "*-*-* *:00/5:00")]
    [InlineData("*:0/90", "nothing repeats", "*-*-* *:00:00")]
    [InlineData("Fri..Mon", "past Sunday", "Mon,Fri..Sun *-*-* 00:00:00")]
    [InlineData("Tues", "three letters", "Tue *-*-* 00:00:00")]
    [InlineData("daily  UTC", "one blank", "*-*-* 00:00:00 UTC")]
    public void A_released_form_that_systemd_refuses_keeps_its_meaning_with_a_warning(string text, string reason, string meaning)
    {
        var spec = CalendarSpec.TryParse(text)!;

        Assert.Contains(reason, spec.Warning, StringComparison.Ordinal);
        Assert.Equal(meaning, spec.ToString());
    }
}
