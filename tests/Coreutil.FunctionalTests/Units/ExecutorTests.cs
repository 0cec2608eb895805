using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Units;

/// <summary>The process that becomes the command of a unit.</summary>
public sealed class ExecutorTests
{
    // A service of Type=simple may be stopped before its command runs. The executor once caught a SIGTERM and lost it, and the stop took the whole timeout.
    [Fact]
    public async Task It_ends_on_each_signal_that_would_end_the_command()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/strace"), "strace is missing");

        string calls = (await Published.RunAsync("/usr/bin/strace", ["-f", "-e", "trace=rt_sigaction", Published.Binary, "unit-executor"])).Error;

        Assert.Contains("rt_sigaction(", calls, StringComparison.Ordinal);
        Assert.Empty(Regex.Matches(calls, "SIG(TERM|HUP|USR1|USR2|PWR), {sa_handler=0x.*"));
    }

    // The setting belongs to a PID namespace. 2 forbids programs in memory.
    [Theory]
    [InlineData(0, "unlimited", true)]
    [InlineData(0, "2000", false)]
    [InlineData(2, "unlimited", false)]
    public async Task It_runs_from_memory_if_the_host_allows_it_and_leaves_no_descriptor(int setting, string fileBlocks, bool isSmall)
    {
        const string Setting = "/proc/sys/vm/memfd_noexec";
        Assert.SkipUnless(Environment.IsPrivilegedProcess && File.Exists("/usr/bin/strace") && File.Exists(Setting), "needs root, strace and Linux 6.3");
        using var directory = new TemporaryDirectory();

        var outcome = await Published.RunAsync("unshare", ["--pid", "--fork", "--mount-proc", "sh", "-ec", $"""
            echo {setting} >{Setting}
            ulimit -f {fileBlocks}
            mkdir '{directory["units"]}'
            printf '[Service]\nExecStart=/bin/ls /proc/self/fd\n' >'{directory["units/job.service"]}'
            strace -fz -e trace=execve '{Published.Binary}' unitd --state-dir '{directory["state"]}' --unit-path '{directory["units"]}' job
            """]);

        // The guard and the supervisor enter the image, and an executor has the supervisor's program.
        Assert.Equal(isSmall ? 2 : 0, Regex.Count(outcome.Error, """execve\("/proc/self/fd/\d+", \["[^"]*", "unitd","""));
        Assert.Contains("""execve("/proc/self/exe", ["coreutil", "unit-executor"]""", outcome.Error, StringComparison.Ordinal);

        // Descriptor 3 is the directory that ls reads.
        Assert.Equal((0, "0\n1\n2\n3\n"), (outcome.ExitCode, outcome.Output));
    }
}
