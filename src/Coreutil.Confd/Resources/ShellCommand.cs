using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Coreutil.Confd.Settings;
using Coreutil.Core.Go;
using Coreutil.Core.Linux;

namespace Coreutil.Confd.Resources;

/// <summary>The output of a command and its result. <see cref="Failure"/> is Go's error text, or null for success.</summary>
internal sealed record CommandResult(string Output, string? Failure);

/// <summary>
/// Runs <c>/bin/sh -c</c> in its own process group, with stdin from /dev/null and both outputs captured. When confd stops or the time
/// limit is reached, the whole group gets SIGTERM and then SIGKILL, so no command is left behind. System.Diagnostics.Process cannot set
/// the process group, so this class uses posix_spawn.
/// A command has ended when its shell has. A job that it has started in the background runs on.
/// </summary>
internal static class ShellCommand
{
    private const string Shell = "/bin/sh";
    private const int Interrupted = 4;
    private static readonly TimeSpan _grace = TimeSpan.FromSeconds(2);

    public static async Task<CommandResult> RunAsync(
        string command, ImmutableDictionary<string, string> environment, TimeSpan? timeout, TimeProvider time, CancellationToken cancel)
    {
        var (pid, pipe) = Spawn(command, environment);
        OomScore.Release(pid);
        using var output = new CapturedOutput(pipe);
        using var enough = new CancellationTokenSource();
        var reading = output.ReadAsync(enough.Token);
        var exit = ExitOfAsync(pid);
        using var late = TimeLimit.Start(timeout, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancel);
        bool isInTime = await EndsBeforeAsync(exit, Timeout.InfiniteTimeSpan, time, limit.Token);
        if (!isInTime)
        {
            await KillAsync(pid, Task.WhenAll(exit, reading), time);
        }

        await enough.CancelAsync();
        await reading;
        if (output.ReadRest())
        {
            await DiscardRestAsync(output, environment);
        }

        if (isInTime)
        {
            return new CommandResult(output.Text, Describe(await exit));
        }

        cancel.ThrowIfCancellationRequested();
        return new CommandResult(output.Text, $"killed: it ran longer than {GoDuration.Format(timeout.GetValueOrDefault())}");
    }

    /// <param name="pid">The leader of the process group.</param>
    /// <param name="ending">Ends when the shell has ended and all its processes have closed the outputs.</param>
    /// <param name="time">The clock.</param>
    private static async Task KillAsync(int pid, Task ending, TimeProvider time)
    {
        _ = LibC.Kill(-pid, LibC.SignalTerminate);
        if (!await EndsBeforeAsync(ending, _grace, time, CancellationToken.None))
        {
            _ = LibC.Kill(-pid, LibC.SignalKill);

            // Only processes that left the group can still hold the output open. Do not wait for them any longer.
            await EndsBeforeAsync(ending, _grace, time, CancellationToken.None);
        }
    }

    /// <summary>
    /// Gives the pipe to a cat that ends with the last background job. Without a reader, such a job would die by SIGPIPE at its next
    /// line of output, and confd cannot be that reader, because it may end first.
    /// </summary>
    private static async Task DiscardRestAsync(CapturedOutput output, ImmutableDictionary<string, string> environment)
    {
        string[] arguments = [Shell, "-c", "exec 3<&0 >/dev/null 2>&1; command -p cat <&3 &"];
        if (PosixSpawn.TryStart(Shell, arguments, VariablesOf(environment), [new(output.Descriptor, 0)], out int pid) == 0)
        {
            await ExitOfAsync(pid);
        }
    }

    private static Task<int> ExitOfAsync(int pid) =>
        Task.Factory.StartNew(() => WaitFor(pid), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private static int WaitFor(int pid)
    {
        while (true)
        {
            if (LibC.WaitPid(pid, out int status, options: 0) >= 0 || Marshal.GetLastSystemError() != Interrupted)
            {
                return status;
            }
        }
    }

    private static string[] VariablesOf(ImmutableDictionary<string, string> environment) =>
        [.. environment.Select(variable => $"{variable.Key}={variable.Value}")];

    private static async Task<bool> EndsBeforeAsync(Task ending, TimeSpan limit, TimeProvider time, CancellationToken cancel)
    {
        using var settled = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        bool hasEnded = await Task.WhenAny(ending, Task.Delay(limit, time, settled.Token)) == ending;
        await settled.CancelAsync();
        return hasEnded;
    }

    private static string? Describe(int status)
    {
        int signal = status & 0x7f;
        int code = (status >> 8) & 0xff;
        return signal != 0 ? $"signal: {SignalName(signal)}" : code != 0 ? $"exit status {code}" : null;
    }

    private static string SignalName(int signal) => signal switch
    {
        1 => "hangup",
        2 => "interrupt",
        3 => "quit",
        6 => "aborted",
        9 => "killed",
        11 => "segmentation fault",
        13 => "broken pipe",
        14 => "alarm clock",
        15 => "terminated",
        _ => $"signal {signal}",
    };

    private static unsafe (int Pid, int Pipe) Spawn(string command, ImmutableDictionary<string, string> environment)
    {
        int* ends = stackalloc int[2];
        if (LibC.Pipe(ends, LibC.OpenCloseOnExec) != 0)
        {
            throw new ConfdException($"pipe: {Marshal.GetLastPInvokeErrorMessage()}");
        }

        int error = TryStartShell(command, environment, ends[1], out int pid);
        _ = LibC.Close(ends[1]);
        if (error == 0)
        {
            return (pid, ends[0]);
        }

        _ = LibC.Close(ends[0]);
        throw new ConfdException($"fork/exec {Shell}: {Marshal.GetPInvokeErrorMessage(error)}");
    }

    /// <summary>Returns zero, or the error number.</summary>
    private static int TryStartShell(string command, ImmutableDictionary<string, string> environment, int output, out int pid)
    {
        int input = LibC.Open("/dev/null", LibC.OpenRead | LibC.OpenCloseOnExec, 0);
        if (input < 0)
        {
            pid = 0;
            return Marshal.GetLastPInvokeError();
        }

        PassedDescriptor[] descriptors = [new(input, 0), new(output, 1), new(output, 2)];
        int error = PosixSpawn.TryStart(Shell, [Shell, "-c", command], VariablesOf(environment), descriptors, out pid, SpawnMode.ShellJob);
        _ = LibC.Close(input);
        return error;
    }
}
