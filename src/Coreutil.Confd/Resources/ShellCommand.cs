using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Coreutil.Confd.Settings;
using Coreutil.Core.Go;
using Coreutil.Core.Linux;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Confd.Resources;

/// <summary>The output of a command and its result. <see cref="Failure"/> is Go's error text, or null for success.</summary>
internal sealed record CommandResult(string Output, string? Failure);

/// <summary>
/// Runs <c>/bin/sh -c</c> in its own process group, with stdin from /dev/null and both outputs captured. When confd stops or the time
/// limit is reached, the whole group gets SIGTERM and then SIGKILL, so no command is left behind. System.Diagnostics.Process cannot set
/// the process group, so this class uses posix_spawn.
/// </summary>
internal static class ShellCommand
{
    private const string Shell = "/bin/sh";
    private static readonly TimeSpan _grace = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(2);
    private static readonly TimeSpan _longestPoll = TimeSpan.FromMilliseconds(50);

    public static async Task<CommandResult> RunAsync(
        string command, ImmutableDictionary<string, string> environment, TimeSpan? timeout, TimeProvider time, CancellationToken cancel)
    {
        var (pid, pipe) = Spawn(command, environment);
        var output = new CapturedOutput(pipe);
        var ending = EndAsync(pid, output, time);
        using var late = new CancellationTokenSource(timeout ?? Timeout.InfiniteTimeSpan, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancel);
        if (await EndsBeforeAsync(ending, Timeout.InfiniteTimeSpan, time, limit.Token))
        {
            return new CommandResult(output.Text, Describe(await ending));
        }

        _ = LibC.Kill(-pid, LibC.SignalTerminate);
        if (!await EndsBeforeAsync(ending, _grace, time, CancellationToken.None))
        {
            _ = LibC.Kill(-pid, LibC.SignalKill);

            // Only processes that left the group can still hold the output open. Do not wait for them any longer.
            await EndsBeforeAsync(ending, _grace, time, CancellationToken.None);
        }

        cancel.ThrowIfCancellationRequested();
        return new CommandResult(output.Text, $"killed: it ran longer than {GoDuration.Format(timeout.GetValueOrDefault())}");
    }

    /// <summary>Returns when the shell has ended and all its processes have closed the outputs.</summary>
    private static async Task<int> EndAsync(int pid, CapturedOutput output, TimeProvider time)
    {
        await output.ReadToEndAsync();
        var pause = _poll;
        int status;
        while (LibC.WaitPid(pid, out status, LibC.WaitNoHang) == 0)
        {
            await Task.Delay(pause, time, CancellationToken.None);
            pause = pause < _longestPoll ? pause * 2 : pause;
        }

        return status;
    }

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

    private static unsafe (int Pid, FileStream Output) Spawn(string command, ImmutableDictionary<string, string> environment)
    {
        int* ends = stackalloc int[2];
        if (LibC.Pipe(ends, LibC.OpenCloseOnExec) != 0)
        {
            throw new ConfdException($"pipe: {Marshal.GetLastPInvokeErrorMessage()}");
        }

        var output = new FileStream(new SafeFileHandle(ends[0], ownsHandle: true), FileAccess.Read);
        int error = TryStartShell(command, environment, ends[1], out int pid);
        _ = LibC.Close(ends[1]);
        if (error == 0)
        {
            return (pid, output);
        }

        output.Dispose();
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

        string[] variables = [.. environment.Select(variable => $"{variable.Key}={variable.Value}")];
        PassedDescriptor[] descriptors = [new(input, 0), new(output, 1), new(output, 2)];
        int error = PosixSpawn.TryStart(Shell, [Shell, "-c", command], variables, descriptors, out pid, SpawnMode.ShellJob);
        _ = LibC.Close(input);
        return error;
    }
}
