using Coreutil.Core.Files;

namespace Coreutil.Fleetctl.Setup;

/// <summary>The highest version in a directory that <c>./build.sh package</c> has written.</summary>
/// <param name="Installer">The text of install.sh.</param>
internal sealed record Release(string Location, Version Version, string Installer)
{
    private const int LargestText = 1 << 16;

    /// <exception cref="IOException">The directory is no release.</exception>
    public static Release Read(string directory)
    {
        string[] archives = Directory.Exists(directory) ? Directory.GetFiles(directory, "coreutil-*-linux-*.tar.gz") : [];
        var highest = archives.Max(path => Version.TryParse(Path.GetFileName(path).Split('-')[1], out var version) ? version : null)
            ?? throw new IOException($"{directory} has no coreutil-VERSION-linux-*.tar.gz: name the directory of './build.sh package'");
        return new(directory, highest, TextFile.Read(Path.Combine(directory, "install.sh"), LargestText).Text);
    }

    /// <summary>Returns null if the archive for the host's processor, or its checksum, is missing.</summary>
    public (string Path, string Sum)? FindArchive(HostSurvey host)
    {
        string runtime = host.Processor switch { "x86_64" => "x64", "aarch64" => "arm64", var other => other };
        string path = Path.Combine(Location, $"coreutil-{Version}-linux-{runtime}.tar.gz");
        string sumFile = $"{path}.sha256";
        return File.Exists(path) && File.Exists(sumFile) ? (path, TextFile.Read(sumFile, LargestText).Text.Split()[0]) : null;
    }
}
