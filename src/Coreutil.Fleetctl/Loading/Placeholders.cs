using System.Text.RegularExpressions;
using Coreutil.Core.Files;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Loading;

/// <summary>Fills <c>@NAME@</c> in the values of a unit file. <c>@@NAME@@</c> stands for the text <c>@NAME@</c>.</summary>
public sealed partial class Placeholders
{
    public const string App = "APP";
    private const string DefaultsFile = "default.values";
    private const string NoSecret = "none";
    private const int LargestFile = 1 << 20;
    private readonly Dictionary<string, string> _values = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Dictionary<string, string>> _defaultsByDirectory = new(StringComparer.Ordinal);
    private readonly HashSet<string> _unused = new(StringComparer.Ordinal);
    private readonly List<Harm> _harms = [];
    private readonly List<string> _notes = [];

    /// <param name="paths">The files of --set-file. A later value replaces an earlier one, and those of --set come last.</param>
    /// <exception cref="FleetApiException">An assignment is invalid.</exception>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public Placeholders(string? app, IEnumerable<string> paths, IEnumerable<string> assignments)
    {
        KeyValuePair<string, string>[] typed = [.. assignments.Select(ParseAssignment)];
        foreach (var (name, value) in paths.SelectMany(ReadFile).Concat(typed))
        {
            _values[name] = name != App ? value : throw new FleetApiException("@APP@ is the application: set it with --app");
        }

        _unused.UnionWith(typed.Select(pair => pair.Key));
        if (app is not null)
        {
            _values[App] = app;
        }
    }

    /// <summary>The values that do not mean what they seem to, and the names of --set that no file has had so far.</summary>
    public IEnumerable<Harm> Harms => _harms.Concat(_unused.Select(name => new Harm(
        $"--set {name} has no effect, because no file has @{name}@",
        Advice: "Correct or remove that --set. A value that only some deployments use belongs into a file for --set-file.")));

    /// <summary>The notes about the files of values.</summary>
    public IEnumerable<string> Notes => _notes;

    /// <summary>Returns the filled file. Its text keeps all lines in their places, so warnings name the right ones.</summary>
    /// <exception cref="FleetApiException">A name is not set, or a value does not fit its setting.</exception>
    public (UnitFile File, string Text) Fill(string path, string text)
    {
        var parsed = (UnitFileResult.Parsed)TypedUnitFile.Parse(text);
        string[] lines = UnitFileReader.WithNewlines(text).Split('\n');
        var filled = new List<UnitOption>();
        foreach (var (option, line) in parsed.File.Options.Zip(parsed.Lines))
        {
            string value = Fill(option, path, line);
            if (IsDeclinedSecret(option, value, path))
            {
                lines[line - 1] = "";
                continue;
            }

            filled.Add(option with { Value = value });
            var parts = option.Value.Split('\n').Zip(value.Split('\n')).Index();
            foreach (var (offset, (before, after)) in parts.Where(part => part.Item.First != part.Item.Second))
            {
                lines[line - 1 + offset] = lines[line - 1 + offset].Replace(before, after, StringComparison.Ordinal);
            }
        }

        return (new([.. filled]), string.Join('\n', lines));
    }

    private static KeyValuePair<string, string> ParseAssignment(string word) => EnvironmentText.ParseAssignment(word)
        ?? throw new FleetApiException($"--set {word.Split('=')[0]}: write NAME=VALUE, with letters, digits and _ in the name");

    private KeyValuePair<string, string>[] ReadFile(string path)
    {
        if (!Path.Exists(path))
        {
            throw new FleetApiException($"--set-file {path}: no such file") { Advice = "It takes a file with lines NAME=VALUE." };
        }

        var file = TextFile.Read(path, LargestFile);
        if (file.IsDamaged)
        {
            throw new FleetApiException($"{path} is not UTF-8 text: save it as that");
        }

        var misread = new List<string>();
        KeyValuePair<string, string>[] values =
            [.. EnvironmentText.ParseFile(file.Text, Refuse, remarksOnBackslash: true, (line, what) => misread.Add(Place(line, what)))];
        if (file.Warning is { } lost)
        {
            (values.Any(pair => pair.Value.Contains('\uFFFD', StringComparison.Ordinal)) ? misread : _notes).Add(lost);
        }

        // A second pass finds the repeated names. They are harmless, because the later value counts as it does between two files.
        var remarks = new List<string>();
        _ = EnvironmentText.ParseFile(file.Text, note: (line, what) => remarks.Add(Place(line, what)), notesRepeats: true).ToList();
        _notes.AddRange(remarks.Except(misread));
        _harms.AddRange(misread.Select(text => new Harm(text)));
        return values;

        string Place(int line, string what) => $"{path}:{line}: {what}";
        void Refuse(int line, string reason) => throw new FleetApiException(Place(line, reason));
    }

    /// <summary>A file of defaults is read only when it is needed, because a directory may use that name for something else.</summary>
    private string? FindDefault(string name, string unitPath)
    {
        string directory = Path.GetDirectoryName(unitPath) ?? "";
        if (!_defaultsByDirectory.TryGetValue(directory, out var defaults))
        {
            string path = Path.Combine(directory, DefaultsFile);
            _defaultsByDirectory[directory] = defaults = new(StringComparer.Ordinal);
            foreach (var (listed, value) in File.Exists(path) ? ReadFile(path) : [])
            {
                defaults[listed] = value;
            }
        }

        return name == App ? null : defaults.GetValueOrDefault(name);
    }

    /// <summary>Only a name with a default makes its secret optional, because "none" is otherwise a valid name of a secret.</summary>
    private bool IsDeclinedSecret(UnitOption option, string value, string unitPath) =>
        value == NoSecret
        && option is { Section: XFleetRequirements.Section, Name: "CredentialEnvironmentFile", Value: ['@', .. var name, '@'] }
        && FindDefault(name, unitPath) is not null;

    private string Fill(UnitOption option, string path, int line)
    {
        string place = $"{path}:{line}";
        string filled = Placeholder().Replace(option.Value, Replace);
        if (string.IsNullOrWhiteSpace(filled) && option.Value.Length > 0)
        {
            throw new FleetApiException($"{place}: {option.Value} is empty, which would reset {option.Name}=: give it a value");
        }

        return filled;

        string Replace(Match match)
        {
            if (match.Groups["name"] is not { Success: true, Value: var name })
            {
                return match.Value[1..^1];
            }

            if ((_values.GetValueOrDefault(name) ?? FindDefault(name, path)) is not { } value)
            {
                string missing = name == App ? "--app NAME" : $"--set {name}=VALUE";
                throw new FleetApiException($"{place}: @{name}@ is not set: add {missing}, or write @@{name}@@ for this text itself");
            }

            _unused.Remove(name);
            return SettingValue.WhyUnfit(value, option) is { } reason
                ? throw new FleetApiException($"{place}: the value of @{name}@ {reason}")
                : SettingValue.Escape(value, option, match.Index);
        }
    }

    [GeneratedRegex("@@[A-Za-z_][A-Za-z0-9_]*@@|@(?<name>[A-Za-z_][A-Za-z0-9_]*)@")]
    private static partial Regex Placeholder();
}
