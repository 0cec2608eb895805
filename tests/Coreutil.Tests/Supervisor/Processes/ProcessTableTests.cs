using System.Collections.Frozen;
using System.Diagnostics;
using Coreutil.Supervisor.Processes;

namespace Coreutil.Tests.Supervisor.Processes;

/// <summary>Without a cgroup, a daemon that one reading of the table misses counts as ended, and then runs on without a unit.</summary>
public sealed class ProcessTableTests
{
    private const int Readings = 100;

    private readonly ProcessTable _table = new();

    // During an exec, /proc/PID/environ is empty, or ends after the part that was read before.
    [Theory]
    [InlineData(0)]
    [InlineData(100_000)]
    public void The_invocation_of_an_orphan_is_known_while_it_executes_another_program(int bytesBefore)
    {
        const string execForever = "exec @ARGV[0 .. 2], @ARGV";
        string[] perl = ["/usr/bin/perl", "-e", execForever];
        using var daemon = Start(["env", "-i", $"PADDING={new string('x', bytesBefore)}", "INVOCATION_ID=run", .. perl, .. perl]);
        try
        {
            Assert.True(SpinWait.SpinUntil(() => Read()[daemon.Id].Invocation == "run", TimeSpan.FromSeconds(30)));

            Assert.All(Enumerable.Range(0, Readings), _ => Assert.Equal("run", Read()[daemon.Id].Invocation));
        }
        finally
        {
            daemon.Kill();
        }
    }

    [Theory]
    [InlineData("env -i sleep 1000")]
    [InlineData("env -i OTHER=1 sleep 1000")]
    public async Task An_orphan_without_an_invocation_does_not_delay_the_reading(string command)
    {
        using var daemon = Start(command.Split(' '));
        try
        {
            await Eventually.IsTrueAsync(() => ProcessIdentity.NameOf(daemon.Id) == "sleep", "sleep is not started");
            var watch = Stopwatch.StartNew();

            // Each new reader would wait for a second.
            Assert.All(Enumerable.Range(0, 10), _ => Assert.Null(new InvocationReader().Read(daemon.Id)));
            Assert.InRange(watch.Elapsed.TotalSeconds, 0, 9);
        }
        finally
        {
            daemon.Kill();
        }
    }

    // A daemon forks twice, and the process in the middle ends at once.
    [Fact]
    public void A_process_is_found_if_its_parent_forks_it_and_ends_during_the_reading()
    {
        // The relay ends when its standard input is closed.
        const string relay = """
            $| = 1;
            print "ready\n";
            vec($input, 0, 1) = 1;
            fork && exit until select($ready = $input, undef, undef, 0.01);
            """;
        using var first = Start(["setsid", "perl", "-e", relay]);
        try
        {
            Assert.Equal("ready", first.StandardOutput.ReadLine());

            Assert.All(Enumerable.Range(0, Readings), _ => Assert.Contains(Read().Values, process => process.Session == first.Id));
        }
        finally
        {
            first.StandardInput.Close();
        }
    }

    private static Process Start(string[] command) =>
        Process.Start(new ProcessStartInfo(command[0], command[1..]) { RedirectStandardInput = true, RedirectStandardOutput = true })!;

    private FrozenDictionary<int, ProcessEntry> Read()
    {
        _table.Forget();
        return _table.Read();
    }
}
