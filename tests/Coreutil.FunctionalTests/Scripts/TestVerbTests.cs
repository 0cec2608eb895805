using static Coreutil.FunctionalTests.Scripts.FakeRepository;

namespace Coreutil.FunctionalTests.Scripts;

/// <summary><c>./build.sh test</c> with and without a pattern (CONTRIBUTING.md).</summary>
public sealed class TestVerbTests : IDisposable
{
    private const string Publish = "dotnet publish";

    private readonly FakeRepository _repository = new();

    public TestVerbTests()
    {
        _repository.Plan(Unit, "Store.Keeps_keys Pass", "Store.Expires_keys Pass", "Raft.Elects Pass");
        _repository.Plan(Functional, "Cluster.Elects Pass Pass", "Cluster.Needs_root Skip");
    }

    public void Dispose() => _repository.Dispose();

    [Fact]
    public async Task A_pattern_of_unit_tests_runs_only_them_and_publishes_nothing()
    {
        string output = (await _repository.BuildAsync("test", "store.*keys")).Of("test");

        Assert.EndsWith("2 passed, 0 failed, 0 skipped\n", output, StringComparison.Ordinal);
        Assert.DoesNotContain(Publish, _repository.Calls);
    }

    [Fact]
    public async Task A_pattern_runs_both_kinds_of_tests_and_publishes_only_a_stale_binary()
    {
        string both = (await _repository.BuildAsync("test", "Elects|Needs_root")).Of("test");
        string functional = (await _repository.BuildAsync("test", "Cluster.Elects")).Of("test");

        Assert.EndsWith("2 passed, 0 failed, 1 skipped\n", both, StringComparison.Ordinal);
        Assert.EndsWith("1 passed, 0 failed, 0 skipped\n", functional, StringComparison.Ordinal);
        Assert.Single(_repository.Calls, Publish);
    }

    [Fact]
    public async Task The_end_of_the_output_names_a_failed_unit_test_although_the_functional_tests_ran_later()
    {
        _repository.Plan(Unit, "Raft.Elects Fail");

        var outcome = await _repository.BuildAsync("test", "Elects");

        string end = outcome.Output[outcome.Output.LastIndexOf($"{Functional}  Total", StringComparison.Ordinal)..];
        Assert.Contains($"Failures:\n    {Unit}.Raft.Elects [FAIL]\n      its plan says so\n", end, StringComparison.Ordinal);
        Assert.EndsWith("1 passed, 1 failed, 0 skipped\n", end, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("Nonesuch")]
    [InlineData("Elects(")]
    public async Task A_pattern_that_matches_nothing_fails(string pattern)
    {
        var outcome = await _repository.BuildAsync("test", pattern);

        Assert.NotEqual(0, outcome.ExitCode);
        Assert.Contains($"'{pattern}'", outcome.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_whole_suite_prints_its_slowest_classes_and_its_phases()
    {
        string output = (await _repository.BuildAsync("test")).Of("test");

        Assert.Matches(@" 5 s  Coreutil\.Tests\.Store\n(.*\n)? +2 s  Coreutil\.Tests\.Raft\n", output);
        Assert.All(
            (string[])["format", "lint", "build", "unit tests", "publish", "functional tests", "in all"],
            phase => Assert.Matches($@"\n +\d+ s  {phase}", output));
        Assert.Contains($"Pass 2.5 {Unit}.Raft Elects\n", _repository.ReadAll("out"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_whole_suite_asks_for_etcd_3_5_before_its_first_test_and_runs_without_it()
    {
        (await _repository.BuildAsync("test")).Of("test");

        var beforeTests = _repository.Calls.TakeWhile(call => !call.StartsWith(Unit, StringComparison.Ordinal));
        Assert.Contains("unpack etcd-3.5", beforeTests);
    }

    [Theory]
    [InlineData("Pass", 0, "today\ntoday\ntoday\n")]
    [InlineData("Fail", 1, "")]
    public async Task A_release_is_recorded_only_if_it_has_lost_nothing(string result, int exitCode, string recorded)
    {
        const string writeLists = "mkdir -p out/interface; echo today | tee out/interface/declarations.txt >out/interface/answers.txt";
        _repository.Write("bin/dotnet", $"#!/bin/sh\n{writeLists}\n");
        _repository.Write("scripts/record-data.sh", "#!/bin/sh\necho today >\"$2\"\n");
        _repository.Write("bin/jq", "#!/bin/sh\n");
        _repository.Write("bin/git", "#!/bin/sh\necho 1234567\n");
        _repository.Plan(Functional, $"Releases.AnswerTests.Nothing_is_lost {result}");

        var outcome = await _repository.BuildAsync("record");

        Assert.Equal((exitCode, recorded), (outcome.ExitCode, _repository.ReadAll("tests/releases/1234567")));
    }

    [Fact]
    public async Task The_whole_suite_fails_if_the_binary_cannot_be_published()
    {
        _repository.Write("bin/dotnet", "#!/bin/sh\n[ \"$1\" != publish ] || exit 7\n");

        Assert.Equal(7, (await _repository.BuildAsync("test")).ExitCode);
    }
}
