using System.Security.Cryptography;
using System.Text.RegularExpressions;
using Coreutil.Core.Files;

namespace Coreutil.Fleetctl.Setup;

/// <summary>The .tar.gz for one processor, with the SHA-256 that it must have.</summary>
internal sealed record Archive(string Name, string Sum);

/// <summary>The highest version in a directory that <c>./build.sh package</c> or <c>./build.sh release</c> has written.</summary>
/// <param name="Installer">The text of install.sh.</param>
internal sealed partial record Release(ReleaseSource Source, Version Version, string Installer, Archive[] Archives)
{
    private const string ListName = "SHA256SUMS";
    private const string SignatureName = "SHA256SUMS.sig";
    private const string InstallerName = "install.sh";

    /// <summary>Some servers answer with a page of HTML for a missing file, or compress a file unasked.</summary>
    private const string NotTheFile = "check the URL, and that the server sends the files unchanged";

    /// <summary>Reads a local directory, in which each archive has its checksum in a file beside it.</summary>
    /// <exception cref="IOException">The directory is no release.</exception>
    public static Release ReadDirectory(ReleaseSource source)
    {
        string directory = source.Location;
        string[] paths = Directory.Exists(directory) ? Directory.GetFiles(directory, "coreutil-*-linux-*.tar.gz") : [];
        var highest = paths.Max(path => VersionOf(Path.GetFileName(path)))
            ?? throw new IOException($"{directory} has no coreutil-VERSION-linux-*.tar.gz: name the directory of './build.sh package'");
        var archives = paths.Where(path => VersionOf(Path.GetFileName(path)) == highest && File.Exists($"{path}.sha256"))
            .Select(path => new Archive(Path.GetFileName(path), Read($"{path}.sha256").Split()[0]));
        return new(source, highest, Read(Path.Combine(directory, InstallerName)), [.. archives]);

        static string Read(string path) => TextFile.Read(path, ReleaseSource.LargestText).Text;
    }

    /// <summary>
    /// Reads a release by its list of checksums. The signature proves the list, and the list proves install.sh and the archives, which
    /// root runs. Each file is checked after it was read, so a server cannot show one file and deliver another.
    /// </summary>
    /// <param name="signers">Null takes the list on trust.</param>
    /// <exception cref="ReleaseException">The release is incomplete, changed, or not signed by these keys.</exception>
    public static async Task<Release> ReadListedAsync(ReleaseSource source, ReleaseSigners? signers, CancellationToken cancel)
    {
        byte[] list = await source.ReadAsync(ListName, cancel);
        var lines = TextFile.Decode(list, ListName).Lines.Select(line => ListLine().Match(line)).Where(line => line.Success);
        Archive[] files = [.. lines.Select(line => new Archive(line.Groups["name"].Value, line.Groups["sum"].Value))];
        if (files.Length == 0)
        {
            throw new ReleaseException($"{source.Describe(ListName)} is no list of checksums: {NotTheFile}");
        }

        if (signers is not null)
        {
            await signers.VerifyAsync(list, await ReadSignatureAsync(source, cancel), source.Describe(ListName), cancel);
        }

        var highest = files.Max(file => VersionOf(file.Name));
        var listed = Array.Find(files, file => file.Name == InstallerName);
        if (highest is null || listed is null)
        {
            throw new ReleaseException($"{source.Describe(ListName)} lists no release of coreutil: check the value of --release");
        }

        byte[] installer = await source.ReadAsync(InstallerName, cancel);
        RequireSum(source, listed, SHA256.HashData(installer));
        return new(source, highest, TextFile.Decode(installer, InstallerName).Text, files);
    }

    /// <summary>Returns null if the archive for the host's processor, or its checksum, is missing.</summary>
    public Archive? FindArchive(HostSurvey host)
    {
        string runtime = host.Processor switch { "x86_64" => "x64", "aarch64" => "arm64", var other => other };
        return Array.Find(Archives, archive => archive.Name == $"coreutil-{Version}-linux-{runtime}.tar.gz");
    }

    /// <summary>Brings the archive to <see cref="ReleaseSource.PathOf"/>, and checks it, so that a bad one changes no host.</summary>
    /// <exception cref="ReleaseException">It is missing or changed.</exception>
    public async Task FetchAsync(Archive archive, CancellationToken cancel)
    {
        await using var file = await Source.OpenAsync(archive.Name, cancel);
        RequireSum(Source, archive, await SHA256.HashDataAsync(file, cancel));
    }

    private static async Task<byte[]> ReadSignatureAsync(ReleaseSource source, CancellationToken cancel)
    {
        byte[] signature = await source.ReadAsync(SignatureName, cancel);
        if (!signature.AsSpan().StartsWith("-----BEGIN SSH SIGNATURE-----"u8))
        {
            throw new ReleaseException($"{source.Describe(SignatureName)} is no signature: {NotTheFile}");
        }

        return signature;
    }

    private static Version? VersionOf(string name) =>
        Version.TryParse(ArchiveName().Match(name).Groups["version"].Value, out var version) ? version : null;

    private static void RequireSum(ReleaseSource source, Archive file, byte[] hash)
    {
        string found = Convert.ToHexStringLower(hash);
        if (found != file.Sum)
        {
            string advice = "get the release again, and install nothing if this repeats";
            throw new ReleaseException($"the checksum of {source.Describe(file.Name)} is {found} and not {file.Sum}: {advice}");
        }
    }

    [GeneratedRegex(@"^coreutil-(?<version>[^-]+)-linux-.*\.tar\.gz$")]
    private static partial Regex ArchiveName();

    /// <summary>A line of <c>sha256sum</c>. A name has no slash, so a list cannot lead out of its directory.</summary>
    [GeneratedRegex(@"^(?<sum>[0-9a-f]{64}) [ *](?<name>[\w.-]+)$")]
    private static partial Regex ListLine();
}
