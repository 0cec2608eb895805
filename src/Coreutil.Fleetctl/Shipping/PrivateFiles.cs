using System.Text;
using System.Text.RegularExpressions;
using Coreutil.Core.Files;

namespace Coreutil.Fleetctl.Shipping;

/// <summary>Recognises the files that often hold secrets. Each user of the machines can read an upload or an image.</summary>
internal static partial class PrivateFiles
{
    /// <summary>A file for a server may have its chain of certificates before the key.</summary>
    private const int LargestKey = 16 << 10;

    /// <summary>True for <c>.git</c>, the files of variables, and editors' copies of those.</summary>
    public static bool HasPrivateName(string name) => PrivateName().IsMatch(name);

    /// <summary>Like <see cref="HasPrivateName"/>, except for a sample such as <c>.env.example</c>.</summary>
    public static bool HasSecretName(string name) => HasPrivateName(name) && !Sample().IsMatch(name);

    public static bool IsOwnerOnly(UnixFileMode mode) => (mode & (UnixFileMode.GroupRead | UnixFileMode.OtherRead)) == 0;

    /// <summary>True for a small file with a private key in PEM, under any name. The keys of a library's own tests are public.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static bool IsKey(FileSystemInfo entry) =>
        entry is FileInfo { Length: <= LargestKey } && !InLibrary().IsMatch(entry.FullName)
        && FileKinds.Of(entry.FullName) == FileKind.Regular && Key().IsMatch(File.ReadAllText(entry.FullName, Encoding.Latin1));

    // Editors keep their copies as #NAME#, .NAME.swp and NAME~.
    [GeneratedRegex(@"^\.git$|^[.#]*\.env|\.env([#~]|\.sw.)?$")]
    private static partial Regex PrivateName();

    [GeneratedRegex(@"\.(example|sample|template|dist)$")]
    private static partial Regex Sample();

    // A program that reads keys has the first line too, but not the second. JSON writes a line break as two characters.
    [GeneratedRegex(@"PRIVATE KEY-----(\s|\\r|\\n)+([A-Za-z0-9+/]{40}|Proc-Type:)")]
    private static partial Regex Key();

    [GeneratedRegex("/(node_modules|site-packages|vendor)/")]
    private static partial Regex InLibrary();
}
