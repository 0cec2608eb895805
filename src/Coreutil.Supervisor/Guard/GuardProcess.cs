using System.Globalization;
using System.Runtime.InteropServices;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Processes;

namespace Coreutil.Supervisor.Guard;

/// <summary>
/// The parent process of unitd. It starts the program on disk again when unitd has ended and the units keep running: after a crash, and for an upgrade. It
/// inherits the units' processes, so it knows how they end while no unitd runs. It keeps copies of unitd's sockets, so clients wait and are not refused. It
/// does nothing else, because nothing restarts the guard.
/// </summary>
/// <param name="executable">The path of the program on disk.</param>
public sealed unsafe class GuardProcess(string executable, TextWriter error, TimeProvider time)
{
    /// <summary>The variable with the descriptor of unitd's connection to the guard. It also tells unitd that it has a guard.</summary>
    public const string Variable = "UNITD_GUARD";

    /// <summary>The variable with the reason why the program on disk does not run.</summary>
    public const string RefusalVariable = "UNITD_REFUSAL";

    /// <summary>The runtime lets a heap grow by tens of megabytes before it collects. A supervisor with a thousand units needs only three.</summary>
    private const string HeapVariable = "DOTNET_GCGen0MaxBudget";

    private const int LinkDescriptor = 3;

    /// <summary>The program of this guard, which is also a whole unitd. The path works after the file on disk was replaced.</summary>
    private const string Self = "/proc/self/exe";

    /// <summary>If a unitd ends earlier than this, the next one may fail too. The guard then pauses before it starts the next one.</summary>
    private static readonly TimeSpan _shortLife = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(1);

    /// <summary>unitd reports every two seconds that it is alive. On a machine under heavy load the report may be late.</summary>
    private static readonly TimeSpan _longestSilence = TimeSpan.FromMinutes(2);

    private static readonly TimeSpan _look = TimeSpan.FromSeconds(10);

    /// <summary>The exit of a unitd that has ended on request, so that the program on disk can start.</summary>
    private static readonly ProcessExit _succession = new(ProcessExitKind.Exited, GuardLink.Succession);

    private readonly GuardLine _line = new(time);

    /// <summary>The guard holds this lock while it handles the end of a child. So it never executes a new program in the middle of that.</summary>
    private readonly Lock _gate = new();

    private string _executable = executable;
    private string _started = executable;

    /// <summary>The limit that the first unitd had. Each unitd starts with it. The guard needs more for its copies of all sockets.</summary>
    private ResourceLimit _openFiles = OpenFiles.Raise();

    private int _unitd;
    private bool _isTold;
    private bool _isSilent;

    /// <summary>
    /// The signals that request the end of the units: SIGINT, SIGTERM, SIGPWR from LXC, and SIGRTMIN+3 and +4 from managers of systemd images.
    /// </summary>
    public static ReadOnlySpan<int> Endings => [2, Signals.Terminate, 30, 37, 38];

    /// <summary>
    /// Runs until unitd ends by itself, and returns its exit code. <paramref name="cancel"/> is passed on as SIGTERM: once, and only to a unitd that is ready,
    /// because only then does unitd stop the units.
    /// </summary>
    /// <exception cref="UnitdException">The program cannot be executed.</exception>
    public int Run(CancellationToken cancel)
    {
        LibC.Signal(LibC.SignalChild, 0);
        LibC.ProcessControl(LibC.SetChildSubreaper, 1, 0, 0, 0);
        File.WriteAllText("/proc/self/comm", "unitd-guard");
        _line.Heard = () =>
        {
            TellOf(cancel);
            FollowUpgrade(cancel);
        };
        if (GuardMemory.TryTake() is { } memory)
        {
            (_executable, _started, _unitd, _openFiles) = (memory.Executable, memory.Executable, memory.Unitd, memory.OpenFiles ?? _openFiles);
            _line.Recall(memory);
        }
        else if (TryStart(refusal: null) is { } failure)
        {
            throw new UnitdException($"{_started} {failure}");
        }

        var ownVersion = ReadVersionOnDisk();
        using var passing = cancel.Register(() => TellOf(cancel));
        SetBlocked(false);
        using var watching = time.CreateTimer(_ => KillSilent(), null, _look, _look);
        for (var (ending, begun) = (new GuardEnding(), time.GetTimestamp()); ; begun = time.GetTimestamp())
        {
            var exit = WaitForUnitd();
            _line.End();
            if (ending.CodeAfter(exit, _line.HasHeard, cancel.IsCancellationRequested) is { } code)
            {
                return code == 0 ? _line.ExitCode ?? code : code;
            }

            string how = exit.Kind == ProcessExitKind.Exited ? $"ended with exit code {exit.Status}" : $"killed by SIG{exit.StatusText}";
            if (exit != _succession)
            {
                error.WriteLine($"unitd: {how}; the units keep running, and it is started again");
                if (time.GetElapsedTime(begun) < _shortLife)
                {
                    cancel.WaitHandle.WaitOne(_pause);
                }
            }

            StartAgain(_line.IsHeard ? null : how, ownVersion);
        }
    }

    private void TellOf(CancellationToken cancel)
    {
        lock (_gate)
        {
            if (cancel.IsCancellationRequested && _unitd != 0 && _line.IsHeard && !_isTold)
            {
                _isTold = true;
                LibC.Kill(_unitd, Signals.Terminate);
            }
        }
    }

    private void KillSilent()
    {
        lock (_gate)
        {
            // If the whole machine was paused, unitd has time until the next check.
            bool wasSilent = _isSilent;
            _isSilent = _unitd != 0 && time.GetElapsedTime(_line.LastAlive) > _longestSilence;
            if (wasSilent && _isSilent)
            {
                error.WriteLine($"unitd: it has not responded for {_longestSilence.TotalMinutes} minutes and is killed");
                LibC.Kill(_unitd, Signals.Kill);
            }
        }
    }

    /// <summary>Executes the program of a new unitd in this process, if it is a different program. That unitd is ready, so the program works.</summary>
    private void FollowUpgrade(CancellationToken cancel)
    {
        lock (_gate)
        {
            string program = string.Create(CultureInfo.InvariantCulture, $"/proc/{_unitd}/exe");
            if (_unitd == 0 || cancel.IsCancellationRequested || FileStatus.Of(program) == FileStatus.Of(Self))
            {
                return;
            }

            // This thread does not take signals from now on, so that the new program gets them.
            SetBlocked(true);
            string failure = (_line.Remember() with { Executable = _executable, Unitd = _unitd, OpenFiles = _openFiles }).Execute(program, cancel);
            SetBlocked(false);
            error.WriteLine($"unitd: the guard continues with its old program: {failure}");
        }
    }

    /// <summary>A new file can get the inode of the old one, which no process holds open. So the time counts too.</summary>
    private (ulong? Inode, DateTime Written) ReadVersionOnDisk() =>
        (FileStatus.Of(_executable)?.Inode, File.Exists(_executable) ? File.GetLastWriteTimeUtc(_executable) : default);

    /// <summary>
    /// Starts the next unitd from the program on disk. If that program fails, the guard starts its own program instead, and then tries the one on disk again.
    /// The file may be broken, or it may be missing for a moment during an upgrade.
    /// </summary>
    /// <param name="failure">The reason why the last unitd did not become ready. Null if it did.</param>
    private void StartAgain(string? failure, (ulong? Inode, DateTime Written) ownVersion)
    {
        while (true)
        {
            bool isReplaced = failure is not null && _started != Self && ReadVersionOnDisk() != ownVersion;
            string? refusal = isReplaced ? $"{_executable} {failure}" : null;
            _started = isReplaced ? Self : _executable;
            if (isReplaced)
            {
                error.WriteLine($"unitd: {refusal}; the program before it goes on");
            }

            failure = TryStart(refusal);
            if (failure is null)
            {
                return;
            }

            error.WriteLine($"unitd: {_started} {failure}; it is tried again");
            if (!isReplaced)
            {
                using var nothing = new ManualResetEventSlim();
                nothing.Wait(_pause);
            }
        }
    }

    /// <summary>Returns when unitd has ended. Until then, it reports to unitd how other processes end.</summary>
    private ProcessExit WaitForUnitd()
    {
        int* information = stackalloc int[32];
        while (true)
        {
            if (LibC.WaitId(LibC.WaitAll, 0, information, LibC.WaitExited | LibC.WaitNoWait) != 0)
            {
                // The call was interrupted. unitd is a child, so there is always one to wait for.
                continue;
            }

            lock (_gate)
            {
                var (pid, exit) = ChildWatch.Read(information);
                var process = ProcessIdentity.TryRead(pid, isDeadToo: true) ?? new(pid, 0);
                string membership = ControlGroupRoot.MembershipOf(pid) ?? "";
                LibC.WaitId(LibC.WaitProcess, pid, information, LibC.WaitExited);
                if (pid == _unitd)
                {
                    _unitd = 0;
                    return exit;
                }

                _line.Tell(process, exit, membership);
            }
        }
    }

    /// <summary>Starts a unitd. Returns null, or the reason of the failure as the rest of a sentence about the program.</summary>
    private string? TryStart(string? refusal)
    {
        if (_line.TryOpen() is not { } end)
        {
            return $"cannot be given a socket: {Marshal.GetLastPInvokeErrorMessage()}";
        }

        int theirs = LibC.FileControl(end, LibC.DuplicateCloseOnExec, LinkDescriptor + 1);
        string[] environment =
        [
            .. NativeStrings.OwnEnvironment(),
            string.Create(CultureInfo.InvariantCulture, $"{Variable}={LinkDescriptor}"),
            $"{ExecutorImage.ProgramVariable}={_executable}",
            .. refusal is null ? (string[])[] : [$"{RefusalVariable}={refusal}"],
            .. Environment.GetEnvironmentVariable(HeapVariable) is null ? (string[])[$"{HeapVariable}=200000"] : [],
        ];
        OpenFiles.Set(_openFiles);
        int error = PosixSpawn.TryStart(_started, Environment.GetCommandLineArgs(), environment, [new(theirs, LinkDescriptor)], out int pid);
        OpenFiles.Raise();
        LibC.Close(end);
        LibC.Close(theirs);
        if (error != 0)
        {
            return $"cannot be started: {Marshal.GetPInvokeErrorMessage(error)}";
        }

        lock (_gate)
        {
            (_unitd, _isTold) = (pid, false);
        }

        _line.Begin();
        return null;
    }

    /// <summary>Blocks or unblocks <see cref="Endings"/> in this thread. A program that the thread executes inherits that.</summary>
    internal static void SetBlocked(bool isBlocked)
    {
        ulong* set = stackalloc ulong[16];
        foreach (int signal in Endings)
        {
            set[0] |= 1UL << (signal - 1);
        }

        LibC.SignalMask(isBlocked ? LibC.BlockSignals : LibC.UnblockSignals, set, null);
    }
}
