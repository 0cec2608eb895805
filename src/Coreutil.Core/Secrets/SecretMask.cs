using Coreutil.Core.Go;

namespace Coreutil.Core.Secrets;

/// <summary>Removes secrets from a message. Servers, programs and template functions all quote what they could not use.</summary>
public sealed class SecretMask
{
    public const string Hidden = "***";

    /// <summary>A shorter text would also match parts of paths and line numbers, so it is hidden only between quotes.</summary>
    private const int ShortestLine = 6;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, string> _secrets = new(StringComparer.Ordinal);
    private (string Spelling, string Replacement)[]? _replacements;

    public bool IsEmpty => Replacements.Length == 0;

    private (string Spelling, string Replacement)[] Replacements
    {
        get
        {
            lock (_lock)
            {
                return _replacements ??= ListReplacements([.. _secrets.Values.Where(secret => secret.Length > 0)]);
            }
        }
    }

    /// <summary>A later secret of the same name replaces this one, so rotation does not fill the memory.</summary>
    public void Set(string name, string secret)
    {
        lock (_lock)
        {
            (_secrets[name], _replacements) = (secret, null);
        }
    }

    public string Hide(string message)
    {
        foreach (var (spelling, replacement) in Replacements)
        {
            message = message.Replace(spelling, replacement, StringComparison.Ordinal);
        }

        return message;
    }

    private static (string Spelling, string Replacement)[] ListReplacements(string[] secrets)
    {
        var quoted = secrets.Select(secret => (GoQuote.Quote(secret), $"\"{Hidden}\""));
        var lines = secrets.SelectMany(secret => secret.Split('\n', StringSplitOptions.TrimEntries));
        var spellings = lines.Where(line => line.Length >= ShortestLine).SelectMany(ListSpellings).Distinct();

        // The longest come first, because one secret may be a part of another.
        return [.. quoted, .. spellings.OrderByDescending(spelling => spelling.Length).Select(spelling => (spelling, Hidden))];
    }

    /// <summary>A message may have the line as it is, or within a longer quotation.</summary>
    private static string[] ListSpellings(string line) => [line, GoQuote.Quote(line)[1..^1]];
}
