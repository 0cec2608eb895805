namespace Coreutil.FunctionalTests.Failover;

/// <summary>Runs the tests of the Python in examples/postgres, which are in tests/postgres.</summary>
public sealed class MonitorTests
{
    private static readonly string _tests = Path.Combine(Published.Root, "tests", "postgres");

    public static TheoryData<string> Modules { get; } = Find("test_*.py");

    public static TheoryData<string> LengthyModules { get; } = Find("lengthy_*.py");

    [Theory]
    [MemberData(nameof(Modules))]
    public Task The_tests_of_a_module_pass(string module) => RunAsync(module);

    [Theory]
    [Lengthy]
    [MemberData(nameof(LengthyModules))]
    public Task The_tests_with_a_real_database_pass(string module) => RunAsync(module);

    private static TheoryData<string> Find(string pattern) =>
        [.. Directory.GetFiles(_tests, pattern).Select(file => Path.GetFileName(file))];

    private static async Task RunAsync(string module)
    {
        Assert.SkipUnless(Directory.Exists("/usr/lib/python3/dist-packages/patroni"), "Patroni is missing: install patroni");
        string monitor = Path.Combine(Published.Root, "examples", "postgres", "patroni", "monitor");
        string variables = $"PYTHONPATH={monitor} COREUTIL={Published.Binary}";

        string output = await Published.ShellAsync(
            $"cd {_tests}; {variables} /usr/bin/python3 -B -m unittest {module} 2>&1", TimeSpan.FromMinutes(10));

        Assert.Matches(@"\nRan [1-9]\d* tests", output);
    }
}
