using System.Text;
using System.Text.RegularExpressions;
using Coreutil.Units.Files;

namespace Coreutil.CloudInit;

/// <summary>Converts each key of a section such as <c>coreos.fleet</c> to an environment variable of the service.</summary>
internal sealed partial class DaemonSettingsReader(Section section, string unit, DaemonRules rules)
{
    private const string StateRoot = "/var/lib/";
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>Upstream has these keys as truth values, so <c>yes</c> becomes true. Other values pass as written.</summary>
    private static readonly string[] _truthValues =
    [
        "client_cert_auth", "debug", "disable_engine", "enable_pprof", "force_new_cluster", "peer_client_cert_auth",
        "strict_reconfig_check", "verify_units",
    ];

    /// <summary>A value is checked as the daemon gets it, so its specifiers need some machine.</summary>
    private static readonly SpecifierContext _someMachine = new() { HostName = "host", MachineId = new('1', 32), BootId = new('2', 32) };

    /// <summary>Returns the unit with its drop-in, and the file with its passwords.</summary>
    /// <param name="units">The units of the text, which can give the daemon further settings.</param>
    public CloudConfig Read(IEnumerable<ConfigUnit> units)
    {
        var variables = ReadVariables();
        Check(variables, isComplete: !units.Any(AddsSettings));
        string settings = string.Concat(variables.Where(pair => !IsSecret(pair.Key))
            .Select(pair => $"Environment=\"{pair.Key}={Escape(KeepPercentSigns(pair.Value))}\"\n"));
        string secrets = string.Concat(variables.Where(pair => IsSecret(pair.Key))
            .Select(pair => $"{pair.Key}=\"{Escape(pair.Value)}\"\n"));

        // The packaged etcd has its own user, and can write only to its state directories.
        if (variables.GetValueOrDefault("ETCD_DATA_DIR") is { } data && data.StartsWith(StateRoot, StringComparison.Ordinal))
        {
            settings += StateDirectory(KeepPercentSigns(data)[StateRoot.Length..].Split('/', StringSplitOptions.RemoveEmptyEntries));
        }

        var files = new List<ConfigFile>();
        if (secrets.Length > 0)
        {
            // Every user of the machine can read the settings of a unit. The file must survive a boot, because an enabled daemon starts
            // before coreos-cloudinit.
            string path = $"/var/lib/coreos-cloudinit/{unit}.environment";
            settings += $"EnvironmentFile={path}\n";
            files.Add(new() { Path = path, Content = [.. Encoding.UTF8.GetBytes(secrets)], Mode = Private });
        }

        var service = new ConfigUnit
        {
            Name = unit,
            IsRuntime = true,
            DropIns = settings.Length > 0 ? [(DaemonUnits.Settings, "[Service]\n" + settings)] : [],
        };
        return new() { Units = [service], Files = [.. files] };
    }

    private SortedDictionary<string, string> ReadVariables()
    {
        var variables = new SortedDictionary<string, string>(StringComparer.Ordinal);
        foreach (string variable in rules.Variables)
        {
            string text = section.Line(KeyOf(variable));
            if (_truthValues.Contains(KeyOf(variable)) && Section.ParseTruth(text) is { } truth)
            {
                text = truth ? "true" : "false";
            }

            if (text.Length > 0)
            {
                variables[variable] = text;
            }
        }

        return variables;
    }

    /// <summary>
    /// Reports what the daemon would refuse. The value is still written, because a daemon that starts without it can do harm: an etcd
    /// without its discovery URL begins its own cluster.
    /// </summary>
    private void Check(SortedDictionary<string, string> written, bool isComplete)
    {
        var received = written.ToDictionary(
            pair => pair.Key,
            pair => IsSecret(pair.Key) ? pair.Value : Specifiers.Expand(KeepPercentSigns(pair.Value), unit, _someMachine));
        bool areValuesRight = true;
        foreach (var (variable, value) in received)
        {
            var place = section.Find(KeyOf(variable)) ?? section.Place;
            if (rules.RefuseValue(variable, value) is { } reason)
            {
                section.Fail(place, $"{rules.Program} will not start: {reason}");
                areValuesRight = false;
                continue;
            }

            foreach (string warning in rules.FindWarnings(variable, value))
            {
                section.Advise(place, warning);
            }
        }

        // This is only a warning, because other files of the machine can add or replace settings.
        if (areValuesRight && isComplete && rules.RefuseAll(received) is { } refusal)
        {
            string? cause = written.Keys.FirstOrDefault(variable => rules.RefuseAll(Without(variable)) != refusal);
            var place = cause is null ? null : section.Find(KeyOf(cause));
            section.Advise(place ?? section.Place, $"{rules.Program} will not start with these settings alone: {refusal}");
        }

        Dictionary<string, string> Without(string variable) => received.Where(pair => pair.Key != variable).ToDictionary();
    }

    private bool AddsSettings(ConfigUnit other) =>
        other.Name == unit && other.DropIns.Select(dropIn => dropIn.Content).Append(other.Content).Any(FurtherSettings().IsMatch);

    /// <summary>
    /// Doubles each percent sign that is no specifier, because systemd would drop the whole variable. In a URL, <c>%C3</c> is an encoded
    /// byte although <c>%C</c> is a specifier.
    /// </summary>
    private string KeepPercentSigns(string value)
    {
        bool isUrl = value.Contains("://", StringComparison.Ordinal);
        return PercentSign().Replace(value, match =>
        {
            bool isText = (isUrl && match.Groups["byte"].Success) || !Specifiers.AreKnown(match.Value, unit, _someMachine);
            return isText ? "%" + match.Value : match.Value;
        });
    }

    /// <summary>
    /// systemd gives each word of this setting to the user of etcd. A blank in the path would give it the directory of another program.
    /// </summary>
    private string StateDirectory(string[] names)
    {
        if (names is [] || !names.All(IsPlainName))
        {
            const string Remedy = $"name a directory below {StateRoot} with letters, digits, dots and dashes";
            section.Warn(section.Place, $"the packaged etcd may be unable to write to this data-dir: {Remedy}");
            return "";
        }

        return names[0] == "etcd" ? "" : $"StateDirectory={string.Join('/', names)}\n";
    }

    private string KeyOf(string variable) => variable[rules.Prefix.Length..].ToLowerInvariant();

    private static bool IsPlainName(string name) =>
        name is not ("." or "..") && name.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '.' or '_' or '-' or '%');

    private static bool IsSecret(string variable) => variable.EndsWith("PASSWORD", StringComparison.Ordinal);

    private static string Escape(string value) =>
        value.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\"", "\\\"", StringComparison.Ordinal);

    [GeneratedRegex("%(?:(?<byte>[0-9A-Fa-f]{2})|.)")]
    private static partial Regex PercentSign();

    [GeneratedRegex(@"^[ \t]*(?:Environment|EnvironmentFile|ExecStart)[ \t]*=", RegexOptions.Multiline)]
    private static partial Regex FurtherSettings();
}
