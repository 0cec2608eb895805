using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Upgrades;

/// <summary>The release from which the upgrades start, and hosts with systemd on which it is installed.</summary>
internal static class EarlierRelease
{
    /// <summary>Installs today's files over those of the release. Running programs keep their old file, as with the package.</summary>
    public const string Upgrade = "tar -C /usr --strip-components=1 -xzf /root/release/*.tar.gz && systemctl daemon-reload";

    private static readonly string? _files = Environment.GetEnvironmentVariable("COREUTIL_UPGRADE_FROM");

    public static string Program => $"{_files}/usr/bin/coreutil";

    public static Task<HostNetwork> StartNetworkAsync(string? root = null)
    {
        SkipUnlessBuilt();
        return HostNetwork.StartAsync(root: root);
    }

    public static async Task<NspawnHost> BootAsync(HostNetwork network, int number, params string[] binds)
    {
        string[] releases = [$"{_files}:/root/earlier", $"{await Published.Release}:/root/release"];
        var host = await network.BootAsync(number, binds: [.. releases, .. binds]);
        await host.ShellAsync("tar -C /root/earlier -c . | tar -C / --keep-directory-symlink --no-overwrite-dir -x");
        await host.ShellAsync("systemctl daemon-reload");
        return host;
    }

    /// <summary>Puts the files of the release over those that a running host has.</summary>
    public static async Task InstallOverAsync(NspawnHost host)
    {
        await Published.ShellAsync($"tar -C {_files} -c usr >{host.Inside("/root/earlier.tar")}");
        await host.ShellAsync("tar -C / --keep-directory-symlink --no-overwrite-dir -xf /root/earlier.tar && systemctl daemon-reload");
    }

    /// <summary>Installs the release with its own install.sh, whose list of files the next one needs.</summary>
    public static async Task InstallByScriptAsync(NspawnHost host)
    {
        await Published.ShellAsync($"tar -C {_files} -c usr | gzip -1 >{host.Inside("/root/earlier.tar.gz")}");
        await host.ShellAsync("""
            cd /root && sha256sum earlier.tar.gz >earlier.tar.gz.sha256 &&
            sh <(tar -xzOf earlier.tar.gz usr/lib/coreutil/install.sh) earlier.tar.gz
            """);
    }

    /// <summary>Writes a directory for <c>fleetctl setup --release</c>, and puts the program there too.</summary>
    public static Task PackAsync(string directory) => Published.ShellAsync($"""
        mkdir -p {directory}; cd {directory}; cp {_files}/usr/lib/coreutil/install.sh {_files}/usr/bin/coreutil .
        archive=coreutil-$(./coreutil --version | head -n 1 | cut -d' ' -f2)-linux-x64.tar.gz
        (cd {_files}; find usr ! -type d | tar -c -T -) | gzip -1 >$archive; sha256sum $archive >$archive.sha256
        """);

    /// <summary>Prints nothing and succeeds if a process runs the installed program.</summary>
    public static string RunsInstalled(string processId) => $"cmp /usr/bin/coreutil /proc/{processId}/exe";

    public static void SkipUnlessBuilt()
    {
        Assert.True(NeedsEarlierReleaseAttribute.IsOnCurrentTest, "mark this test with [NeedsEarlierRelease], or a pattern would skip it");
        Assert.SkipWhen(_files is null, "the earlier release is not built: test-system needs a clone that has its commit");
    }
}
