using System.Text.RegularExpressions;
using static Coreutil.FunctionalTests.Scripts.FakeRepository;

namespace Coreutil.FunctionalTests.Scripts;

/// <summary>The stages of <c>.ci/run</c> and of <c>./build.sh test-long</c> (docs/internals/testing.md).</summary>
public sealed class StageTests : IDisposable
{
    private readonly FakeRepository _repository = new();

    public void Dispose() => _repository.Dispose();

    [Fact]
    public async Task The_stages_of_CI_together_run_what_CI_runs()
    {
        string[] folders = ["Etcd", "Units", "Fleet", "Containers", "Routes", "Documents", "Releases", "FleetNews", "Loopback"];
        _repository.Plan(Unit, "Any.Works Pass Pass", "System.Works Pass Pass");
        _repository.Plan(Functional, [.. folders.Select(folder => $"{folder}.Any.Works Pass Pass Pass Pass")]);
        var refused = await _repository.RunCiAsync("unit", "nonesuch");
        Assert.Equal(1, refused.ExitCode);

        (await _repository.RunCiAsync(refused.Error.Split("stages: ")[1].Trim().Split(' '))).Of("all stages");
        string[] staged = ListTests();
        (await _repository.RunCiAsync()).Of("CI");

        Assert.Equal(ListTests()[staged.Length..], staged);
    }

    [Fact]
    public async Task A_stage_runs_only_its_tests_and_remembers_no_result()
    {
        _repository.Plan(Functional, "Etcd.Any.Works Pass Fail", "Fleet.Any.Works Fail");

        Assert.Equal(0, (await _repository.RunCiAsync("etcd")).ExitCode);
        Assert.Equal(1, (await _repository.RunCiAsync("etcd")).ExitCode);
    }

    [Theory]
    [InlineData("echo 1 passed, 2 failed, 0 skipped; exit 1", "1 +2 +0")]
    [InlineData("echo 0 passed, 0 failed, 3 skipped; exit 1", "0 +1 +3")]
    [InlineData("fail no emulator", "0 +1 +0")]
    [InlineData("true", "0 +1 +0")]
    [InlineData("passed=1; skip_check a peer is missing; summary", "1 +1 +0")]
    public async Task The_long_run_goes_on_after_a_failure_and_ends_with_one_table(string verb, string counts)
    {
        _repository.Write("fakes", $"vm() {{ {verb}; }}\narm64() {{ echo 5 passed, 0 failed, 0 skipped; }}\n");

        var both = await _repository.BuildAsync("test-long", "vm", "arm64");
        var alone = await _repository.BuildAsync("test-long", "arm64");

        Assert.Equal((1, 0), (both.ExitCode, alone.ExitCode));
        string table = $@"\nSTAGE .*\nvm +FAILED +\d+:\d\d +{counts} .*\narm64 +ok +\S+ +5 +0 +0 .*\n\d passed, [12] failed.*\n\z";
        Assert.Matches(table, both.Output);
    }

    [Fact]
    public async Task Ctrl_C_ends_the_long_run_with_its_table_and_a_second_attempt_keeps_the_log()
    {
        const string Passes = "{ echo 5 passed, 0 failed, 0 skipped; }\n";
        _repository.Write("fakes", $"vm() {Passes}arm64() {{ echo seed 17; kill -INT $PPID $$; }}\ndebian13() {Passes}");
        var interrupted = await _repository.BuildAsync("test-long", "vm", "arm64", "debian13");
        _repository.Write("fakes", $"arm64() {Passes}");
        (await _repository.BuildAsync("test-long", "arm64")).Of("the second attempt");

        Assert.Equal(1, interrupted.ExitCode);
        Assert.Matches(@"\nvm +ok .*\narm64 +FAILED .*\ndebian13 .*not run\n", interrupted.Output);
        Assert.Contains("seed 17", _repository.ReadAll("out/test-long"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("test")]
    [InlineData("stage")]
    [InlineData("test-long")]
    public async Task A_verb_with_a_help_flag_prints_the_usage(string verb) =>
        Assert.StartsWith("usage: ", (await _repository.BuildAsync(verb, "--help")).Of(verb), StringComparison.Ordinal);

    [Fact]
    public async Task Only_the_help_lists_the_rare_verbs()
    {
        string everyday = (await _repository.BuildAsync()).Of("build.sh");
        string all = (await _repository.BuildAsync("help")).Of("help");

        Assert.StartsWith(everyday, all, StringComparison.Ordinal);
        Assert.Matches(@"(?s)\n  test .*\n  help ", everyday);
        Assert.DoesNotContain("soak", everyday, StringComparison.Ordinal);
        Assert.Contains("\n  soak ", all, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_group_runs_each_of_its_stages_once_and_a_typo_runs_nothing()
    {
        _repository.Write("fakes", """
            list_long_stages() { printf '%s\n' 'boot-a vm a' 'boot-b vm b' 'other vm c'; }
            vm() { echo $1 >>calls; echo 1 passed, 0 failed, 0 skipped; }
            """);

        var refused = await _repository.BuildAsync("test-long", "boot", "boo");
        (await _repository.BuildAsync("test-long", "boot", "boot-a")).Of("test-long");

        Assert.Equal(1, refused.ExitCode);
        Assert.Contains("no stage 'boo'", refused.Error, StringComparison.Ordinal);
        Assert.Equal(["a", "b"], _repository.Calls);
    }

    [Fact]
    public async Task The_long_run_has_each_verb_for_which_CI_skips_a_test()
    {
        string stages = await Published.ShellAsync("./build.sh test-long --list");
        string named = await Published.ShellAsync("""
            sed -n 's|^./build.sh ||p' tests/allowed-skips.txt
            grep -rhoP --include '*.cs' '"\./build\.sh \K[-. a-z0-9]+(?= runs this test")' tests
            """);

        string[] verbs = named.TrimEnd().Split('\n');
        Assert.All(verbs, verb => Assert.Matches($@" {Regex.Escape(verb)}( --(limit|rounds|seed) [\w:]+)?[;\n]", stages));
    }

    private string[] ListTests() => Array.FindAll(_repository.Calls, call => call.StartsWith("Coreutil.", StringComparison.Ordinal));
}
