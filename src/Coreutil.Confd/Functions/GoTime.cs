using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using Coreutil.Confd.Templates;
using Coreutil.Core.Go;
using static Coreutil.Confd.Functions.FunctionSet;

namespace Coreutil.Confd.Functions;

/// <summary>Go's <c>time.Time</c> with the methods that templates use (confd.md §6.2). It counts nanoseconds since January 1 of year 1, UTC.</summary>
internal sealed class GoTime : GoObject
{
    private const string Type = "time.Time";
    private const long NanosecondsPerTick = 100;
    private const long NanosecondsPerSecond = 1_000_000_000;
    private static readonly long _unixEpochSeconds = DateTime.UnixEpoch.Ticks / TimeSpan.TicksPerSecond;

    private readonly Int128 _nanoseconds;

    /// <summary>The machine's time zone, or null for UTC.</summary>
    private readonly TimeZoneInfo? _zone;

    /// <summary>The machine's time zone with Go's name for it, also if this time is in UTC.</summary>
    private readonly (TimeZoneInfo Zone, string Name) _local;

    private GoTime(Int128 nanoseconds, TimeZoneInfo? zone, (TimeZoneInfo Zone, string Name) local)
    {
        _nanoseconds = nanoseconds;
        _zone = zone;
        _local = local;
    }

    public override string TypeName => Type;

    public override string Text => Format("2006-01-02 15:04:05.999999999 -0700 MST");

    /// <summary>The fields that Go prints for a number verb: nanoseconds, seconds and location. The location is 0 for UTC.</summary>
    public override IReadOnlyList<(string Name, object? Value)> Structure =>
        [("wall", Nanosecond), ("ext", (long)(_nanoseconds / NanosecondsPerSecond)), ("loc", 0L)];

    public override string GoSyntax => FormattableString.Invariant(
        $"time.Date({Wall.Year}, time.{GoTimeLayout.MonthName(Wall)}, {Wall.Day}, {Wall.Hour}, {Wall.Minute}, {Wall.Second}, {Nanosecond}, time.{Location})");

    private string Location => _zone is null ? "UTC" : "Local";

    private DateTime Instant => new((long)(_nanoseconds / NanosecondsPerTick), DateTimeKind.Utc);

    private TimeSpan Offset => OffsetAt(Instant);

    private DateTime Wall => Instant.Add(Offset);

    private long Nanosecond => (long)(_nanoseconds % NanosecondsPerSecond);

    private long UnixSeconds => (long)(_nanoseconds / NanosecondsPerSecond) - _unixEpochSeconds;

    public static GoTime At(DateTimeOffset now, TimeZoneInfo zone, string zoneName) =>
        new((Int128)now.UtcTicks * NanosecondsPerTick, zone, (zone, zoneName));

    public override bool TryGetMethod(string name, [NotNullWhen(true)] out TemplateFunction? method)
    {
        method = name switch
        {
            "Format" => Method(name, [GoTypes.String], values => Format(FunctionSet.Text(values[0]))),
            "String" => Method(name, [], _ => Text),
            "GoString" => Method(name, [], _ => GoSyntax),
            "Unix" => Method(name, [], _ => UnixSeconds),
            "UnixNano" => Method(name, [], _ => unchecked((long)(_nanoseconds - ((Int128)_unixEpochSeconds * NanosecondsPerSecond)))),
            "Year" => Method(name, [], _ => (long)Wall.Year),
            "Month" => Method(name, [], _ => new GoNamedInteger("time.Month", Wall.Month, GoTimeLayout.MonthName(Wall))),
            "Day" => Method(name, [], _ => (long)Wall.Day),
            "Weekday" => Method(name, [], _ => new GoNamedInteger("time.Weekday", (long)Wall.DayOfWeek, Wall.DayOfWeek.ToString())),
            "YearDay" => Method(name, [], _ => (long)Wall.DayOfYear),
            "Hour" => Method(name, [], _ => (long)Wall.Hour),
            "Minute" => Method(name, [], _ => (long)Wall.Minute),
            "Second" => Method(name, [], _ => (long)Wall.Second),
            "Nanosecond" => Method(name, [], _ => Nanosecond),
            "UTC" => Method(name, [], _ => new GoTime(_nanoseconds, null, _local)),
            "Local" => Method(name, [], _ => new GoTime(_nanoseconds, _local.Zone, _local)),
            "Location" => Method(name, [], _ => _zone is null ? "UTC" : _local.Name),
            "Add" => Method(name, [GoTypes.Duration], values => With(_nanoseconds + Number(values[0]))),
            "AddDate" => Method(name, [GoTypes.Int, GoTypes.Int, GoTypes.Int], values => AddDate(Number(values[0]), Number(values[1]), Number(values[2]))),
            "Truncate" => Method(name, [GoTypes.Duration], values => Truncate(Number(values[0]))),
            "Round" => Method(name, [GoTypes.Duration], values => Round(Number(values[0]))),
            "UnixMilli" => Method(name, [], _ => UnixUnits(1_000_000)),
            "UnixMicro" => Method(name, [], _ => UnixUnits(1_000)),
            "IsZero" => Method(name, [], _ => _nanoseconds == 0),
            "Before" => Method(name, [Type], values => _nanoseconds < Other(values)._nanoseconds),
            "After" => Method(name, [Type], values => _nanoseconds > Other(values)._nanoseconds),
            "Equal" => Method(name, [Type], values => _nanoseconds == Other(values)._nanoseconds),
            "Sub" => Method(name, [Type], values => Duration((long)(_nanoseconds - Other(values)._nanoseconds))),
            _ => null,
        };
        return method is not null;
    }

    private static TemplateFunction Method(string name, ImmutableArray<string> parameters, Func<Value[], object> body) => Define(name, parameters, body);

    private static long Number(Value value) => value.Data is GoNamedInteger named ? named.Number : (long)value.Data!;

    private static GoTime Other(Value[] values) => (GoTime)values[0].Data!;

    private static GoNamedInteger Duration(long nanoseconds) =>
        new(GoTypes.Duration, nanoseconds, GoText.FromUtf16(GoDuration.Format(TimeSpan.FromTicks(nanoseconds / NanosecondsPerTick))));

    /// <summary>Returns the zone's abbreviation like Go, or its offset if it has none. The framework would return the full name of UTC.</summary>
    private string ZoneName()
    {
        string name = _zone is null ? "UTC" : _zone.IsDaylightSavingTime(Instant) ? _zone.DaylightName : _zone.StandardName;
        return name.Length is > 0 and <= 5 ? name : Offset == TimeSpan.Zero ? "UTC" : GoTimeLayout.Offset(Offset, "-0700");
    }

    private TimeSpan OffsetAt(DateTime instant) => _zone?.GetUtcOffset(instant) ?? TimeSpan.Zero;

    private GoTime With(Int128 nanoseconds) => new(nanoseconds, _zone, _local);

    /// <summary>Rounds down to a multiple of the duration since the zero time, not since 1970.</summary>
    private GoTime Truncate(long duration) => duration <= 0 ? this : With(_nanoseconds - (_nanoseconds % duration));

    /// <summary>Rounds to the nearest multiple of the duration. Halves are rounded up.</summary>
    private GoTime Round(long duration)
    {
        var rest = duration <= 0 ? 0 : _nanoseconds % duration;
        return With(rest + rest < duration || duration <= 0 ? _nanoseconds - rest : _nanoseconds + duration - rest);
    }

    /// <summary>Returns the time since 1970 in the given unit (in nanoseconds). Times before 1970 are rounded down.</summary>
    private long UnixUnits(long unit)
    {
        var since = _nanoseconds - ((Int128)_unixEpochSeconds * NanosecondsPerSecond);
        return (long)((since / unit) - (since % unit < 0 ? 1 : 0));
    }

    /// <summary>
    /// Adds to the date. Invalid dates roll over: April 31 becomes May 1. The local time of day stays the same, even if summer time began or ended in between.
    /// </summary>
    private GoTime AddDate(long years, long months, long days)
    {
        var wall = Wall;
        long month = wall.Month - 1 + months;
        long year = wall.Year + years + (long)Math.Floor(month / 12.0);
        try
        {
            var moved = new DateTime((int)year, (int)(((month % 12) + 12) % 12) + 1, 1, 0, 0, 0, DateTimeKind.Utc).AddDays(wall.Day - 1 + days) + wall.TimeOfDay;
            var instant = moved - OffsetAt(moved - OffsetAt(moved));
            return With(_nanoseconds + ((Int128)(instant - Instant).Ticks * NanosecondsPerTick));
        }
        catch (ArgumentOutOfRangeException outside)
        {
            throw new FunctionException("year outside of range [1,9999]", outside);
        }
    }

    public string Format(string layout) => GoTimeLayout.Format(layout, Wall, (int)Nanosecond, Offset, ZoneName());
}
