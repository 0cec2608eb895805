using System.Net;
using System.Text.RegularExpressions;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;
using Coreutil.Fleet.Jobs;
using Setting = Coreutil.Fleet.Settings.FleetConfigReader.Setting;

namespace Coreutil.Fleet.Settings;

/// <summary>
/// Names the settings of fleetd that have no effect, or cannot mean what they seem to. They are no errors, because a configuration that
/// upstream fleet accepts must start with the same values.
/// </summary>
public static partial class FleetConfigWarnings
{
    /// <summary>Takes a configuration that <see cref="FleetConfigReader.Read"/> has accepted.</summary>
    public static IEnumerable<string> Find(
        string fileText, string fileName, IReadOnlyDictionary<string, string> environment, IReadOnlyDictionary<string, string> flags)
    {
        Setting[] lines = [.. FleetConfigReader.ReadFile(fileText, fileName)];
        var last = lines.GroupBy(line => line.Option).ToDictionary(same => same.Key, same => same.Last());
        var overrides = FleetConfigReader.ReadOverrides(
            name => environment.GetValueOrDefault(name) is { Length: > 0 } text ? text : null, flags);
        string?[] warnings =
        [
            .. fileText.Split('\n').Select((line, index) => FindHidden(line.Trim()) is { } what ? $"{fileName}:{index + 1}: {what}" : null),
            .. lines.Select(line => FindInLine(line, last[line.Option], fileName)),
            .. environment.Keys.Order(StringComparer.Ordinal).Select(FindInVariableName),
            .. overrides.Select(setting => FindInValue(setting) is { } what ? $"{setting.Source}: {what}" : null),
        ];
        return warnings.OfType<string>();
    }

    /// <summary>Finds options in a line that the reader takes for something else.</summary>
    private static string? FindHidden(string line)
    {
        if (line.Contains('\r', StringComparison.Ordinal))
        {
            return "a CR does not end a line, so the options after it have no effect: save the file with LF";
        }

        return line.StartsWith('[') && line.Contains('=', StringComparison.Ordinal)
            ? "a line that begins with [ has no effect: write the option on a line of its own"
            : null;
    }

    private static string? FindInLine(Setting line, Setting last, string fileName)
    {
        if (!FleetConfigReader.Options.Contains(line.Option))
        {
            // In "name: value=", the text before the equals sign has a part of a value, which may be secret.
            string name = line.Option.Split(':')[0];
            if (FleetConfigReader.Options.Contains(name.TrimEnd()))
            {
                return $"{fileName}:{line.Line}: a colon sets no option, so this line has no effect: write {name.TrimEnd()}=";
            }

            string advice = GuessOption(name) is { } meant ? $"write {meant}=" : "see fleetd(8)";
            return $"{fileName}:{line.Line}: unknown option {GoQuote.Quote(name)} has no effect: {advice}";
        }

        if (last.Value != line.Value)
        {
            return $"{line.Source}: this has no effect, because only line {last.Line} counts: write the option once";
        }

        return FindInValue(line) is { } what ? $"{line.Source}: {what}" : null;
    }

    private static string? FindInVariableName(string name)
    {
        bool isForFleet = name.StartsWith("FLEET_", StringComparison.OrdinalIgnoreCase);
        if (!isForFleet || FleetConfigReader.Options.Select(FleetConfigReader.VariableOf).Contains(name))
        {
            return null;
        }

        string advice = GuessOption(name) is { } meant ? $"write {FleetConfigReader.VariableOf(meant)}" : "see fleetd(8)";
        return $"unknown variable {GoQuote.Quote(name)} has no effect: {advice}";
    }

    private static string? GuessOption(string name) =>
        Spelling.Nearest(Decoration().Replace(TypedValue.WithoutQuotes(name), "").Replace('-', '_'), FleetConfigReader.Options);

    private static string? FindInValue(Setting setting)
    {
        string value = setting.Value;
        bool isPassword = setting.Option == "etcd_password";
        if (setting is { Line: > 0, IsQuoted: false } && TypedValue.BeforeComment(value) is { } bare && !(isPassword && bare.Length == 0))
        {
            return isPassword
                ? $"{TypedValue.CommentIsValue}: remove it, or put the password in quotes"
                : $"{TypedValue.CommentIsValue}: {Advise(setting, bare)}";
        }

        if (isPassword || value.Length == 0)
        {
            return null;
        }

        if (TypedValue.HasVariable(value) || value.StartsWith("~/", StringComparison.Ordinal))
        {
            return "fleetd replaces neither variables nor ~: write the value itself";
        }

        return setting.Option switch
        {
            "metadata" => FindInMetadata(setting),
            "etcd_servers" or "listen" => FindInList(setting),
            _ when TypedValue.HasQuotes(value) => $"the quotes are a part of the value: {Advise(setting, TypedValue.WithoutQuotes(value))}",
            "public_ip" when !IsHost(value) => $"{GoQuote.Quote(value)} is no address: write one IP address, without a prefix length",
            "public_ip" when IPEndPoint.TryParse(value, out var endpoint) && endpoint.Port > 0 =>
                $"the port is a part of the address that the machine publishes: {Advise(setting, endpoint.Address.ToString())}",
            "machine_id" when value.Any(letter => char.IsWhiteSpace(letter) || letter is '/' or '#') =>
                $"all of {GoQuote.Quote(value)} is the machine's ID: write one word",
            _ => null,
        };
    }

    private static string? FindInMetadata(Setting setting)
    {
        string[] pairs = [.. setting.Value.Split(',').Where(pair => !string.IsNullOrWhiteSpace(pair))
            .Select(pair => string.Join('=', pair.Split('=', 2, StringSplitOptions.TrimEntries)))];
        if (Array.Find(pairs, pair => !TypedValue.IsPlainPair(UrlQuery().Replace(pair, "$1"))) is { } wrong)
        {
            string effect = wrong.Split('=', 2) is [var key, var value]
                ? $"the machine gets the key {GoQuote.Quote(key)} with the value {GoQuote.Quote(value)}"
                : $"{GoQuote.Quote(wrong)} is no key=value, so it has no effect";
            string[] meant = TypedValue.GuessPairs(setting.Value);
            bool isUsable = meant.Length > 0 && FindRepeatedKey(meant) is null;
            return $"{effect}: {Advise(setting, isUsable ? string.Join(',', meant) : "key=value,key=value")}";
        }

        return FindRepeatedKey(pairs) is { } repeated
            ? $"only the last value of {GoQuote.Quote(repeated)} counts: use another key for the others"
            : null;
    }

    private static string? FindRepeatedKey(string[] pairs) =>
        pairs.Distinct().CountBy(pair => pair.Split('=')[0]).FirstOrDefault(key => key.Value > 1).Key;

    private static string? FindInList(Setting setting) => setting.List().Any(address => address.Split("://").Length > 2)
        ? "only a comma divides addresses, so several count as one: write commas between them"
        : null;

    private static bool IsHost(string text) => IPEndPoint.TryParse(text, out _) || Uri.CheckHostName(text) != UriHostNameType.Unknown;

    /// <summary>An address with a user may have a password, so it stays out of the log.</summary>
    private static string Advise(Setting setting, string value) => value.Contains('@', StringComparison.Ordinal)
        ? "write the value alone"
        : $"write {(setting.Line > 0 ? setting.Option : setting.Source)}={value}";

    // The query of a URL has its own equals signs and question mark.
    [GeneratedRegex(@"^([^=]+=\w+://[^\s?]+)\?[^\s;""']*\z")]
    private static partial Regex UrlQuery();

    // What stands before the name of an option in a script, a variable or a flag.
    [GeneratedRegex(@"^(export\s+)?(-+|FLEETD?_)?", RegexOptions.IgnoreCase)]
    private static partial Regex Decoration();
}
