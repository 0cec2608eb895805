using System.Buffers;
using System.Text;
using Coreutil.Core.Go;

namespace Coreutil.Etcd.Client;

/// <summary>Writes paths and queries like Go's net/url and upstream etcd, so that requests are identical to those of the upstream client.</summary>
public static class GoEscape
{
    private const string Unreserved = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.~";
    private const string Separators = "$&+,/:;=@";
    private const string HexDigits = "0123456789ABCDEF";
    private static readonly SearchValues<char> _plainInQuery = SearchValues.Create(Unreserved);
    private static readonly SearchValues<char> _plainInPath = SearchValues.Create(Unreserved + Separators);

    /// <summary>Escapes a path. The separators <c>$ &amp; + , / : ; = @</c> stay as they are.</summary>
    public static string Path(string path) => path.AsSpan().ContainsAnyExcept(_plainInPath) ? Escape(Encoding.UTF8.GetBytes(path), _plainInPath, space: "%20") : path;

    /// <summary>Escapes a value of a query or form. Bytes that are no UTF-8 are preserved (<see cref="RawText"/>).</summary>
    public static string Query(string value) => value.AsSpan().ContainsAnyExcept(_plainInQuery) ? Escape(RawText.Encode(value), _plainInQuery, space: "+") : value;

    /// <summary>The body of a form.</summary>
    public static string Form(IEnumerable<KeyValuePair<string, string>> fields) => string.Join('&', fields.Select(field => $"{Query(field.Key)}={Query(field.Value)}"));

    private static string Escape(ReadOnlySpan<byte> text, SearchValues<char> plain, string space)
    {
        var escaped = new StringBuilder(2 * text.Length);
        foreach (byte each in text)
        {
            _ = plain.Contains((char)each) ? escaped.Append((char)each)
                : each == ' ' ? escaped.Append(space)
                : escaped.Append('%').Append(HexDigits[each >> 4]).Append(HexDigits[each & 15]);
        }

        return escaped.ToString();
    }
}
