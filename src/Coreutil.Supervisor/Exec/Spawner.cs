using System.ComponentModel;
using System.Runtime.InteropServices;
using System.Text.Json;
using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Exec;

/// <summary>
/// Starts commands through the executor: posix_spawn of the <see cref="ExecutorImage"/>, with the spec sent over a socket. No managed code runs between fork
/// and exec. Most of the time of a start is the start of the runtime. So some executors are already running and wait for their spec. The first command starts
/// the first ones.
/// </summary>
public sealed class Spawner(string executable, string executorApplet, int warm = 2)
{
    private readonly Queue<Executing> _waiting = [];

    /// <summary>
    /// Starts <paramref name="spec"/> with <paramref name="output"/> as standard output and error, and <paramref name="passed"/> as its descriptors from 3 on.
    /// Returns the process ID.
    /// </summary>
    public int Spawn(ExecSpec spec, int output, IReadOnlyList<int> passed, int? report)
    {
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(spec with { IsReported = report is not null }, ExecSpecJson.Default.ExecSpec);
        int[] descriptors = [output, .. passed, .. report is { } end ? [end] : (int[])[]];
        if (spec.StaysInGroup)
        {
            var member = SpawnExecutor(hasOwnSession: false);
            Hand(member);
            return member.Pid;
        }

        while (_waiting.TryDequeue(out var ready))
        {
            // If an executor was killed while it waited, the command has not failed.
            if (Hand(ready))
            {
                Refill();
                return ready.Pid;
            }
        }

        var made = SpawnExecutor();
        Hand(made);
        Refill();
        return made.Pid;

        bool Hand(Executing executor)
        {
            bool isTaken = SpecChannel.TrySend(executor.Socket, json, descriptors);
            LibC.Close(executor.Socket);
            return isTaken;
        }
    }

    private void Refill()
    {
        while (_waiting.Count < warm)
        {
            _waiting.Enqueue(SpawnExecutor());
        }
    }

    private Executing SpawnExecutor(bool hasOwnSession = true)
    {
        var (ours, theirs) = SpecChannel.Open();
        int none = LibC.Open("/dev/null", LibC.OpenReadWrite | LibC.OpenCloseOnExec, 0);

        // The executor's end must not lie at or below the number at which the executor expects it. Move it away first.
        int source = theirs > Executor.SpecDescriptor ? theirs : LibC.FileControl(theirs, LibC.DuplicateCloseOnExec, Executor.SpecDescriptor + 1);
        try
        {
            string[] arguments = ["coreutil", executorApplet];
            PassedDescriptor[] passed = [new(source, Executor.SpecDescriptor), new(none, 0), new(none, 1)];
            var mode = hasOwnSession ? SpawnMode.OwnSession : SpawnMode.SameSession;
            int error = PosixSpawn.TryStart(executable, arguments, [], passed, out int pid, mode);
            return error == 0 ? new(pid, ours) : throw new IOException($"posix_spawn {executable}: {Marshal.GetPInvokeErrorMessage(error)}", new Win32Exception(error));
        }
        catch (IOException)
        {
            LibC.Close(ours);
            throw;
        }
        finally
        {
            LibC.Close(theirs);
            LibC.Close(none);
            if (source != theirs)
            {
                LibC.Close(source);
            }
        }
    }

    private readonly record struct Executing(int Pid, int Socket);
}
