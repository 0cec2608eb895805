using System.Collections.Immutable;

namespace Coreutil.Core.Packing;

/// <summary>A format of archives or of compressed files. <c>Fetch=</c> unpacks them, and the readers of backups name them.</summary>
/// <param name="Ending">The usual ending of a file, which is also the name of the format in <c>Fetch=</c>.</param>
/// <param name="Program">The program that makes such files.</param>
/// <param name="Signatures">The bytes of which each such file has one at <paramref name="Offset"/>, as Latin-1.</param>
public sealed record PackedFormat(string Ending, string Program, ImmutableArray<string> Signatures, int Offset = 0)
{
    /// <summary>So many bytes of a file tell its format.</summary>
    public const int HeadLength = 512;

    public static PackedFormat Tar { get; } = new("tar", "tar", ["ustar\0", "ustar  \0"], Offset: 257);

    public static PackedFormat Zip { get; } = new("zip", "zip", ["PK\u0003\u0004"]);

    /// <summary>The formats that hold a single stream of bytes. The second signature of zstd is that of pzstd.</summary>
    public static ImmutableArray<PackedFormat> Compressions { get; } =
    [
        new("gz", "gzip", ["\u001f\u008b"]),
        new("xz", "xz", ["\u00fd7zXZ\0"]),
        new("zst", "zstd", ["(\u00b5/\u00fd", "P*M\u0018"]),
        new("bz2", "bzip2", ["BZh"]),
    ];

    /// <summary>Returns the format of a file that begins with these bytes, or null.</summary>
    public static PackedFormat? Of(ReadOnlySpan<byte> head)
    {
        string text = System.Text.Encoding.Latin1.GetString(head[..Math.Min(head.Length, HeadLength)]);
        return Compressions.Append(Zip).Append(Tar).FirstOrDefault(format => format.IsIn(text));
    }

    private bool IsIn(string head) =>
        head.Length > Offset && Signatures.Any(signature => head.AsSpan(Offset).StartsWith(signature, StringComparison.Ordinal));
}
