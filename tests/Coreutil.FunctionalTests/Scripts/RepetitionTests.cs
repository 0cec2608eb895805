using System.Reflection;
using static Coreutil.FunctionalTests.Scripts.FakeRepository;

namespace Coreutil.FunctionalTests.Scripts;

/// <summary>A failed test fails build.sh, unless tests/repeatable-tests.txt allows a second run (CONTRIBUTING.md).</summary>
public sealed class RepetitionTests : IDisposable
{
    private const string ListFile = "tests/repeatable-tests.txt";
    private const int MaxRepeatableTests = 5;

    private readonly FakeRepository _repository = new();

    public RepetitionTests() => _repository.Write(ListFile, "# A comment\nRare.Listed The reason.\n");

    public void Dispose() => _repository.Dispose();

    [Fact]
    public void The_list_is_short_and_each_line_has_an_existing_test_and_a_reason()
    {
        string[] lines = [.. File.ReadLines(Path.Combine(Published.Root, ListFile)).Where(line => line.Length > 0 && line[0] != '#')];

        Assert.InRange(lines.Length, 1, MaxRepeatableTests);
        Assert.All(lines, line =>
        {
            Assert.Matches(@"^\S+( +\S+){5,}\.$", line);
            string name = line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[0];
            int lastDot = name.LastIndexOf('.');
            var method = Assembly.GetExecutingAssembly().GetType($"{Functional}.{name[..lastDot]}")?.GetMethod(name[(lastDot + 1)..]);
            Assert.True(method?.IsDefined(typeof(FactAttribute)), $"{name} is no functional test");
        });
    }

    [Theory]
    [InlineData(Functional, "faults")]
    [InlineData(Functional, "soak")]
    [InlineData(Functional, "fuzz")]
    [InlineData(Functional, "fuzz --target unitd")]
    [InlineData(Functional, "test Listed")]
    [InlineData(Unit, "fuzz --target unitd")]
    [InlineData(Unit, "fuzz --target template")]
    [InlineData(Unit, "simulate")]
    [InlineData(Unit, "simulate --target fleet")]
    [InlineData(Unit, "check")]
    [InlineData(Unit, "test")]
    public async Task A_unit_test_or_a_check_of_safety_runs_only_once_even_if_it_is_listed(string assembly, string command)
    {
        _repository.Plan(assembly, "Rare.Listed Fail Pass");

        var outcome = await _repository.BuildAsync(command.Split(' '));

        Assert.Equal(1, outcome.ExitCode);
        Assert.EndsWith(" passed, 1 failed, 0 skipped\n", outcome.Output, StringComparison.Ordinal);
        Assert.Single(_repository.Calls, $"{assembly}.Rare.Listed");
    }

    [Theory]
    [InlineData("Pass", 0, "2 passed, 0 failed, 0 skipped\n")]
    [InlineData("Fail", 1, "1 passed, 1 failed, 0 skipped\n")]
    [InlineData("Skip", 1, "1 passed, 1 failed, 0 skipped\n")]
    public async Task A_listed_functional_test_counts_as_passed_only_if_its_second_run_passes(string second, int exitCode, string summary)
    {
        _repository.Plan(Functional, $"Rare.Listed Fail {second} Pass");

        var outcome = await _repository.BuildAsync("test-system");

        Assert.Equal(exitCode, outcome.ExitCode);
        Assert.EndsWith(summary, outcome.Output, StringComparison.Ordinal);
        Assert.Equal(exitCode == 0, outcome.Error.Contains("Rare.Listed passed only in its second run", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Other_functional_tests_run_only_once()
    {
        _repository.Plan(Functional, "Rare.Listed Fail Pass", "Rare.Listed_too Fail Pass");

        var outcome = await _repository.BuildAsync("test-system");

        Assert.Equal(1, outcome.ExitCode);
        Assert.EndsWith("2 passed, 1 failed, 0 skipped\n", outcome.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("Any.Works Crash", "ended with the exit code 134")]
    [InlineData("Any.Works Skip", "nothing was checked")]
    [InlineData(null, "has no test for")]
    public async Task A_long_test_fails_if_it_did_not_run_to_its_end(string? test, string message)
    {
        _repository.Plan(Functional, test is null ? [] : [test]);

        var outcome = await _repository.BuildAsync("soak");

        Assert.Equal(1, outcome.ExitCode);
        Assert.Contains(message, outcome.Error, StringComparison.Ordinal);
    }
}
