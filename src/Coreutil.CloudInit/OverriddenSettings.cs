using Coreutil.Core.Files;
using Coreutil.Units.Files;

namespace Coreutil.CloudInit;

/// <summary>Finds the settings of a cloud-config that their daemon will not get, by the order in systemd.exec(5).</summary>
/// <param name="unit">The daemon's unit, whose drop-in <see cref="DaemonUnits.Settings"/> is written already.</param>
internal sealed class OverriddenSettings(RootedPath files, string unit)
{
    /// <summary>In the order of their priority.</summary>
    private static readonly string[] _directories =
        ["/etc/systemd/system", "/run/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"];

    private string OwnPath => $"/run/systemd/system/{unit}.d/{DaemonUnits.Settings}";

    /// <summary>Returns a sentence for each such setting. It shows no value, because some are passwords.</summary>
    /// <exception cref="IOException">A file of the unit cannot be read.</exception>
    public IEnumerable<string> Describe()
    {
        Line[] lines = [.. FindFiles().SelectMany(ReadLines)];
        var effective = ReadVariables(lines);
        foreach (var (variable, wanted) in ReadVariables([.. ReadLines(OwnPath)]))
        {
            if (FindCause(variable, wanted.Value, effective.GetValueOrDefault(variable), lines) is { } cause)
            {
                yield return $"the setting {FlagOf(variable)} has no effect, because {cause}: remove that, and restart {unit}";
            }
        }

        if (effective.GetValueOrDefault("ETCD_CONFIG_FILE") is { Value.Length: > 0 } file && file.Path != OwnPath)
        {
            yield return $"most settings have no effect beside ETCD_CONFIG_FILE in {file.Path}: remove that, or put them into {file.Value}";
        }
    }

    private string? FindCause(string variable, string wanted, Assignment? effective, Line[] lines)
    {
        if (Present(lines, "ExecStart").LastOrDefault() is { } command && HasFlagFor(variable, command.Value))
        {
            return $"the flag --{FlagOf(variable)} in {command.Path} overrides it";
        }

        if (Present(lines, "UnsetEnvironment").FirstOrDefault(line => WordsOf(line.Value).Contains(variable)) is { } unset)
        {
            return $"UnsetEnvironment= in {unset.Path} removes it";
        }

        if (effective?.Value == wanted)
        {
            return null;
        }

        if (!lines.Any(line => line.Path == OwnPath))
        {
            return $"{_directories[0]}/{unit}.d/{DaemonUnits.Settings} hides its file";
        }

        if (effective is not null && effective.Path != OwnPath)
        {
            return $"{variable} in {effective.Path} overrides it";
        }

        var reset = lines.LastOrDefault(line => line is { Name: "Environment" or "EnvironmentFile", Value: "" });
        return reset is null ? null : $"the empty {reset.Name}= in {reset.Path} removes it";
    }

    /// <summary>Returns the unit's file, and then its drop-ins in the order of their names.</summary>
    private IEnumerable<string> FindFiles()
    {
        var dropIns = _directories.SelectMany(directory => Matching($"{directory}/{unit}.d/*.conf"));
        var main = _directories.SelectMany(directory => Matching($"{directory}/{unit}")).Take(1);
        return main.Concat(dropIns.DistinctBy(Path.GetFileName).OrderBy(Path.GetFileName, StringComparer.Ordinal));
    }

    /// <summary>Each <c>EnvironmentFile=</c> overrides all of <c>Environment=</c>, wherever it stands.</summary>
    private SortedDictionary<string, Assignment> ReadVariables(Line[] lines)
    {
        var variables = new SortedDictionary<string, Assignment>(StringComparer.Ordinal);
        foreach (var line in Present(lines, "Environment"))
        {
            Add(line.Path, EnvironmentText.ParseAssignments(line.Value, word => word.Replace("%%", "%", StringComparison.Ordinal)));
        }

        foreach (string path in Present(lines, "EnvironmentFile").SelectMany(line => Matching(line.Value.TrimStart('-'))))
        {
            Add(path, EnvironmentText.ParseFile(Read(path)));
        }

        return variables;

        void Add(string path, IEnumerable<KeyValuePair<string, string>> assignments)
        {
            foreach (var (name, value) in assignments)
            {
                variables[name] = new(path, value);
            }
        }
    }

    /// <summary>Returns the files whose names fit the last part of a path.</summary>
    private IEnumerable<string> Matching(string pattern)
    {
        if (Path.GetDirectoryName(pattern) is not ['/', ..] directory || !Directory.Exists(files.Resolve(directory)))
        {
            return [];
        }

        return Directory.GetFiles(files.Resolve(directory)).Select(path => Path.Join(directory, Path.GetFileName(path)))
            .Where(path => ShellPattern.IsMatch(Path.GetFileName(pattern), Path.GetFileName(path))).Order(StringComparer.Ordinal);
    }

    private IEnumerable<Line> ReadLines(string path) => UnitFileReader.Read(Read(path)).File.Options
        .Where(option => option.Section == "Service").Select(option => new Line(path, option.Name, option.Value));

    /// <summary>A mask and a link that leads nowhere are empty.</summary>
    private string Read(string path) =>
        FileKinds.Of(files.Resolve(path)) == FileKind.Regular ? TextFile.Read(files.Resolve(path)).Text : "";

    /// <summary>An empty line removes those before it.</summary>
    private static IEnumerable<Line> Present(Line[] lines, string name) =>
        lines.Skip(Array.FindLastIndex(lines, line => line.Name == name && line.Value.Length == 0) + 1).Where(line => line.Name == name);

    /// <summary>Flags before the daemon's name are those of another program, such as docker. A flag may pass the variable on.</summary>
    private static bool HasFlagFor(string variable, string command) =>
        !command.Contains(variable, StringComparison.Ordinal)
        && WordsOf(command).SkipWhile(word => Path.GetFileName(word) is not ("etcd" or "etcd2" or "fleetd"))
            .Any(word => word.StartsWith('-') && word.TrimStart('-').Split('=')[0].Replace('_', '-') == FlagOf(variable));

    private static IEnumerable<string> WordsOf(string line) => (UnitWords.Split(line) ?? []).Select(word => word.Text);

    private static string FlagOf(string variable) => variable.Split('_', 2)[^1].Replace('_', '-').ToLowerInvariant();

    private sealed record Line(string Path, string Name, string Value);

    private sealed record Assignment(string Path, string Value);
}
