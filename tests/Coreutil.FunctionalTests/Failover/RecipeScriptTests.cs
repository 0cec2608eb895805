namespace Coreutil.FunctionalTests.Failover;

/// <summary>Runs the tests of examples/postgres that need the real PostgreSQL and pgBackRest, but no cluster.</summary>
[Lengthy]
public sealed class RecipeScriptTests
{
    private static readonly string _tests = Path.Combine(Published.Root, "tests", "postgres");

    public static TheoryData<string> Modules { get; } = [.. Directory.GetFiles(_tests, "real_*.py").Select(file => Path.GetFileName(file))];

    [Theory]
    [MemberData(nameof(Modules))]
    public async Task The_tests_of_a_module_pass(string module)
    {
        Assert.SkipUnless(Directory.Exists("/usr/lib/python3/dist-packages/patroni"), "Patroni is missing: install patroni");
        using var programs = new TemporaryDirectory();
        File.CreateSymbolicLink(programs["pgbackrest"], PeerFiles.Cached("bookworm-failover/usr/bin/pgbackrest"));
        File.CreateSymbolicLink(programs["rclone"], PeerFiles.Cached("rclone/bin/rclone"));

        // PostgreSQL refuses to run as root.
        string output = await Published.ShellAsync($"""
            export PATH={programs.Path}:$PATH PYTHONPATH={Published.Root}/examples/postgres/patroni/monitor
            cd {_tests}
            unshare --map-user=65534 --map-group=65534 /usr/bin/python3 -B -m unittest {module} 2>&1
            """, TimeSpan.FromMinutes(15));

        Assert.Matches(@"\nRan [1-9]\d* tests", output);
    }
}
