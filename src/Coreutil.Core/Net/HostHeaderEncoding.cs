using System.Buffers;
using System.Text;

namespace Coreutil.Core.Net;

/// <summary>
/// Decodes the Host header for Kestrel, which refuses some hosts that Go's server accepts: a list with commas, an IPv6 address with a zone
/// or without brackets. In such a host each character that no name can contain becomes an underscore. The result is no IP address, so a
/// check of the host treats it as a foreign name.
/// </summary>
public sealed class HostHeaderEncoding : Encoding
{
    private const string Digits = "0123456789";
    private const string OfName = Digits + "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz!$&'()-._~";
    private const string OnlyInGo = "%*+,:;=[]";
    private static readonly SearchValues<char> _ofName = SearchValues.Create(OfName);
    private static readonly SearchValues<char> _ofAddress = SearchValues.Create(Digits + "ABCDEFabcdef:.");
    private static readonly SearchValues<char> _onlyInGo = SearchValues.Create(OnlyInGo);

    private readonly bool _takesAnyText;

    private HostHeaderEncoding(bool takesAnyText) => _takesAnyText = takesAnyText;

    public static HostHeaderEncoding Instance { get; } = new(takesAnyText: false);

    /// <summary>For <c>:authority</c> of HTTP/2, in which etcd's clients before 3.5.1 send a URL or a list of endpoints.</summary>
    public static HostHeaderEncoding ForGrpc { get; } = new(takesAnyText: true);

    public override int GetChars(byte[] bytes, int byteIndex, int byteCount, char[] chars, int charIndex)
    {
        var host = chars.AsSpan(charIndex, Latin1.GetChars(bytes, byteIndex, byteCount, chars, charIndex));
        if (IsHostAndPort(host))
        {
            return host.Length;
        }

        if (_takesAnyText)
        {
            host.ReplaceAnyExcept(_ofName, '_');
        }
        else
        {
            host.ReplaceAny(_onlyInGo, '_');
        }

        return host.Length;
    }

    public override int GetCharCount(byte[] bytes, int index, int count) => count;

    public override int GetMaxCharCount(int byteCount) => byteCount;

    public override int GetBytes(char[] chars, int charIndex, int charCount, byte[] bytes, int byteIndex) =>
        Latin1.GetBytes(chars, charIndex, charCount, bytes, byteIndex);

    public override int GetByteCount(char[] chars, int index, int count) => count;

    public override int GetMaxByteCount(int charCount) => charCount;

    private static bool IsHostAndPort(ReadOnlySpan<char> text)
    {
        int colon = text.LastIndexOf(':');
        bool hasPort = colon > 0 && colon < text.Length - 1 && !text[(colon + 1)..].ContainsAnyExceptInRange('0', '9');
        var host = hasPort ? text[..colon] : text;
        if (host is ['[', .. var address, ']'])
        {
            return address.Length >= "::1".Length && !address.ContainsAnyExcept(_ofAddress);
        }

        return !host.ContainsAnyExcept(_ofName);
    }
}
