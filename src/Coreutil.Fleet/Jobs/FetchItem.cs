namespace Coreutil.Fleet.Jobs;

/// <summary>One line <c>Fetch=URL sha256:SUM</c>.</summary>
/// <param name="Sha256">64 hexadecimal digits in lower case.</param>
public sealed record FetchItem(Uri Url, string Sha256)
{
    public const string Form = "an http or https URL without a user or password, followed by a space, sha256: and 64 hexadecimal digits";

    private const string SumPrefix = "sha256:";
    private const int SumDigits = 64;

    /// <summary>Returns null unless the text has the <see cref="Form"/>. A password is refused because unit files are not secret.</summary>
    public static FetchItem? Parse(string text)
    {
        if (text.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries) is not [string address, string checksum]
            || !checksum.StartsWith(SumPrefix, StringComparison.OrdinalIgnoreCase))
        {
            return null;
        }

        string sum = checksum[SumPrefix.Length..];
        if (sum.Length != SumDigits || !sum.All(char.IsAsciiHexDigit))
        {
            return null;
        }

        if (!Uri.TryCreate(address, UriKind.Absolute, out var url) || url.Scheme is not ("http" or "https") || url.UserInfo.Length > 0)
        {
            return null;
        }

        return new FetchItem(url, sum.ToLowerInvariant());
    }

    /// <summary>The URL for messages. It lacks the query, because that can hold a token.</summary>
    public override string ToString() => Url.GetComponents(UriComponents.SchemeAndServer | UriComponents.Path, UriFormat.UriEscaped);
}
