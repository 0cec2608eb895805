using System.Globalization;
using System.Text;

namespace Coreutil.Core.Net;

/// <summary>
/// Passes the path and the query of a request on as they were written. .NET does not check such a target: it stops copying at the first
/// character outside ASCII, and sends in its place what the previous request has left in the connection's buffer.
/// </summary>
public static class RequestTarget
{
    private const char FirstVisible = '!';
    private const char LastVisible = '~';
    private static readonly UriCreationOptions _verbatim = new() { DangerousDisablePathAndQueryCanonicalization = true };

    /// <summary>Returns a URL that keeps the target's escapes and dots.</summary>
    /// <param name="origin">The scheme, the host and the port, without a final slash.</param>
    /// <param name="target">Begins with a slash.</param>
    public static Uri ToUri(string origin, string target) => new(origin + Encode(target), _verbatim);

    /// <summary>Percent-encodes each byte that a request line must not contain (RFC 9112, 3.2).</summary>
    /// <param name="encoding">Gives the bytes of the target. Null: UTF-8.</param>
    public static string Encode(string target, Encoding? encoding = null)
    {
        if (!target.AsSpan().ContainsAnyExceptInRange(FirstVisible, LastVisible))
        {
            return target;
        }

        var encoded = new StringBuilder();
        foreach (byte value in (encoding ?? Encoding.UTF8).GetBytes(target))
        {
            if (char.IsBetween((char)value, FirstVisible, LastVisible))
            {
                encoded.Append((char)value);
            }
            else
            {
                encoded.Append(CultureInfo.InvariantCulture, $"%{value:X2}");
            }
        }

        return encoded.ToString();
    }
}
