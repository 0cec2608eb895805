using System.Diagnostics;
using System.Globalization;
using Coreutil.Tests.Shared;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Units.Files;

// Random calendar events around the changes of the clocks in every zone of tzdata (systemd.time(7)).
public sealed class CalendarPropertyTests
{
    private const string ZoneList = "/usr/share/zoneinfo/tzdata.zi";
    private const int Firings = 4;

    private readonly Random _random = new(1);

    [Fact]
    public void A_timer_advances_to_its_next_time_at_each_change_of_the_clocks()
    {
        var changes = ZoneNames().SelectMany(zone => ChangesOf(zone, _random.Next(2010, 2045)).Concat(ChangesOf(zone, 2027))).ToArray();
        Assert.Contains(changes, change => change.Zone.Id == "Europe/Dublin");
        foreach (var (zone, moment) in changes)
        {
            foreach (var (text, matches) in EventsNear(zone, moment))
            {
                var spec = CalendarSpec.TryParse(text)!;
                var after = moment.AddMinutes(15 * _random.Next(-8, 4));
                for (int firing = 0; firing < Firings; firing++)
                {
                    var expected = WatchClock(zone, after, matches);
                    Assert.Equal((text, after, expected), (text, after, spec.Next(after).GetValueOrDefault()));
                    after = expected;
                }
            }
        }
    }

    [Fact]
    [SystemTest]
    public async Task Systemd_finds_the_same_times_at_changes_of_the_clocks()
    {
        string[] unusual = ["Europe/Dublin", "Africa/Casablanca", "America/Santiago", "America/Havana", "America/Nuuk", "Africa/Cairo"];
        string[] zones = [.. unusual, .. _random.GetItems(ZoneNames(), 30)];
        foreach (var (zone, moment) in zones.SelectMany(zone => ChangesOf(zone, _random.Next(2024, 2028))))
        {
            foreach (var (text, _) in EventsNear(zone, moment))
            {
                var after = moment.AddMinutes(-_random.Next(1, 120));
                Assert.Equal(await AskSystemdAsync(text, after), Describe(CalendarSpec.TryParse(text)!, after));
            }
        }
    }

    [Fact]
    [SystemTest]
    public async Task Systemd_accepts_exactly_the_forms_without_a_warning_and_each_advised_form()
    {
        var after = new DateTimeOffset(2026, 11, 25, 10, 46, 7, TimeSpan.Zero);
        for (int sample = 0; sample < 200; sample++)
        {
            string weekdays = Pick("||||Mon-Fri |sat,SUNDAY |Wed, |Mon..Wed,Thu,Sun |Mon..Sun |Fri..Mon |Tues |Mon,,Tue |Mon.. ");
            string date = Pick("||||*-*~1 |5~7/2 |*-*~1..6/2 |*-*~* |27..29-1-1 |2-29 |*-1/3-9,1 |*-*-*/2 |*-*~29 |*~1-1 |1-1 2-2 ");
            string time = Pick("8:00|*:*|*:0/15|1:2:3.5|1:2:3.1234567/0.25|1:2:3.5..5|*:0..70/50|*:5..5|*:*/5|0/24:0|1:2:3..3|1:2:3.");
            string word = Pick("Daily|WEEKLY|bi-annually|quarterly|monthly|anually|minutely|hourly|@1900000000|6:00 18:00|8:00 1-1");
            string text = (sample % 5 == 0 ? word : weekdays + date + time) + Pick(" UTC| utc| Asia/Tokyo");
            var spec = CalendarSpec.TryParse(text);

            Assert.Equal((text, await AskSystemdAsync(text, after)), (text, spec is { Warning: null } ? Describe(spec, after) : ""));
            if (spec?.Warning is not null)
            {
                Assert.Equal(await AskSystemdAsync(spec.ToString(), after), Describe(spec, after));
            }
        }
    }

    private static string[] ZoneNames()
    {
        Assert.SkipUnless(File.Exists(ZoneList), "tzdata is not installed");
        return [.. File.ReadLines(ZoneList).Where(line => line is ['Z', ' ', ..]).Select(line => line.Split(' ')[1])];
    }

    private static IEnumerable<(TimeZoneInfo Zone, DateTimeOffset Moment)> ChangesOf(string name, int year)
    {
        var zone = TimeZoneInfo.FindSystemTimeZoneById(name);
        for (var day = new DateTimeOffset(year, 1, 1, 0, 0, 0, TimeSpan.Zero); day.Year == year; day = day.AddDays(1))
        {
            var offset = zone.GetUtcOffset(day);
            if (zone.GetUtcOffset(day.AddDays(1)) != offset)
            {
                yield return (zone, QuartersAfter(day).First(moment => zone.GetUtcOffset(moment) != offset));
            }
        }
    }

    private static IEnumerable<DateTimeOffset> QuartersAfter(DateTimeOffset start) =>
        Enumerable.Range(1, 1000).Select(quarter => start.AddMinutes(15 * quarter));

    /// <summary>Returns the first moment at which the clock shows a later time that matches.</summary>
    private static DateTimeOffset WatchClock(TimeZoneInfo zone, DateTimeOffset after, Func<DateTime, bool> matches)
    {
        var shown = TimeZoneInfo.ConvertTime(after, zone).DateTime;
        var moments = QuartersAfter(after).Select(moment => TimeZoneInfo.ConvertTime(moment, zone));
        return moments.First(moment => moment.DateTime > shown && matches(moment.DateTime));
    }

    private static string Describe(CalendarSpec spec, DateTimeOffset after)
    {
        List<string> lines = [spec.ToString()];
        for (; lines.Count <= Firings && spec.Next(after) is { } next; after = next)
        {
            lines.Add(next.UtcDateTime.ToString("ddd yyyy-MM-dd HH:mm:ss 'UTC'", CultureInfo.InvariantCulture));
        }

        return string.Join('|', lines);
    }

    /// <summary>Returns the normalized form and the next times, or an empty text for a refusal.</summary>
    private static async Task<string> AskSystemdAsync(string text, DateTimeOffset after)
    {
        string[] arguments = ["calendar", $"--iterations={Firings}", $"--base-time=@{after.ToUnixTimeSeconds()}", text];
        using var process = Process.Start(new ProcessStartInfo(PeerFiles.Command("systemd-analyze"), arguments)
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            Environment = { ["TZ"] = "UTC" },
        })!;
        string output = await process.StandardOutput.ReadToEndAsync(TestContext.Current.CancellationToken);
        var rows = output.Split('\n').Select(line => line.Trim().Split(": ", 2));
        return string.Join('|', rows.Where(row => row is [not ("Original form" or "From now"), not "never"]).Select(row => row[1]));
    }

    private string Pick(string choices) => _random.GetItems(choices.Split('|'), 1)[0];

    /// <summary>The first event lies in the time that the change leaves out or repeats.</summary>
    private IEnumerable<(string Text, Func<DateTime, bool> Matches)> EventsNear(TimeZoneInfo zone, DateTimeOffset change)
    {
        TimeSpan[] offsets = [zone.GetUtcOffset(change.AddHours(-1)), zone.GetUtcOffset(change)];
        foreach (int quarters in (int[])[_random.Next(2), _random.Next(-4, 9)])
        {
            var time = change.ToOffset(offsets.Min()).AddMinutes(15 * quarters).TimeOfDay;
            yield return ($"{time} {zone.Id}", local => local.TimeOfDay == time);
        }

        yield return ($"*:0/30 {zone.Id}", local => local.Minute % 30 == 0);
    }
}
