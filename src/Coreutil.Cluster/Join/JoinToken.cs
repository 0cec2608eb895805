namespace Coreutil.Cluster.Join;

/// <summary>
/// Permits one machine to join a cluster. With the fingerprint, the machine checks that it is connected to the member that has
/// invited it. The secret proves the invitation. Both are hexadecimal numbers, so that a double click selects the whole token.
/// </summary>
public sealed record JoinToken(string Fingerprint, string Secret)
{
    /// <summary>The environment variable for the token. Other users can read command lines, but not the environment of root's processes.</summary>
    public const string Variable = "NODE_TOKEN";

    private const int FingerprintLength = 64;
    private const int SecretLength = 32;

    /// <summary>Returns null if the text is not a token.</summary>
    public static JoinToken? Parse(string text)
    {
        text = text.Trim().ToLowerInvariant();
        return text.Length == FingerprintLength + SecretLength && text.All(char.IsAsciiHexDigitLower)
            ? new(text[..FingerprintLength], text[FingerprintLength..])
            : null;
    }

    public override string ToString() => Fingerprint + Secret;
}
