using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Containers;

/// <summary>
/// Finds the container that a unit runs, from its commands. They may call docker or podman directly, through env or sudo, or in a shell.
/// </summary>
public static partial class UnitContainer
{
    private const string Section = "Service";

    // A detached `docker run` may stand before or after the main command, which then only waits.
    private static readonly ImmutableArray<string> _options = ["ExecStart", "ExecStartPre", "ExecStartPost"];

    // These variables make Podman use another store or machine.
    private static readonly ImmutableArray<string> _storeVariables = ["CONTAINER_CONNECTION", "CONTAINER_HOST", "CONTAINERS_STORAGE_CONF"];

    /// <param name="unit">The name of the unit.</param>
    /// <param name="file">The unit file.</param>
    /// <param name="specifiers">The values of the specifiers, such as %i.</param>
    /// <returns>Null if the unit runs no container, if the name cannot be determined, or if fleetd's Podman does not see it.</returns>
    public static ContainerReference? Find(string unit, UnitFile file, SpecifierContext specifiers)
    {
        var commands = _options.SelectMany(option => file.ListValues(Section, option)).ToImmutableArray();
        if (!commands.Any(MentionsEngine))
        {
            return null;
        }

        string Expand(string text) => Specifiers.Expand(text, unit, specifiers);
        var environment = file.ListValues(Section, "Environment").SelectMany(value => EnvironmentText.ParseAssignments(value, Expand))
            .GroupBy(variable => variable.Key, StringComparer.Ordinal)
            .ToDictionary(variable => variable.Key, variable => variable.Last().Value, StringComparer.Ordinal);
        var caller = new Caller(environment, HasOwnUser(file), _storeVariables.Any(environment.ContainsKey));
        return commands.Select(command => ExecLine.Parse(command, Expand)).OfType<ExecLineResult.Parsed>()
            .SelectMany(line => line.Commands)
            .Select(command => ContainerOf(
                [command.Path, .. command.IsLiteral ? command.Words.Skip(1) : Fill(command.Words.Skip(1), environment)], caller))
            .FirstOrDefault(container => container is not null);
    }

    /// <summary>True if the main command uses an engine. Otherwise the unit's container may be a preparation that has ended.</summary>
    public static bool IsMain(UnitFile file) => file.ListValues(Section, "ExecStart").Any(MentionsEngine);

    private static bool MentionsEngine(string command) =>
        command.Contains("docker", StringComparison.Ordinal) || command.Contains("podman", StringComparison.Ordinal);

    private static bool HasOwnUser(UnitFile file) => file.ListValues(Section, "User").LastOrDefault() is not (null or "root" or "0");

    /// <summary>
    /// Expands variables. A word with an unknown variable (EnvironmentFile=) stays as it is. Its dollar sign is not valid in a container name.
    /// </summary>
    private static IEnumerable<string> Fill(IEnumerable<string> words, Dictionary<string, string> environment) => words.SelectMany(word =>
        Variable().Matches(word).All(variable => environment.ContainsKey(variable.Groups["name"].Value)) ? ExecLine.Substitute([word], environment) : [word]);

    private static ContainerReference? ContainerOf(ImmutableArray<string> words, Caller caller)
    {
        words = AttachCommand.RemovePrefix(words);

        // Also skip the flags of env and sudo.
        string[] before = [.. words.TakeWhile((word, index) => IsBeforeCommand(word) || (index > 0 && word.StartsWith('-')))];
        words = words[before.Length..];
        if (words.IsEmpty)
        {
            return null;
        }

        caller = After(before, caller);
        return Path.GetFileName(words[0]) switch
        {
            "docker" or "podman" => ContainerOfClient(words, caller),
            "sh" or "bash" or "dash" or "ash" when ScriptOf(words) is { } script => ShellScript.Commands(script)
                .Select(command => ContainerOf([.. Fill(command, caller.Variables)], caller))
                .FirstOrDefault(container => container is not null),
            _ => null,
        };
    }

    /// <summary>
    /// Podman keeps a store for each user, and fleetd sees only its own. A container of another store is not followed, because its unit
    /// would never count as healthy. Behind the name docker it is left to docker_endpoint, which can name the socket of that store.
    /// </summary>
    private static ContainerReference? ContainerOfClient(ImmutableArray<string> words, Caller caller)
    {
        if (DockerCommand.ContainerOf(words.AsSpan()[1..], out bool selectsStore) is not { } name)
        {
            return null;
        }

        bool isNamedPodman = Path.GetFileName(words[0]) == "podman";
        bool hasFleetsStore = !selectsStore && !caller.SelectsStore && !caller.IsOtherUser;
        if (hasFleetsStore && (isNamedPodman || PodmanShim.IsAt(words[0])))
        {
            return new(ContainerEngine.Podman, name);
        }

        // Docker refuses a name of one character.
        return isNamedPodman || name.Length == 1 ? null : new(ContainerEngine.Docker, name);
    }

    /// <summary>Applies the words before a command: sudo, and assignments of variables.</summary>
    private static Caller After(string[] before, Caller caller)
    {
        if (before.Any(word => Path.GetFileName(word) == "sudo"))
        {
            bool namesUser = before.Any(word => word is ['-', 'u', ..] || word.StartsWith("--user", StringComparison.Ordinal));
            caller = caller with { IsOtherUser = namesUser || !Environment.IsPrivilegedProcess };
        }

        return before.Any(word => _storeVariables.Contains(word.Split('=')[0])) ? caller with { SelectsStore = true } : caller;
    }

    /// <summary>True for words that may precede the command name, with or without a shell.</summary>
    private static bool IsBeforeCommand(string word) =>
        Path.GetFileName(word) is "env" or "sudo" or "exec" or "nohup" or "if" or "then" or "else" or "while" or "until" or "do" or "!" or "{" or "time"
        || (word.IndexOf('=', StringComparison.Ordinal) is var equals and > 0 && !word.AsSpan(0, equals).ContainsAny("/.-"));

    /// <summary>Returns the script after <c>-c</c>, which may be combined with other flags: -c, -ec, -l -c, -o pipefail -c.</summary>
    private static string? ScriptOf(ImmutableArray<string> words)
    {
        bool isScript = false;
        int i = 1;
        for (; i < words.Length && words[i] is ['-', _, ..] flag; i++)
        {
            bool isBundle = flag[1] != '-';
            isScript |= isBundle && flag.Contains('c', StringComparison.Ordinal);
            i += isBundle && flag.EndsWith('o') ? 1 : 0;
        }

        return isScript ? words.ElementAtOrDefault(i) : null;
    }

    [GeneratedRegex(@"\$\{(?<name>[^}]*)\}|^\$(?<name>[A-Za-z_][A-Za-z0-9_]*)\z", RegexOptions.CultureInvariant)]
    private static partial Regex Variable();

    /// <summary>The circumstances in which a command runs.</summary>
    /// <param name="Variables">The variables that the unit file sets.</param>
    /// <param name="IsOtherUser">The command runs as another user than fleetd.</param>
    /// <param name="SelectsStore">A variable makes Podman use another store.</param>
    private sealed record Caller(Dictionary<string, string> Variables, bool IsOtherUser, bool SelectsStore);
}
