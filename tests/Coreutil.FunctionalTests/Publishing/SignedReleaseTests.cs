namespace Coreutil.FunctionalTests.Publishing;

/// <summary>
/// install.sh and <c>fleetctl setup</c> judge the same small release (docs/reference/packages.md, "Signed releases"). fleetctl has
/// accepted it when it begins its survey, whose ssh is a script that fails.
/// </summary>
public sealed class SignedReleaseTests : IAsyncLifetime
{
    private const string Archive = "coreutil-1.10.0-linux-x64.tar.gz";
    private const string Sign = "$root/packaging/sign.sh release key";

    private readonly TemporaryDirectory _directory = new();
    private FileServer? _server;

    private FileServer Server => _server!;

    public async ValueTask InitializeAsync()
    {
        PeerFiles.Command("ssh-keygen");
        (await RunAsync($$"""
            mkdir -p release usr/bin usr/lib/coreutil tools tmp
            touch usr/lib/coreutil/stop-services
            for version in 1.9.0 1.10.0; do
              printf '%18s\x3e%s\n' '' $version >usr/bin/coreutil
              tar -czf release/coreutil-$version-linux-x64.tar.gz usr/bin/coreutil usr/lib/coreutil/stop-services
            done
            cp $root/packaging/install.sh release
            printf '#!/bin/sh\nexit 255\n' >tools/ssh; chmod +x tools/ssh
            for name in key other; do ssh-keygen -q -t ed25519 -N '' -f $name; done
            {{Sign}}
            """)).Of("the release");
        _server = await FileServer.StartAsync(_directory["release"]);
    }

    public async ValueTask DisposeAsync()
    {
        if (_server is not null)
        {
            await _server.DisposeAsync();
        }

        _directory.Dispose();
    }

    [Theory]
    [InlineData("release --public-key key.pub")]
    [InlineData("$http --public-key key.pub")]
    [InlineData("$http/moved/ --public-key key.pub")]
    [InlineData("$private/ --public-key key.pub")]
    [InlineData("$https/ --public-key key.pub")]
    [InlineData("$https/")]
    [InlineData("$http/ --public-key <(cat other.pub key.pub)")]
    [InlineData("\"$http/ \" --public-key <(tr -d '\\n' <other.pub; cat key.pub)")]
    public async Task Both_take_the_highest_version_of_a_good_release(string source)
    {
        var (script, setup) = await InstallAsync(source);

        Assert.EndsWith("1.10.0\n", ReadInstalled(script), StringComparison.Ordinal);
        Assert.Contains("Surveying", setup.Output, StringComparison.Ordinal);
        bool hasKey = source.Contains("--public-key", StringComparison.Ordinal);
        string said = hasKey ? "1.10.0 is signed by" : "Note: without --public-key";
        Assert.Contains(said, setup.Output + setup.Error, StringComparison.Ordinal);
        Assert.Empty(Directory.GetFileSystemEntries(_directory["tmp"]));
    }

    [Theory]
    [InlineData("cp other.pub key.pub", "key.pub has not signed")]
    [InlineData("echo >>release/SHA256SUMS", "key.pub has not signed")]
    [InlineData("$root/packaging/sign.sh release other", "key.pub has not signed")]
    [InlineData("rm release/*.sig; ssh-keygen -Y sign -n git -f key release/SHA256SUMS", "key.pub has not signed")]
    [InlineData("echo '<html>' >release/SHA256SUMS.sig", "SHA256SUMS.sig is no signature")]
    [InlineData("gzip release/SHA256SUMS; mv release/SHA256SUMS{.gz,}", "SHA256SUMS is no list of checksums")]
    [InlineData("sed -i 's/^/# /' key.pub; cat other.pub >>key.pub", "key.pub has not signed")]
    [InlineData("rm release/SHA256SUMS.sig", "SHA256SUMS.sig")]
    [InlineData("rm release/SHA256SUMS", "the place of a signed release")]
    [InlineData("cp key key.pub", "key.pub has no public key")]
    [InlineData(": >key.pub", "key.pub has no public key")]
    [InlineData("rm key.pub", "cannot read the public key")]
    public async Task Both_refuse_what_the_key_has_not_signed(string change, string reason)
    {
        (await RunAsync($"cd release; for file in *.gz; do sha256sum $file >$file.sha256; done; cd ..; {change}")).Of(change);

        foreach (string source in (string[])["release", "$http/"])
        {
            var (script, setup) = await InstallAsync($"{source} --public-key key.pub");
            AssertRefused(script, reason);
            AssertRefused(setup, reason);
        }
    }

    [Theory]
    [InlineData("$http/", "the network can change")]
    [InlineData("$http/ --public-key ''", "--public-key needs")]
    [InlineData("$https/plain/", "SHA256SUMS")]
    [InlineData("$http/private/ --public-key key.pub", "401")]
    public async Task Both_refuse_a_source_that_they_cannot_trust(string source, string reason)
    {
        var (script, setup) = await InstallAsync(source);

        AssertRefused(script, reason);
        AssertRefused(setup, reason);
    }

    [Fact]
    public async Task A_changed_file_is_refused_although_its_own_checksum_fits()
    {
        (await RunAsync($"cd release; echo >>install.sh; cp *1.9.0*.gz {Archive}; sha256sum {Archive} >{Archive}.sha256")).Of("change");

        var (script, setup) = await InstallAsync("$http/ --public-key key.pub");
        var (single, _) = await InstallAsync($"release/{Archive} --public-key key.pub");

        AssertRefused(script, $"{Archive} is ");
        AssertRefused(single, $"{Archive} is ");
        AssertRefused(setup, "install.sh is ");
    }

    [Fact]
    public async Task An_archive_that_the_list_lacks_is_neither_chosen_nor_accepted()
    {
        const string Added = "coreutil-2.0.0-linux-x64.tar.gz";
        (await RunAsync($"cd release; cp *1.9.0*.gz {Added}; sha256sum {Added} >{Added}.sha256")).Of("change");

        AssertRefused((await InstallAsync($"release/{Added} --public-key key.pub")).Script, $"does not list {Added}");
        var (script, setup) = await InstallAsync("release --public-key key.pub");

        Assert.EndsWith("1.10.0\n", ReadInstalled(script), StringComparison.Ordinal);
        Assert.Contains("coreutil 1.10.0 is signed", setup.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("$http/pinned/ --sha256 $(cut -c-64 release/pinned/.sha256)")]
    [InlineData("$https/pinned/")]
    public async Task The_URL_of_an_archive_may_end_with_a_slash(string source)
    {
        (await RunAsync("cd release; mkdir pinned; cp *1.9.0*.gz pinned/index.html; sha256sum *1.9.0*.gz >pinned/.sha256")).Of("change");

        Assert.EndsWith("1.9.0\n", ReadInstalled((await InstallAsync(source)).Script), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_directory_with_a_checksum_says_to_leave_that_out()
    {
        var (script, _) = await InstallAsync($"$https/ --sha256 $(sha256sum release/{Archive} | cut -c-64)");

        AssertRefused(script, "and no --sha256");
    }

    [Fact]
    public async Task A_missing_file_gets_no_advice_about_URLs()
    {
        var (script, _) = await InstallAsync("httpd-download");

        AssertRefused(script, "cannot read httpd-download");
        Assert.DoesNotContain("URL", script.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Both_ignore_the_checksum_of_an_older_version()
    {
        string damage = "head -c 1M /dev/urandom >coreutil-1.9.0-linux-x64.tar.gz.sha256";
        (await RunAsync($"cd release; sha256sum {Archive} >{Archive}.sha256; {damage}")).Of("change");

        var (script, setup) = await InstallAsync("release");

        Assert.EndsWith("1.10.0\n", ReadInstalled(script), StringComparison.Ordinal);
        Assert.Contains("Surveying", setup.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_key_works_as_any_editor_saves_it()
    {
        foreach (var (name, bytes) in SavedText.VariantsOf(await File.ReadAllTextAsync(_directory["key.pub"])))
        {
            await File.WriteAllBytesAsync(_directory["saved.pub"], bytes);

            var (script, setup) = await InstallAsync("release --public-key saved.pub");

            script.Of(name);
            Assert.True(setup.Output.Contains("is signed by", StringComparison.Ordinal), $"{name}: {setup.Error}");
        }
    }

    [Fact]
    public async Task No_message_shows_the_password_of_a_URL()
    {
        var (script, setup) = await InstallAsync("$private/ --public-key other.pub");

        AssertRefused(script, "has not signed");
        Assert.DoesNotContain("sesame", script.Error + setup.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("mv key key.away", "cannot sign with key")]
    [InlineData("cd release; sha256sum *1.9.0*.gz >coreutil-1.9.0-linux-x64.tar.gz.sha256; echo >>*1.9.0*.gz; cd ..", "has changed")]
    public async Task A_failed_signing_leaves_the_earlier_signature(string change, string reason)
    {
        var failed = await RunAsync($"{change}; SSH_AUTH_SOCK= {Sign}");

        AssertRefused(failed, reason);
        Assert.Equal(2, Directory.GetFiles(_directory["release"], "SHA256SUMS*").Length);
        (await InstallAsync("release --public-key key.pub")).Script.Of("install.sh");
    }

    private void AssertRefused(Outcome outcome, string reason)
    {
        Assert.NotEqual(0, outcome.ExitCode);
        Assert.Contains(reason, outcome.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("Surveying", outcome.Output, StringComparison.Ordinal);
        Assert.False(Directory.Exists(_directory["host"]));
    }

    private string ReadInstalled(Outcome script)
    {
        script.Of("install.sh");
        return File.ReadAllText(_directory["host/usr/bin/coreutil"]);
    }

    private async Task<(Outcome Script, Outcome Setup)> InstallAsync(string source)
    {
        string login = Server.Url.Replace("//", $"//{FileServer.Login}@", StringComparison.Ordinal);
        string names = $"http={Server.Url} https={Server.SecureUrl} private={login}/private; export {Server.Trust} TMPDIR=$PWD/tmp";
        var script = await RunAsync($"{names}; $root/packaging/install.sh {source} --root host --arch x86-64");
        var setup = await RunAsync($"{names}; HOME=$PWD PATH=$PWD/tools:$PATH {Published.Link("fleetctl")} setup --release {source} n1");
        return (script, setup);
    }

    private Task<Outcome> RunAsync(string script) =>
        Published.RunAsync("/bin/bash", ["-ec", $"root='{Published.Root}'\n{script}"], directory: _directory.Path);
}
