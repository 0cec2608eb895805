using System.Collections.Concurrent;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Backends.Remote;

/// <summary>Removes secrets from a message. Servers, template functions and commands all quote what they could not use.</summary>
internal sealed class SecretMask
{
    private const string Hidden = "***";

    /// <summary>A shorter text would also match parts of paths and line numbers, so it is hidden only between quotes.</summary>
    private const int ShortestLine = 6;

    private readonly ConcurrentDictionary<string, string> _secrets = new(StringComparer.Ordinal);

    /// <summary>A later secret of the same name replaces this one, so rotation does not fill the memory.</summary>
    public void Set(string name, string secret) => _secrets[name] = secret;

    public string Hide(string message)
    {
        var secrets = _secrets.Values.Where(secret => secret.Length > 0).ToList();
        foreach (string secret in secrets)
        {
            message = message.Replace(GoQuote.Quote(secret), $"\"{Hidden}\"", StringComparison.Ordinal);
        }

        // The longest come first, because one secret may be a part of another.
        var lines = secrets.SelectMany(secret => secret.Split('\n', StringSplitOptions.TrimEntries));
        var spellings = lines.Where(line => line.Length >= ShortestLine).SelectMany(ListSpellings);
        foreach (string spelling in spellings.OrderByDescending(spelling => spelling.Length))
        {
            message = message.Replace(spelling, Hidden, StringComparison.Ordinal);
        }

        return message;
    }

    /// <summary>A message may have the line as it is, or within a longer quotation.</summary>
    private static string[] ListSpellings(string line) => [line, GoQuote.Quote(line)[1..^1]];
}
