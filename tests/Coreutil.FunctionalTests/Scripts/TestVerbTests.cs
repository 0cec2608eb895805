using static Coreutil.FunctionalTests.Scripts.FakeRepository;

namespace Coreutil.FunctionalTests.Scripts;

/// <summary><c>./build.sh test</c> and <c>test-system</c>, with and without a pattern (CONTRIBUTING.md).</summary>
public sealed class TestVerbTests : IDisposable
{
    private const string Publish = "dotnet publish";

    private readonly FakeRepository _repository = new();

    public TestVerbTests()
    {
        _repository.Plan(Unit, "Store.Keeps_keys Pass", "Store.Expires_keys Pass", "Raft.Elects Pass", "System.Boots Pass");
        _repository.Plan(Functional, "Cluster.Elects Pass Pass", "Cluster.Needs_root Skip", "Loopback.Answers Pass Pass");
    }

    public void Dispose() => _repository.Dispose();

    [Fact]
    public async Task The_quick_suite_needs_no_root_and_installs_and_publishes_nothing()
    {
        _repository.Write("bin/id", "#!/bin/sh\necho 1000\n");

        string output = (await _repository.BuildAsync("test")).Of("test");
        var system = await _repository.BuildAsync("test-system");

        Assert.EndsWith("4 passed, 0 failed, 0 skipped\n", output, StringComparison.Ordinal);
        Assert.DoesNotContain(_repository.Calls, call => call == Publish || call.StartsWith("install", StringComparison.Ordinal));
        Assert.Equal(1, system.ExitCode);
        Assert.Contains("test-system needs root", system.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_system_suite_installs_only_the_toolchain_and_names_its_skips()
    {
        string output = (await _repository.BuildAsync("test-system")).Of("test-system");

        Assert.EndsWith("Skipped:\n      1 Needs_root lacks a peer\n3 passed, 0 failed, 1 skipped\n", output, StringComparison.Ordinal);
        Assert.All(
            _repository.Calls.Where(call => call.StartsWith("install", StringComparison.Ordinal)),
            call => Assert.Matches(@"^install (clang|lld|cmake|make|pkgconf|curl|\w+-dev)$", call));
    }

    [Theory]
    [InlineData("# Needs_root\n\nanother reason\n", 1, "lacks them:\n      1 Needs_root lacks a peer\n3 passed, 1 failed, 0 skipped\n")]
    [InlineData("Needs_root lacks\n", 0, "3 passed, 0 failed, 1 skipped\n")]
    public async Task CI_runs_every_test_and_fails_for_a_skip_outside_the_list(string list, int exitCode, string end)
    {
        _repository.Write("tests/allowed-skips.txt", list);

        var outcome = await _repository.RunCiAsync();

        Assert.EndsWith(end, outcome.Output, StringComparison.Ordinal);
        Assert.Equal(exitCode, outcome.ExitCode);
        Assert.Equal(
            ["Keeps_keys", "Expires_keys", "Elects", "Answers", "Boots", "Elects", "Needs_root", "Answers"],
            _repository.Calls.Where(call => call.StartsWith("Coreutil.", StringComparison.Ordinal)).Select(call => call.Split('.')[^1]));
    }

    [Fact]
    public async Task The_upgrades_start_from_the_release_with_the_highest_number()
    {
        _repository.Write("tests/releases/1.9.0/commit", "older\n");
        _repository.Write("tests/releases/1.10.0/commit", "newer\n");
        _repository.Write("bin/git", "#!/bin/sh\nexit 1\n");

        Assert.Contains("lacks the commit 'newer'", (await _repository.BuildAsync("test-system")).Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("11.0.100", "tree/bin/dotnet")]
    [InlineData("10.0.401", "cache/dotnet-10.0.401/lib/dotnet/dotnet")]
    public async Task The_last_release_is_built_with_the_SDK_that_it_names(string version, string program)
    {
        _repository.Write("tests/releases/1.0.0/sdk", $"{version}\n");
        _repository.Write("bin/dotnet", "#!/bin/sh\n[ $1 != --version ] || echo 11.0.100\n");
        _repository.Write("cache/dotnet-10.0.401/lib/dotnet/dotnet", "#!/bin/sh\n");
        _repository.Write("fakes", "from_conda() { [ \"$2\" = dotnet-sdk=10.0.401 ]; }\n");
        _repository.Write("bin/git", "#!/bin/sh\n[ $1 != archive ] || tar -c -C release build.sh\n");
        _repository.Write("release/build.sh", "#!/bin/sh\nmkdir \"$2\"; command -v dotnet >\"$2/sdk\"\n");

        await _repository.BuildAsync("test-system");

        Assert.EndsWith($"{program}\n", _repository.ReadAll("cache/releases/missing-unoptimized/installed"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Each_simulation_takes_new_seeds_and_prints_how_to_repeat_it()
    {
        _repository.Plan(Unit, "Raft.Elects Pass Pass Pass");

        var first = await _repository.BuildAsync("simulate");
        var second = await _repository.BuildAsync("simulate");
        var repeated = await _repository.BuildAsync(first.Error.Split("./build.sh ")[1].Trim().Split(' '));

        Assert.NotEqual(first.Error, second.Error);
        Assert.Equal(first, repeated);
    }

    [Fact]
    public async Task A_pattern_of_quick_tests_runs_only_them_and_publishes_nothing()
    {
        string output = (await _repository.BuildAsync("test", "store.*keys|answers")).Of("test");

        Assert.EndsWith("3 passed, 0 failed, 0 skipped\n", output, StringComparison.Ordinal);
        Assert.DoesNotContain(Publish, _repository.Calls);
    }

    [Fact]
    public async Task A_pattern_runs_both_kinds_of_tests_and_publishes_only_a_stale_binary()
    {
        string both = (await _repository.BuildAsync("test", "Elects|Needs_root")).Of("test");
        string functional = (await _repository.BuildAsync("test", "Cluster.Elects")).Of("test");

        Assert.EndsWith("2 passed, 0 failed, 1 skipped\n", both, StringComparison.Ordinal);
        Assert.EndsWith("\n1 passed, 0 failed, 0 skipped\n", functional, StringComparison.Ordinal);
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
    public async Task The_quick_suite_prints_its_slowest_classes_and_its_phases()
    {
        string output = (await _repository.BuildAsync("test")).Of("test");

        Assert.Matches(@" 5 s  Coreutil\.Tests\.Store\n(.*\n)* +2 s  Coreutil\.Tests\.Raft\n", output);
        Assert.All(
            (string[])["format", "lint", "build", "unit tests", "end-to-end tests", "in all"],
            phase => Assert.Matches($@"\n +\d+ s  {phase}", output));
        Assert.Contains($"Pass 2.5 {Unit}.Raft Elects\n", _repository.ReadAll("out"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_quick_suite_asks_for_etcd_3_5_before_its_first_test_and_runs_without_it()
    {
        (await _repository.BuildAsync("test")).Of("test");

        var beforeTests = _repository.Calls.TakeWhile(call => !call.StartsWith(Unit, StringComparison.Ordinal));
        Assert.Contains("unpack etcd-3.5", beforeTests);
    }

    [Theory]
    [InlineData("Pass", 0, "today\ntoday\ntoday\ntoday\ntoday\n")]
    [InlineData("Fail", 1, "")]
    public async Task A_release_is_recorded_only_if_it_has_lost_nothing(string result, int exitCode, string recorded)
    {
        const string writeLists = "mkdir -p out/interface; echo today | tee out/interface/declarations.txt >out/interface/answers.txt";
        _repository.Write("bin/dotnet", $"#!/bin/sh\n{writeLists}\n[ $1 != --version ] || echo today\n");
        _repository.Write("scripts/record-data.sh", "#!/bin/sh\necho today >\"$2\"\n");
        _repository.Write("bin/git", "#!/bin/sh\necho today\n");
        _repository.Write("tests/releases/1.1.0/answers.txt", "earlier\n");
        _repository.Write("tests/releases/1.1.0/data.tar.gz", "data\n");
        _repository.Plan(Functional, $"Releases.AnswerTests.Nothing_is_lost {result}");

        var outcome = await _repository.BuildAsync("record");

        Assert.Equal((exitCode, recorded), (outcome.ExitCode, _repository.ReadAll("tests/releases/1.2.3")));
        string earlier = _repository.ReadAll("tests/releases/1.1.0");
        Assert.Contains("data", earlier, StringComparison.Ordinal);
        Assert.Equal(exitCode != 0, earlier.Contains("earlier", StringComparison.Ordinal));
    }

    [Fact]
    public async Task The_system_suite_fails_if_the_binary_cannot_be_published()
    {
        _repository.Write("bin/dotnet", "#!/bin/sh\n[ \"$1\" != publish ] || exit 7\n");

        Assert.Equal(7, (await _repository.BuildAsync("test-system")).ExitCode);
    }
}
