using System.Text;
using System.Text.RegularExpressions;
using Coreutil.Core.Files;

namespace Coreutil.Fleetctl.Shipping;

/// <summary>Recognises the files that often hold secrets. Each user of the machines can read an upload or an image.</summary>
internal static partial class PrivateFiles
{
    /// <summary>A file for a server may have its chain of certificates before the key.</summary>
    private const int SearchedBytes = 16 << 10;

    /// <summary>True for <c>.git</c>, the files of variables, and editors' copies of those.</summary>
    public static bool HasPrivateName(string name) => PrivateName().IsMatch(name);

    /// <summary>Like <see cref="HasPrivateName"/>, except for a sample such as <c>.env.example</c>.</summary>
    public static bool HasSecretName(string name) => HasPrivateName(name) && !Sample().IsMatch(name);

    public static bool IsOwnerOnly(UnixFileMode mode) => (mode & (UnixFileMode.GroupRead | UnixFileMode.OtherRead)) == 0;

    /// <summary>True for a private key in PEM under one of the usual names. The keys of a library's own tests are public.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static bool IsKey(FileSystemInfo entry)
    {
        if (!KeyName().IsMatch(entry.Name) || InLibrary().IsMatch(entry.FullName) || FileKinds.Of(entry.FullName) != FileKind.Regular)
        {
            return false;
        }

        using var file = File.OpenRead(entry.FullName);
        byte[] start = new byte[SearchedBytes];
        int count = file.ReadAtLeast(start, start.Length, throwOnEndOfStream: false);
        return Encoding.Latin1.GetString(start, 0, count).Contains("PRIVATE KEY-----", StringComparison.Ordinal);
    }

    // Editors keep their copies as #NAME#, .NAME.swp and NAME~.
    [GeneratedRegex(@"^\.git$|^[.#]*\.env|\.env([#~]|\.sw.)?$")]
    private static partial Regex PrivateName();

    [GeneratedRegex(@"\.(example|sample|template|dist)$")]
    private static partial Regex Sample();

    [GeneratedRegex(@"^id_|[._-]key$|\.pem$")]
    private static partial Regex KeyName();

    [GeneratedRegex("/(node_modules|site-packages|vendor)/")]
    private static partial Regex InLibrary();
}
