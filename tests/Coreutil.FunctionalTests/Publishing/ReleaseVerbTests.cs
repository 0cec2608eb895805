namespace Coreutil.FunctionalTests.Publishing;

/// <summary><c>./build.sh release</c> in a small repository, whose verbs package and audit only leave traces.</summary>
public sealed class ReleaseVerbTests : IDisposable
{
    private const string Repository = """
        mkdir -p tree/packaging; cd tree
        cp -r $root/{build.sh,scripts,VERSION} .; cp $root/packaging/sign.sh packaging
        sed -i '/^verb=/i . ./fakes' build.sh
        cat >fakes <<'END'
        package() { mkdir -p out/release; ls >"out/release/coreutil-$2.tar.gz"; touch out/release/install.sh; }
        package_client() { cd out/release; touch fleetctl-macos.tar.gz; sha256sum fleetctl-* >fleetctl-macos.tar.gz.sha256; }
        audit() { return "${AUDIT:-0}"; }
        END
        printf '%s\n' out ignored >.gitignore
        git init -q; git add .; git -c user.name=test -c user.email=test@localhost commit -qm first
        mkdir -p out/release; touch ignored out/release/coreutil-earlier.tar.gz
        cd ..; ssh-keygen -q -t ed25519 -N '' -f key
        """;

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("", "signed by SHA256:")]
    [InlineData("export AUDIT=2", "not checked against advisories")]
    public async Task A_release_has_only_the_packages_of_its_commit_in_one_signed_list(string change, string said)
    {
        var outcome = await ReleaseAsync(change);

        outcome.Of("release");
        Assert.Contains(said, outcome.Error, StringComparison.Ordinal);
        string listed = await Published.ShellAsync($"""
            cd {_directory["tree/out/release"]}
            echo "coreutil $(cat {_directory["key.pub"]})" |
              ssh-keygen -q -Y verify -f /dev/fd/3 -I coreutil -n coreutil-release -s SHA256SUMS.sig 3<&0 <SHA256SUMS
            sha256sum -c SHA256SUMS | cut -d: -f1 | xargs
            """);
        Assert.Equal("install.sh coreutil-arm64.tar.gz coreutil-x86-64.tar.gz fleetctl-macos.tar.gz\n", listed);
        Assert.DoesNotContain("ignored", await File.ReadAllLinesAsync(_directory["tree/out/release/coreutil-arm64.tar.gz"]));
    }

    [Theory]
    [InlineData("echo >>tree/VERSION", "VERSION")]
    [InlineData("touch tree/forgotten.cs; git -C tree config status.showUntrackedFiles no", "forgotten.cs")]
    [InlineData("rm -rf tree/.git", "needs a clone")]
    [InlineData("echo text >key; rm key.pub", "no key of ssh")]
    [InlineData("export AUDIT=1", "nothing was built")]
    public async Task A_refused_release_leaves_the_earlier_one(string change, string reason)
    {
        var outcome = await ReleaseAsync(change);

        Assert.Equal(1, outcome.ExitCode);
        Assert.Contains(reason, outcome.Error, StringComparison.Ordinal);
        Assert.Equal([_directory["tree/out/release/coreutil-earlier.tar.gz"]], Directory.GetFiles(_directory["tree/out/release"]));
    }

    private Task<Outcome> ReleaseAsync(string change)
    {
        PeerFiles.Command("ssh-keygen");
        string script = $"root='{Published.Root}'\n{Repository}\n{change}\ntree/build.sh release --key key";
        return Published.RunAsync("/bin/bash", ["-ec", script], directory: _directory.Path);
    }
}
