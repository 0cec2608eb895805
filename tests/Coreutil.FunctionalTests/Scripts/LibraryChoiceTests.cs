namespace Coreutil.FunctionalTests.Scripts;

/// <summary>Which OpenSSL a build links (docs/reference/packages.md).</summary>
public sealed class LibraryChoiceTests : IDisposable
{
    // Debian offers the version in the file "offered", and does not answer while that is empty.
    private const string Mirror = """
        unset COREUTIL_KEEP_BINARY
        source <(sed -n '/^unpack()/,/^}/p' scripts/debian.sh)
        other_apt() {
          case $4 in
            update) [ -s offered ] || [ "${5:-}" != --error-on=any ] ;;
            show) printf 'Package: libssl-dev\nVersion: %s\n' "$(<offered)" ;;
          esac
        }
        extract_packages() { mkdir -p "$2"; echo "libssl-dev openssl $(<offered)" >"$2/versions"; }
        """;

    private readonly FakeRepository _repository = new();

    public LibraryChoiceTests()
    {
        _repository.Write("fakes", Mirror);
        _repository.Write("packaging/commit.sh", "#!/bin/sh\necho /bin/sh\n");
        _repository.Write("packaging/package.sh", "#!/bin/sh\ngrep openssl \"$1.libraries\"\n");
    }

    public void Dispose() => _repository.Dispose();

    [Fact]
    public async Task A_package_is_linked_again_only_when_Debian_has_a_newer_OpenSSL()
    {
        foreach (string version in (string[])["3.5.1", "3.5.1", "3.5.2"])
        {
            var outcome = await PackageAsync(version);
            Assert.Equal($"openssl {version} debian\n", outcome.Of("package"));
            Assert.DoesNotContain("warning", outcome.Error, StringComparison.Ordinal);
        }

        Assert.Equal(2, _repository.Calls.Count(call => call == "dotnet publish"));
    }

    [Fact]
    public async Task Without_a_mirror_the_build_warns_and_takes_the_last_download_or_else_the_library_of_the_host()
    {
        var first = await PackageAsync(offered: "");
        var online = await PackageAsync("3.5.1");
        var cached = await PackageAsync(offered: "");

        Assert.Contains("warning: using this machine's OpenSSL", first.Error, StringComparison.Ordinal);
        Assert.NotEqual(first.Of("package"), online.Of("package"));
        Assert.Equal(online.Output, cached.Of("package"));
        Assert.Matches("warning: using OpenSSL .* may be outdated", cached.Error);
    }

    [Fact]
    public async Task A_build_for_the_other_architecture_never_takes_the_library_of_the_host()
    {
        var outcome = await PackageAsync(offered: "", "--arch", "arm64");

        Assert.Equal(1, outcome.ExitCode);
        Assert.Contains("needs the libraries of Debian 13", outcome.Error, StringComparison.Ordinal);
    }

    private Task<Outcome> PackageAsync(string offered, params string[] options)
    {
        _repository.Write("offered", offered);
        return _repository.BuildAsync(["package", .. options]);
    }
}
