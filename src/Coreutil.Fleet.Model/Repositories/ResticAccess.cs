using System.Text.RegularExpressions;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Secrets;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Repositories;

/// <summary>The variables for one repository below that of a secret. Each unit has its own, so no prune waits for another's lock.</summary>
public sealed partial class ResticAccess
{
    private const string RepositoryVariable = "RESTIC_REPOSITORY";
    private const string PasswordVariable = "RESTIC_PASSWORD";
    private const string LocalPrefix = "local:";
    private const int LongestError = 400;

    private readonly Dictionary<string, string> _variables = new(StringComparer.Ordinal);
    private readonly byte[] _value;

    /// <param name="name">A unit, or <c>cluster</c>.</param>
    /// <exception cref="InvalidDataException">The value is unusable.</exception>
    public ResticAccess(string secret, byte[] value, string name)
    {
        // ssh and rclone have their settings there, and a unit gets no such variable.
        _variables["HOME"] = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);
        foreach (var (variable, text) in EnvironmentText.ParseFile(SecretEnvironment.Format(new(null, secret), value)))
        {
            _variables[variable] = variable is RepositoryVariable or PasswordVariable && ShellExpansion().IsMatch(text)
                ? throw new InvalidDataException($"no shell reads the secret {secret}, so {variable} is not expanded: write its value")
                : text;
        }

        string top = _variables.GetValueOrDefault(RepositoryVariable, "");
        top = top.StartsWith(LocalPrefix, StringComparison.Ordinal) ? top[LocalPrefix.Length..] : top;
        bool hasPassword =
            _variables.Any(pair => pair.Key.StartsWith(PasswordVariable, StringComparison.Ordinal) && pair.Value.Length > 0);
        if (!hasPassword || !(top.StartsWith('/') || top.Contains(':', StringComparison.Ordinal)))
        {
            throw new InvalidDataException(
                $"the secret {secret} needs RESTIC_PASSWORD=, and {RepositoryVariable}= with a URL or an absolute path: set it again");
        }

        if (top.Split(':')[0] is "http" or "https")
        {
            throw new InvalidDataException($"{RepositoryVariable}= in the secret {secret} needs s3: or rest: before its URL");
        }

        _variables[RepositoryVariable] = Join(top, name);
        (Secret, Name, _value) = (secret, name, value);
    }

    public string Secret { get; }

    public string Name { get; }

    public IReadOnlyDictionary<string, string> Variables => _variables;

    /// <summary>Null unless the repository is a directory.</summary>
    public string? Directory => _variables[RepositoryVariable] is ['/', ..] path ? path : null;

    /// <summary>Null unless the repository or its password would be lost with this machine.</summary>
    public string? Warning
    {
        get
        {
            if (Directory is { } path && Room.DriveOf(path).DriveType != DriveType.Network)
            {
                return $"the repository {path} is on the same machine as the data, so you could lose both at once: "
                    + "choose a store elsewhere";
            }

            return _variables.Keys.FirstOrDefault(name => name is $"{PasswordVariable}_FILE" or $"{PasswordVariable}_COMMAND") is { } local
                ? $"the secret {Secret} has {local}=, so its password is lost with this machine: write {PasswordVariable}= instead"
                : null;
        }
    }

    /// <summary>Returns the access to another repository below the same secret.</summary>
    public ResticAccess Beside(string name) => new(Secret, _value, name);

    public bool SharesPassword(ResticAccess other) =>
        _variables.GetValueOrDefault(PasswordVariable) is [_, ..] own && own == other._variables.GetValueOrDefault(PasswordVariable);

    /// <summary>Returns a line of restic without logins, because errors reach the registry and the alerts.</summary>
    public string Redact(string line)
    {
        foreach (var (_, value) in _variables.Where(pair => SecretName().IsMatch(pair.Key) && pair.Value.Length > 0))
        {
            line = line.Replace(value, "***", StringComparison.Ordinal);
        }

        return PlainText.Of(string.Concat(Login().Replace(line, "://***@").Take(LongestError)));
    }

    private static string Join(string top, string name)
    {
        string leaf = string.Concat(name.Select(letter => letter is '\\' or ':' ? $"={(int)letter:x}" : $"{letter}"));
        return top.Split(':') switch
        {
            [.., ""] => top + leaf,
            ["b2", _] => $"{top}:{leaf}",
            _ => $"{top.TrimEnd('/')}/{leaf}",
        };
    }

    // A random password may have a dollar sign, so only the forms that are hardly an accident count.
    [GeneratedRegex(@"\$\{[A-Z_][A-Z0-9_]+\}|^\$\(.+\)$")]
    private static partial Regex ShellExpansion();

    [GeneratedRegex("(PASS|PASSWORD|SECRET|KEY|TOKEN|SAS)$")]
    private static partial Regex SecretName();

    [GeneratedRegex(@"://[^/\s]*@")]
    private static partial Regex Login();
}
