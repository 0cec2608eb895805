namespace Coreutil.FunctionalTests.Scripts;

/// <summary>What build.sh says on other systems than Debian (CONTRIBUTING.md).</summary>
public sealed class OtherSystemTests : IDisposable
{
    private const string Ubuntu = "distribution() { echo Ubuntu; }\n";

    private readonly FakeRepository _repository = new();

    public void Dispose() => _repository.Dispose();

    [Fact]
    public async Task A_Mac_is_refused_before_its_old_bash_reads_another_script()
    {
        _repository.Write("bin/uname", "#!/bin/sh\n[ $1 = -s ] && echo Darwin || echo arm64\n");
        _repository.Write("scripts/debian.sh", "exit 99\n");

        var outcome = await _repository.BuildAsync("run");

        Assert.Equal(1, outcome.ExitCode);
        Assert.Matches(@"\Abuild.sh: .*only on Linux, and this is Darwin.\n.*virtual machine.*\n.*package --client", outcome.Error);
    }

    [Fact]
    public async Task Ubuntu_learns_its_limits_first_and_is_not_told_to_wait_for_a_mirror()
    {
        _repository.Write("fakes", Ubuntu);

        var outcome = await _repository.BuildAsync("publish", "--arch", "arm64");

        Assert.Equal(1, outcome.ExitCode);
        Assert.StartsWith("build.sh: warning: this is Ubuntu", outcome.Error, StringComparison.Ordinal);
        Assert.EndsWith("this is Ubuntu, so use a virtual machine with Debian 12 or 13\n", outcome.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("try again", outcome.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("build", false)]
    [InlineData("test", true)]
    public async Task A_verb_goes_on_under_Ubuntu_and_warns_only_if_it_uses_packages_of_Debian(string verb, bool warns)
    {
        _repository.Write("fakes", Ubuntu);

        var outcome = await _repository.BuildAsync(verb);

        Assert.Equal((0, warns), (outcome.ExitCode, outcome.Error.Contains("this is Ubuntu", StringComparison.Ordinal)));
    }
}
