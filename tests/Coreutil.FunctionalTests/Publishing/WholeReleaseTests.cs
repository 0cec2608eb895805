namespace Coreutil.FunctionalTests.Publishing;

/// <summary>The real <c>./build.sh release</c>, in a clone of the last commit.</summary>
public sealed class WholeReleaseTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new("/var/tmp");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_release_has_all_packages_and_installs_from_a_web_server_on_both_architectures()
    {
        Assert.SkipUnless(TestSetting.Of("COREUTIL_WHOLE_RELEASE", 0) == 1, "./build.sh signed-release runs this test");
        string release = _directory["clone/out/release"];
        string made = await Published.ShellAsync($"""
            git clone -q . {_directory["clone"]}; cd {_directory.Path}
            ssh-keygen -q -t ed25519 -N '' -f key
            env -u COREUTIL_KEEP_BINARY OSV_URL=http://127.0.0.1:{FreePorts.Next()} clone/build.sh release --key key >&2
            cd {release}; sha256sum -c SHA256SUMS | cut -d: -f1 | sed "s/$(cat ../../VERSION)/V/" | xargs
            """, TimeSpan.FromMinutes(40));
        await using var server = await FileServer.StartAsync(release);

        string version = await Published.ShellAsync($"""
            cd {_directory.Path}
            for arch in x86-64 arm64; do sh {release}/install.sh {server.Url} --public-key key.pub --root $arch --arch $arch >&2; done
            x86-64/usr/bin/coreutil --version
            """);

        string[] packages =
        [
            "install.sh", "coreutil-V-arm64.cdx.json", "coreutil-V-image-arm64.tar", "coreutil-V-image.tar",
            "coreutil-V-linux-arm64", "coreutil-V-linux-arm64.tar.gz", "coreutil-V-linux-x64", "coreutil-V-linux-x64.tar.gz",
            "coreutil-V.cdx.json", "coreutil_V_amd64.deb", "coreutil_V_arm64.deb", "fleetctl-V-macos-arm64.tar.gz",
            "fleetctl-V-macos-x64.tar.gz",
        ];
        Assert.Equal(packages, made.TrimEnd().Split(' '));
        Assert.Contains((await Published.ShellAsync("git rev-parse HEAD"))[..7], version, StringComparison.Ordinal);
    }
}
