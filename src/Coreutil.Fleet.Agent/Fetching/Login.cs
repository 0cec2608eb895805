using System.Text;
using System.Text.RegularExpressions;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Fetching;

/// <summary>The headers that the secret of <c>login=</c> stands for. They exist only in memory, and only during a download.</summary>
internal sealed partial class Login
{
    private const string Authorization = "Authorization";

    private readonly (string Name, string Value)[] _headers;

    private Login((string Name, string Value)[] headers) => _headers = headers;

    /// <summary>Returns null for an item without a login.</summary>
    public static async Task<Login?> ReadAsync(
        FetchItem item, Func<string, CancellationToken, Task<byte[]?>> read, CancellationToken cancel)
    {
        if (item.Login is not { } name)
        {
            return null;
        }

        byte[]? value;
        try
        {
            value = await read(name, cancel);
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            // A member may refuse a worker only because it has not yet seen the newest value.
            throw new FetchException($"cannot fetch {item}: {failure.Message}", isFinal: false, failure);
        }

        if (value is null)
        {
            throw FetchException.WrongLogin(item, $"the secret {name} is not set");
        }

        return Parse(value) ?? throw FetchException.WrongLogin(item, $"the secret {name} is not USER:PASSWORD, a token or a header");
    }

    /// <summary>Replaces headers of the same names, because some servers also need a certain <c>Accept</c>.</summary>
    public void AddTo(HttpRequestMessage request)
    {
        foreach (var (name, value) in _headers)
        {
            request.Headers.Remove(name);
            request.Headers.TryAddWithoutValidation(name, value);
        }
    }

    private static Login? Parse(byte[] secret)
    {
        string[] lines = Encoding.UTF8.GetString(secret).TrimStart('\uFEFF').Split('\r', '\n');
        (string Name, string Value)[] headers = [.. lines.Where(line => !string.IsNullOrWhiteSpace(line)).Select(HeaderOf)];
        using var trial = new HttpRequestMessage();
        foreach (var (name, value) in headers)
        {
            bool isPrintable = !value.AsSpan().ContainsAnyExceptInRange(' ', '~');
            if (!isPrintable || trial.Headers.NonValidated.Contains(name) || !trial.Headers.TryAddWithoutValidation(name, value))
            {
                return null;
            }
        }

        return headers.Length > 0 ? new Login(headers) : null;
    }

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
