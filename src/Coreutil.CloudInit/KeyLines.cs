using System.Buffers.Binary;
using System.Text;
using System.Text.RegularExpressions;

namespace Coreutil.CloudInit;

/// <summary>Tells whole ssh keys from mistyped ones by their structure (sshd(8), RFC 4253 6.6, and OpenSSH's PROTOCOL.certkeys).</summary>
internal static partial class KeyLines
{
    /// <summary>One item of a list may have several keys.</summary>
    public static string[] In(string item) => item.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);

    /// <summary>Returns a warning about an item of a list, or null. It leaves out the text, which can be a private key.</summary>
    public static string? FindWarning(string item) => In(item).All(IsSound)
        ? null
        : "this entry is no public key of ssh: paste the whole text of the .pub file, such as \"ssh-ed25519 AAAA...\", in one line";

    /// <summary>True for a comment, and for a whole key with or without options in front.</summary>
    public static bool IsSound(string line) =>
        line.StartsWith('#') || BeginsWithKey(line) || BeginsWithKey(line[Options().Match(line).Length..]);

    private static bool BeginsWithKey(string text)
    {
        if (text.Split([' ', '\t'], 3, StringSplitOptions.RemoveEmptyEntries) is not [var type, var base64, ..])
        {
            return false;
        }

        byte[] blob = new byte[base64.Length];
        return Convert.TryFromBase64String(base64, blob, out int length) && IsKey(type, blob.AsSpan(0, length));
    }

    private static bool IsKey(string type, ReadOnlySpan<byte> blob)
    {
        const int SerialAndKind = 12;
        const int Validity = 16;
        var rest = blob;
        if (!SkipFields(ref rest, 1) || !blob[sizeof(uint)..^rest.Length].SequenceEqual(Encoding.UTF8.GetBytes(type)))
        {
            return false;
        }

        if (type.EndsWith("-cert-v01@openssh.com", StringComparison.Ordinal))
        {
            // A nonce precedes the key. The name and the principals follow it, and at last the options and the signature.
            return SkipFields(ref rest, 1 + FieldsOf(type)) && Skip(ref rest, SerialAndKind) && SkipFields(ref rest, 2)
                && Skip(ref rest, Validity) && SkipFields(ref rest, 5) && rest.IsEmpty;
        }

        // A type of a later OpenSSH may have more fields.
        bool isWhole = SkipFields(ref rest, FieldsOf(type));
        while (isWhole && !rest.IsEmpty)
        {
            isWhole = SkipFields(ref rest, 1);
        }

        return isWhole;
    }

    /// <summary>The least number of fields after the type. It shows a key that is cut between two of them.</summary>
    private static int FieldsOf(string type) => type.Split('-') switch
    {
        ["ssh", "dss", ..] => 4,
        ["sk", "ecdsa", ..] => 3,
        ["ssh", "rsa", ..] or ["ecdsa", ..] or ["sk", ..] => 2,
        _ => 1,
    };

    /// <summary>Each field begins with its length.</summary>
    private static bool SkipFields(ref ReadOnlySpan<byte> rest, int count)
    {
        for (int field = 0; field < count; field++)
        {
            if (!BinaryPrimitives.TryReadUInt32BigEndian(rest, out uint length) || !Skip(ref rest, sizeof(uint) + (long)length))
            {
                return false;
            }
        }

        return true;
    }

    private static bool Skip(ref ReadOnlySpan<byte> rest, long length)
    {
        if (length > rest.Length)
        {
            return false;
        }

        rest = rest[(int)length..];
        return true;
    }

    [GeneratedRegex("""\A(?>[A-Za-z][A-Za-z0-9-]*(?:="(?>\\"|[^"])*")?,?)+[ \t]""")]
    private static partial Regex Options();
}
