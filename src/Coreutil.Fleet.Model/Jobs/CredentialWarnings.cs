using System.Text.RegularExpressions;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>Finds the lines of [Service] by which a secret would not reach its program, or would reach everybody.</summary>
internal static partial class CredentialWarnings
{
    public static string? Find(UnitOption option, ApplicationSettings settings)
    {
        if (option.Section != "Service" || settings.Credentials.IsEmpty)
        {
            return null;
        }

        var path = CredentialPath().Match(option.Value);
        string secret = path.Groups["secret"].Value;
        if (option.Name == "EnvironmentFile" && path.Success)
        {
            return $"EnvironmentFile= is read before the credentials exist: write CredentialEnvironmentFile={secret} in [X-Fleet]";
        }

        if (option.Name == "Environment" && path.Value.StartsWith('$'))
        {
            return $"Environment= replaces no variables: write %d/{secret} for the path of the secret, "
                + $"or CredentialEnvironment=VARIABLE={secret} in [X-Fleet] for its value";
        }

        bool isLiteral = option.Value.TrimStart('-', '@', '+', '!').StartsWith(':');
        bool isExpanded = option.Name.StartsWith("Exec", StringComparison.Ordinal) && !isLiteral;
        var used = isExpanded ? UnitWords.Split(option.Value) ?? [] : [];
        var exposed = settings.Variables.FirstOrDefault(variable => used.Any(word => Expands(word.Text, variable.Name)));
        return exposed is null
            ? null
            : $"${exposed.Name} puts the secret {exposed.Secret} into a command line, which every user can read: "
                + $"let the program read the variable, or write $${exposed.Name} for a shell";
    }

    private static bool Expands(string word, string? variable) => variable is not null
        && (word == $"${variable}" || word.Split("$$").Any(part => part.Contains($"${{{variable}}}", StringComparison.Ordinal)));

    [GeneratedRegex(@"(%d|\$\{?CREDENTIALS_DIRECTORY\}?|/run/credentials/[^/\s]+)/(?<secret>[\w.%-]+)")]
    private static partial Regex CredentialPath();
}
