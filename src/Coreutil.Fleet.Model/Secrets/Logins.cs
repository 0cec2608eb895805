using System.Text;
using System.Text.RegularExpressions;
using Coreutil.Core.Files;

namespace Coreutil.Fleet.Secrets;

/// <summary>Reads the secrets of <c>login=</c> and <c>ImageLogin=</c>. No error repeats a value.</summary>
public static partial class Logins
{
    private const string Authorization = "Authorization";

    /// <summary>Returns the headers that the secret of <c>login=</c> stands for.</summary>
    /// <exception cref="InvalidDataException">The value has none of the forms.</exception>
    public static (string Name, string Value)[] ReadHeaders(string secret, byte[] value)
    {
        string[] lines = Encoding.UTF8.GetString(value).TrimStart('\uFEFF').Split('\r', '\n');
        (string Name, string Value)[] headers = [.. lines.Where(line => !string.IsNullOrWhiteSpace(line)).Select(HeaderOf)];
        using var trial = new HttpRequestMessage();
        return headers.Length > 0 && headers.All(header => TryAdd(header.Name, header.Value))
            ? headers
            : throw new InvalidDataException($"the secret {secret} is not USER:PASSWORD, a token or a header");

        bool TryAdd(string name, string text)
        {
            bool isPrintable = !text.AsSpan().ContainsAnyExceptInRange(' ', '~');
            return isPrintable && !trial.Headers.NonValidated.Contains(name) && trial.Headers.TryAddWithoutValidation(name, text);
        }
    }

    /// <summary>Returns <c>USER:PASSWORD</c>, or the content of a config.json.</summary>
    /// <exception cref="InvalidDataException">The value has neither form.</exception>
    public static string ReadForImages(byte[] value)
    {
        string text = TextFile.DecodeWhole(value, "the secret of ImageLogin=").Trim('\r', '\n');
        return IsConfig(text) || text.IndexOf(':', StringComparison.Ordinal) > 0
            ? text
            : throw new InvalidDataException("the secret of ImageLogin= is neither USER:PASSWORD nor a config.json of Docker");
    }

    public static bool IsConfig(string login) => login.TrimStart().StartsWith('{');

    private static (string Name, string Value) HeaderOf(string line)
    {
        if (Header().Match(line) is { Success: true } header)
        {
            return (header.Groups["name"].Value, header.Groups["value"].Value.Trim());
        }

        if (line.Contains(':', StringComparison.Ordinal))
        {
            return (Authorization, $"Basic {Convert.ToBase64String(Encoding.UTF8.GetBytes(line))}");
        }

        string token = line.Trim();
        bool hasScheme = token.Contains(' ', StringComparison.Ordinal);
        return (Authorization, hasScheme ? token : $"Bearer {token}");
    }

    [GeneratedRegex("^(?<name>[A-Za-z0-9_-]+): (?<value>.*)")]
    private static partial Regex Header();
}
