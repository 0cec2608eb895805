namespace Coreutil.Fleet.Machines;

/// <summary>A name that another machine or a client has chosen, such as a host name or the subject of a certificate.</summary>
public static class ForeignName
{
    /// <summary>The longest name of the DNS.</summary>
    private const int Longest = 253;

    /// <summary>
    /// Returns the name as one word. Every character that could control a terminal, end a column or a line of the log, or hide other text
    /// becomes a question mark.
    /// </summary>
    public static string Clean(string? name) => string.Concat((name ?? "").Take(Longest).Select(letter => IsPlain(letter) ? letter : '?'));

    private static bool IsPlain(char letter) => char.IsLetterOrDigit(letter) || letter is > ' ' and <= '~';
}
