using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>The settings of [X-Fleet] for secrets, downloads, jobs and repair. A fleetd knows them from revision 3 on.</summary>
public sealed record ApplicationSettings
{
    /// <summary>The lowest revision of a machine that can run a unit with these settings.</summary>
    public const int Revision = 3;

    private const string Section = XFleetRequirements.Section;

    public static ImmutableArray<string> Names { get; } = ["Credential", "Fetch", "Once", "CheckRestartSec", "MoveAfterRestarts"];

    public static ApplicationSettings None { get; } = new();

    /// <summary>The name of one of these settings that the unit uses, or null if it uses none.</summary>
    public string? Used { get; private init; }

    /// <summary>The names of the secrets that the unit gets.</summary>
    public ImmutableArray<string> Credentials { get; private init; } = [];

    /// <summary>The versions of those secrets. A secret that was not set when the unit was stored has none.</summary>
    public ImmutableArray<SecretVersion> Secrets { get; private init; } = [];

    public ImmutableArray<FetchItem> Fetches { get; private init; } = [];

    /// <summary>The hash of the file without the versions of its secrets, if the unit is a job. Each such file runs once.</summary>
    public string? OnceHash { get; private init; }

    /// <summary>The unit has <c>Restart=</c>, so one run of a job may have several attempts.</summary>
    public bool HasAttempts { get; private init; }

    /// <summary>The schedule of a timer whose firings are claimed in the registry.</summary>
    public TimerSchedule? Schedule { get; private init; }

    public TimeSpan? CheckRestart { get; private init; }

    public int? MoveAfterRestarts { get; private init; }

    /// <summary>True for a service with <c>Once=true</c>.</summary>
    public bool IsJob => OnceHash is not null;

    /// <summary>True if the machine must provide files before the unit can be loaded.</summary>
    public bool HasSupplies => !Credentials.IsEmpty || !Fetches.IsEmpty;

    public string? MissingSecret => Credentials.FirstOrDefault(name => !Secrets.Any(secret => secret.Name == name));

    /// <summary>Returns the name of the first of these settings that has an effect in the file, or null.</summary>
    public static string? FindUsed(UnitFile file) => Names.FirstOrDefault(name => name == "Once"
        ? XFleetRequirements.IsTruthy(file.Value(Section, name)?.Trim('"'))
        : file.ListValues(Section, name).Any());

    /// <summary>Leaves out invalid settings, and describes the first one.</summary>
    public static (ApplicationSettings Settings, string? Mistake) Read(string unitName, UnitFile file)
    {
        if (!file.Options.Any(option => option.Section == Section && Names.Contains(option.Name)))
        {
            return (None, null);
        }

        var reader = new Reader(unitName, file);
        var settings = reader.Read();
        return (settings, reader.Mistake ?? FindMisuse(settings, unitName, file));
    }

    private static string? FindMisuse(ApplicationSettings settings, string unitName, UnitFile file)
    {
        string type = UnitName.Suffix(unitName);
        if (type != "service" && settings.Used is { } used && !(type == "timer" && used == "Once"))
        {
            return $"{used}= has no effect in a {type} unit: write it into the service";
        }

        if (settings.CheckRestart is not null && !file.ListValues(Section, "Check").Any())
        {
            return "CheckRestartSec= needs Check=";
        }

        bool isOnce = settings.IsJob || settings.Schedule is not null;
        if (isOnce && XFleetRequirements.IsTruthy(file.Value(Section, "Global")))
        {
            return "Once cannot be used with Global";
        }

        return settings.IsJob ? FindMisuseOfJob(settings, file) : null;
    }

    private static string? FindMisuseOfJob(ApplicationSettings settings, UnitFile file)
    {
        if (settings.CheckRestart is not null || settings.MoveAfterRestarts is not null)
        {
            return "Once cannot be used with CheckRestartSec or MoveAfterRestarts, because the job would run again";
        }

        if (file.Value("Service", "Type") is { } type and not ("" or "oneshot" or "simple" or "exec" or "idle"))
        {
            return $"Once cannot be used with Type={type}: write Type=oneshot";
        }

        return file.Value("Service", "Restart") is ("always" or "on-success") and var restart
            ? $"Once cannot be used with Restart={restart}, because the job would never end"
            : null;
    }

    private sealed class Reader(string unitName, UnitFile file)
    {
        private const int MostRestarts = 1000;
        private const int LongestList = 100;

        public string? Mistake { get; private set; }

        public ApplicationSettings Read()
        {
            var words =
                Values("Credential").SelectMany(value => value.Split([' ', '\t', '\n', '\\'], StringSplitOptions.RemoveEmptyEntries));
            var credentials = TakeAll("Credential", words.Select(word => word.Trim('"')), ParseName, SecretVersion.FormOfName);
            bool isOnce = TakeLast("Once", ParseFlag, "true or false") == true;
            string type = UnitName.Suffix(unitName);
            return new()
            {
                Used = FindUsed(file),
                Credentials = credentials,
                Secrets = [.. SecretPins.Read(file).Where(secret => credentials.Contains(secret.Name))],
                Fetches = TakeAll("Fetch", Values("Fetch").Select(value => value.Replace("\\\n", " ")), FetchItem.Parse, FetchItem.Form),
                OnceHash = isOnce && type == "service" ? UnitText.HashOf(SecretPins.Remove(file).Serialise()) : null,
                HasAttempts = file.Value("Service", "Restart") is not (null or "" or "no"),
                Schedule = isOnce && type == "timer" ? TakeSchedule() : null,
                CheckRestart = TakeLast("CheckRestartSec", ParseSpan, "a time from 1s to 1h"),
                MoveAfterRestarts = TakeLast("MoveAfterRestarts", ParseCount, $"a number from 1 to {MostRestarts}"),
            };
        }

        private static string? ParseName(string text) => SecretVersion.IsName(text) ? text : null;

        private static bool? ParseFlag(string text)
        {
            bool isTrue = XFleetRequirements.IsTruthy(text);
            return isTrue || XFleetRequirements.IsFalsy(text) ? isTrue : null;
        }

        private static TimeSpan? ParseSpan(string text) =>
            TimeSpanText.TryParse(text, out var span) && span is { TotalSeconds: >= 1, TotalHours: <= 1 } ? span : null;

        private static int? ParseCount(string text) =>
            int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int count) && count is >= 1 and <= MostRestarts
                ? count
                : null;

        /// <summary>A value with %i is incomplete in a template.</summary>
        private IEnumerable<string> Values(string name) => file.ListValues(Section, name)
            .Where(value => !(UnitName.IsTemplate(unitName) && value.Contains("%i", StringComparison.Ordinal)))
            .Select(value => XFleetSpecifiers.Expand(value, unitName));

        private ImmutableArray<T> TakeAll<T>(string name, IEnumerable<string> values, Func<string, T?> parse, string expected)
            where T : class
        {
            string[] distinct = [.. values.Distinct()];
            if (distinct.Length > LongestList)
            {
                Mistake ??= $"{name}= has more than {LongestList} values";
            }

            return [.. distinct.Take(LongestList).Select(text => Take(name, text, parse, expected)).OfType<T>()];
        }

        private T? TakeLast<T>(string name, Func<string, T?> parse, string expected) =>
            Values(name).LastOrDefault() is { } text ? Take(name, text.Trim('"'), parse, expected) : default;

        private T? Take<T>(string name, string text, Func<string, T?> parse, string expected)
        {
            var parsed = parse(text);

            // A URL may have a password.
            string line = name == "Fetch" ? $"{name}= in {unitName}" : $"{name}={text}";
            Mistake ??= parsed is null ? $"{line} is not {expected}" : null;
            return parsed;
        }

        private TimerSchedule TakeSchedule()
        {
            var schedule = TimerSchedule.Read(unitName, file);
            if (schedule.Unreadable is { } line)
            {
                Mistake ??= $"Once cannot be used with {line}, because fleet does not know this form or time zone: see fleetctl(1)";
            }
            else if (!file.Options.Any(option => TimerSchedule.FirstTriggers.Contains(option.Name)))
            {
                Mistake ??= "Once cannot be used with a timer without OnCalendar= or OnActiveSec=, because it would never fire";
            }

            return schedule;
        }
    }
}
