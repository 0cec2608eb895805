using System.Text;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Machine;

namespace Coreutil.Tests.Supervisor;

/// <summary>Simulated processes. A command is identified by its path, and runs until the test ends it.</summary>
internal sealed class FakeChildren : IChildren
{
    /// <summary>
    /// No process of the host has such a number (pid_max is at most 2^22). A signal that the supervisor sends by itself therefore reaches no process.
    /// </summary>
    private int _lastPid = 1 << 30;

    private readonly Lock _gate = new();
    private readonly List<Process> _living = [];
    private readonly List<string> _log = [];
    private readonly HashSet<int> _orphans = [];
    private Action<int, ProcessExit, string?> _onExit = (_, _, _) => throw new InvalidOperationException("no supervisor watches the processes yet");

    /// <summary>If true, further commands cannot be started.</summary>
    public bool IsFull { get; set; }

    /// <summary>If true, executors do not report that they have become the command.</summary>
    public bool IsSilent { get; set; }

    /// <summary>If true, the next start fails with an unexpected exception.</summary>
    public bool IsBroken { get; set; }

    /// <summary>Returns the starts and signals since the last call.</summary>
    public string[] TakeLog()
    {
        lock (_gate)
        {
            string[] log = [.. _log];
            _log.Clear();
            return log;
        }
    }

    /// <summary>Returns the newest running process of the command.</summary>
    public Process Find(string command)
    {
        lock (_gate)
        {
            return _living.Last(process => process.Command == command);
        }
    }

    public bool IsAlive(string command)
    {
        lock (_gate)
        {
            return _living.Any(process => process.Command == command);
        }
    }

    public void Exit(string command, int status = 0) => End(Find(command), new(ProcessExitKind.Exited, status));

    public void Die(string command, int signal = Signals.Terminate) => End(Find(command), new(ProcessExitKind.Killed, signal));

    /// <summary>Simulates that the supervisor was killed. The next one is not notified when its processes end.</summary>
    public void Orphan()
    {
        lock (_gate)
        {
            _orphans.UnionWith(_living.Select(process => process.Pid));
        }
    }

    /// <summary>The process of the command creates another one in its cgroup. The number may be one that was used before.</summary>
    public void Fork(string command, string child, int? pid = null)
    {
        lock (_gate)
        {
            var parent = Find(command);
            Add(parent with { Pid = pid ?? ++_lastPid, Command = child, IsOrphan = true });
        }
    }

    public unsafe void Print(string command, string text)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(text);
        fixed (byte* first = bytes)
        {
            Assert.Equal(bytes.Length, LibC.Write(Find(command).Output, first, (nuint)bytes.Length));
        }
    }

    public void Begin(Action<int, ProcessExit, string?> onExit, Action waitForRoom) => _onExit = onExit;

    public IDisposable Freeze() => new MemoryStream();

    public void Spawn(ExecSpec spec, int output, IReadOnlyList<int> passed, Action<bool>? onExecuted, Action<int> register)
    {
        if (IsBroken)
        {
            IsBroken = false;
            throw new InvalidOperationException("it is broken");
        }

        if (IsFull)
        {
            throw new IOException("the process table is full");
        }

        var process = new Process(++_lastPid, spec.Path, spec, output, passed, IsOrphan: false);
        lock (_gate)
        {
            _log.Add(spec.Path);
            Add(process);
        }

        register(process.Pid);
        if (!IsSilent)
        {
            onExecuted?.Invoke(true);
        }
    }

    public void Signal(int pid, int signal)
    {
        lock (_gate)
        {
            _log.Add($"{signal} {_living.FirstOrDefault(process => process.Pid == pid)?.Command}");
        }
    }

    public bool IsChild(int pid)
    {
        lock (_gate)
        {
            return _living.Any(process => process.Pid == pid) && !_orphans.Contains(pid);
        }
    }

    public void WatchForeign(int pid, Action onGone)
    {
    }

    private void Add(Process process)
    {
        _living.Add(process);
        _orphans.Remove(process.Pid);
        File.AppendAllText(process.Group, $"{process.Pid}\n");
    }

    private void End(Process process, ProcessExit exit)
    {
        lock (_gate)
        {
            _living.Remove(process);
            string left = string.Concat(_living.Where(other => other.Group == process.Group).Select(other => $"{other.Pid}\n"));
            if (left.Length > 0)
            {
                File.WriteAllText(process.Group, left);
            }
            else
            {
                // Only an empty directory can be removed.
                File.Delete(process.Group);
            }
        }

        if (_orphans.Contains(process.Pid))
        {
            return;
        }

        _onExit(process.Pid, exit, process.IsOrphan ? $"0::{Path.GetDirectoryName(process.Group)}" : null);
    }

    public sealed record Process(int Pid, string Command, ExecSpec Spec, int Output, IReadOnlyList<int> Passed, bool IsOrphan)
    {
        /// <summary>The file with the processes of the cgroup.</summary>
        public string Group => Spec.ControlGroups.Single();

        public string? Variable(string name) => Spec.Environment.Where(pair => pair.StartsWith($"{name}=", StringComparison.Ordinal)).Select(pair => pair[(name.Length + 1)..]).SingleOrDefault();
    }
}
