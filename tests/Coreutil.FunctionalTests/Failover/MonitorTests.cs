namespace Coreutil.FunctionalTests.Failover;

/// <summary>Runs the unit tests of the Python in examples/postgres, which are in tests/postgres.</summary>
public sealed class MonitorTests
{
    private static readonly string _tests = Path.Combine(Published.Root, "tests", "postgres");

    public static TheoryData<string> Modules { get; } = [.. Directory.GetFiles(_tests, "test_*.py").Select(file => Path.GetFileName(file))];

    [Theory]
    [MemberData(nameof(Modules))]
    public async Task The_tests_of_a_module_pass(string module)
    {
        Assert.SkipUnless(Directory.Exists("/usr/lib/python3/dist-packages/patroni"), "Patroni is missing: install patroni");
        string monitor = Path.Combine(Published.Root, "examples", "postgres", "patroni", "monitor");

        string output = await Published.ShellAsync($"cd {_tests}; PYTHONPATH={monitor} /usr/bin/python3 -B -m unittest {module} 2>&1");

        Assert.Matches(@"\nRan [1-9]\d* tests", output);
    }
}
