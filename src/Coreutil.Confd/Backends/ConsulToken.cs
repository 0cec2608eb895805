using System.Collections.Immutable;
using Coreutil.Confd.Settings;
using Coreutil.Core.Files;

namespace Coreutil.Confd.Backends;

/// <summary>The ACL token for Consul. As in Consul's own programs, the file wins over the variable.</summary>
internal sealed class ConsulToken(ImmutableDictionary<string, string> environment)
{
    public const string Variable = "CONSUL_HTTP_TOKEN";
    public const string FileVariable = "CONSUL_HTTP_TOKEN_FILE";

    private readonly string _token = environment.GetValueOrDefault(Variable) ?? "";
    private readonly string _file = environment.GetValueOrDefault(FileVariable) ?? "";

    /// <summary>Where the token comes from, for a message.</summary>
    public string Origin => (_file.Length, _token.Trim().Length) switch
    {
        (0, 0) => "without a token",
        (0, _) => $"with the token of {Variable}",
        _ => $"with the token of {FileVariable} ({_file})",
    };

    /// <summary>Returns the token, which is empty if none is set. The file is read each time, so a renewed token counts at once.</summary>
    public string Read()
    {
        string token = _file.Length > 0 ? ReadFile() : _token.Trim();
        if (token.AsSpan().ContainsAnyExceptInRange(' ', '~'))
        {
            string place = _file.Length > 0 ? $"{FileVariable}: {_file}" : Variable;
            throw new ConfdException($"{place} has several lines or a character that no token has: keep only the token's SecretID");
        }

        return token;
    }

    private string ReadFile()
    {
        string token;
        try
        {
            token = TextFile.Read(_file).Text.Trim();
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw new ConfdException($"{FileVariable}: {unreadable.Reason()}", unreadable) { MayPass = true };
        }

        // A request without the token would see fewer keys.
        if (token.Length == 0)
        {
            throw new ConfdException($"{FileVariable}: {_file} is empty: write the token into it") { MayPass = true };
        }

        return token;
    }
}
