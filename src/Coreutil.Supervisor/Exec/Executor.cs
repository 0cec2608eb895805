using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Machine;

namespace Coreutil.Supervisor.Exec;

/// <summary>
/// The process between unitd and a service. It waits for its spec, applies it and then becomes the command. If a step fails, the executor ends with systemd's
/// exit code for that step (200-243), so that the exit of the service's main process shows the reason.
/// </summary>
public static unsafe class Executor
{
    /// <summary>The argument that makes this program an executor.</summary>
    public const string Name = "unit-executor";

    /// <summary>The descriptor of the socket that brings the spec. The spawner puts it there.</summary>
    public const int SpecDescriptor = 3;

    private const int FileMode = 0x1A4;
    internal const int SetNoNewPrivileges = 38;
    private const string SearchPath = "PATH=";

    /// <summary>The beginning of the line in which an executor reports why the command was not run.</summary>
    public const string FailureMark = "Failed at step ";

    /// <summary>
    /// Returns only if a step failed, or if no spec came. Everything happens on the calling thread, because most of the settings belong to a thread.
    /// </summary>
    public static int Run()
    {
        var (received, descriptors) = SpecChannel.Receive(SpecDescriptor);
        LibC.Close(SpecDescriptor);
        if (received.IsEmpty)
        {
            return 0;
        }

        var spec = JsonSerializer.Deserialize(received.Span, ExecSpecJson.Default.ExecSpec) ?? throw new InvalidDataException("the executor's spec is empty");

        // The spawner sends the output first, then the command's own descriptors, the idle gate and the report. The descriptors that the executor keeps must
        // not occupy the numbers of the command's own.
        int[] passed = descriptors[1..(1 + spec.Descriptors)];
        if (spec.IsIdle)
        {
            IdleGate.Wait(descriptors[1 + spec.Descriptors]);
        }

        int? report = spec.IsReported ? LibC.FileControl(descriptors[^1], LibC.DuplicateCloseOnExec, SpecDescriptor + passed.Length) : null;
        int journal = LibC.FileControl(descriptors[0], LibC.DuplicateCloseOnExec, SpecDescriptor + passed.Length);
        LibC.Duplicate(descriptors[0], 1);
        LibC.Duplicate(descriptors[0], 2);
        var (code, what) = Apply(spec, passed, journal);
        if (report is { } end)
        {
            byte one = 1;
            LibC.Write(end, &one, 1);
        }

        // The failure goes to the journal, wherever the output of the command goes.
        Tell(journal, $"{FailureMark}{ExitCodeNames.Of(code)} spawning {spec.Path}: {what}");
        return code;
    }

    internal static void Tell(int journal, string what)
    {
        ReadOnlySpan<byte> line = Encoding.UTF8.GetBytes($"{what}\n");
        fixed (byte* first = line)
        {
            _ = LibC.Write(journal, first, (nuint)line.Length);
        }
    }

    private static (int Code, string What) Apply(ExecSpec spec, int[] passed, int journal)
    {
        if (spec.Refusal is { } refusal)
        {
            return (refusal.ExitCode, refusal.What);
        }

        foreach (string file in spec.ControlGroups)
        {
            if (!TryWrite(file, "0"))
            {
                return (ExitCodeNames.ControlGroup, $"cannot join {file}");
            }
        }

        foreach (var directory in spec.Directories)
        {
            if (directory.TryMake() is { } failure)
            {
                return (directory.ExitCode, failure);
            }
        }

        foreach (var link in spec.Links)
        {
            if (link.TryMake() is { } failure)
            {
                return (link.ExitCode, failure);
            }
        }

        foreach (var credential in spec.Credentials)
        {
            if (credential.TryPassOn() is { } failure)
            {
                return (ExitCodeNames.Credentials, failure);
            }
        }

        // Lowering the value needs a privilege that containers lack. Like systemd, the executor continues without it.
        if (spec.OomScoreAdjust is { } adjust)
        {
            TryWrite("/proc/self/oom_score_adj", adjust.ToString(CultureInfo.InvariantCulture));
        }

        if (spec.Nice is { } nice && LibC.SetPriority(0, 0, nice) != 0)
        {
            return (ExitCodeNames.Nice, LastError());
        }

        LibC.SetFileMask(spec.FileMask);
        byte** arguments = new NativeStrings(spec.Arguments).Vector;
        string self = Environment.ProcessId.ToString(CultureInfo.InvariantCulture);
        byte** environment = new NativeStrings([.. spec.Environment, .. spec.OwnPidVariables.Select(name => $"{name}={self}")]).Vector;
        if (OpenStreams(spec, passed) is var (stream, what) && stream != 0)
        {
            return (stream, what);
        }

        if (spec.Network is { } network && !NetworkNamespace.TryJoin(network))
        {
            return (ExitCodeNames.Network, $"cannot join the network of the service (PrivateNetwork=): {LastError()}");
        }

        if (spec.Sandbox is { } sandbox && Enter(sandbox, journal) is var (step, why) && step != 0)
        {
            return (step, why);
        }

        if (spec.Group is { } group)
        {
            uint[] groups = [.. spec.SupplementaryGroups];
            fixed (uint* first = groups)
            {
                if (LibC.SetGroups((nuint)groups.Length, first) != 0 || LibC.SetGroup(group, group, group) != 0)
                {
                    return (ExitCodeNames.Group, LastError());
                }
            }
        }

        MoveDescriptors(passed);
        ulong* values = stackalloc ulong[2];
        foreach (var limit in spec.Limits)
        {
            (values[0], values[1]) = (limit.Soft, limit.Hard);
            if (LibC.SetLimit(limit.Resource, values) == 0)
            {
                continue;
            }

            // If the limit is higher than this host allows, the nearest possible value is set, as in systemd.
            LibC.GetLimit(limit.Resource, values);
            (values[0], values[1]) = (Math.Min(limit.Soft, values[1]), Math.Min(limit.Hard, values[1]));
            if (LibC.SetLimit(limit.Resource, values) != 0)
            {
                return (ExitCodeNames.Limits, LastError());
            }
        }

        ulong ambient = spec.User is null ? 0 : spec.Sandbox?.AmbientSet ?? 0;
        if (ambient != 0 && !Capabilities.TryKeepOverUserChange())
        {
            return (ExitCodeNames.Capabilities, LastError());
        }

        // The raw call changes this thread only. The other threads end at execve, and must not count against the new user's process limit.
        if (spec.User is { } user && LibC.SystemCall(Abi.Current.SetUserCall, (nint)user, (nint)user, (nint)user, 0) != 0)
        {
            return (ExitCodeNames.User, LastError());
        }

        if (ambient != 0 && !Capabilities.TryPassOn(ambient))
        {
            return (ExitCodeNames.Capabilities, LastError());
        }

        if (spec.Sandbox is { HasNoNewPrivileges: true } && LibC.ProcessControl(SetNoNewPrivileges, 1, 0, 0, 0) != 0)
        {
            return (ExitCodeNames.NoNewPrivileges, LastError());
        }

        if (LibC.ChangeDirectory(spec.WorkingDirectory ?? "/") != 0 && !spec.IsWorkingDirectoryOptional)
        {
            return (ExitCodeNames.ChangeDirectory, $"{spec.WorkingDirectory}: {LastError()}");
        }

        ResetSignals(spec.IgnoresSigpipe);
        string program = FindProgram(spec);
        LibC.Execute(NativeStrings.Copy(program), arguments, environment);
        return (ExitCodeNames.Exec, ExecFailure.Explain(program, Marshal.GetLastPInvokeError()));
    }

    /// <summary>A name without a slash is searched in the command's PATH. If it is not found, execve fails, as it does for a missing path.</summary>
    private static string FindProgram(ExecSpec spec) => spec.Path.Contains('/', StringComparison.Ordinal)
        ? spec.Path
        : (spec.Environment.LastOrDefault(variable => variable.StartsWith(SearchPath, StringComparison.Ordinal))?[SearchPath.Length..] ?? "").Split(':')
            .Select(directory => Path.Combine(directory, spec.Path)).FirstOrDefault(File.Exists) ?? $"/usr/bin/{spec.Path}";

    /// <summary>Applies the settings that need root and therefore come before the change of the user.</summary>
    private static (int Code, string What) Enter(ExecSandbox sandbox, int journal)
    {
        bool hasOwnView = !sandbox.Mounts.IsEmpty && PrivateMounts.TryBegin();
        if (!sandbox.Mounts.IsEmpty && !hasOwnView)
        {
            string refused = $"this host does not allow a private view of the file systems for a service: {LastError()}";
            if (sandbox.NeedsMounts)
            {
                return (ExitCodeNames.Namespace, refused);
            }

            Tell(journal, $"{refused}. The service runs without ProtectSystem=, ProtectHome=, PrivateTmp= and paths that are read-only");
        }

        try
        {
            var root = sandbox.Root is null ? null : hasOwnView ? PrivateMounts.MakeRoot(sandbox.Root) : HeldPath.Open(sandbox.Root);
            if (hasOwnView)
            {
                PrivateMounts.Make(sandbox.Mounts, root);
            }

            if (root is not null && LibC.ChangeRoot(root.Path) != 0)
            {
                return (ExitCodeNames.ChangeRoot, $"{sandbox.Root}: {LastError()}");
            }
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            return (ExitCodeNames.Namespace, refused.Message);
        }

        // The service must not begin in unitd's own working directory, because that may lie outside of what the service may see.
        return LibC.ChangeDirectory("/") != 0 ? (ExitCodeNames.ChangeDirectory, LastError())
            : !Capabilities.TryLimit(sandbox.BoundingSet) ? (ExitCodeNames.Capabilities, LastError())
            : (0, "");
    }

    private static (int Code, string What) OpenStreams(ExecSpec spec, int[] passed)
    {
        if (spec.IsInputSocket)
        {
            LibC.Duplicate(passed[0], 0);
            LibC.Duplicate(passed[0], 1);
        }

        foreach (var (stream, number, code) in (ReadOnlySpan<(StandardStream, int, int)>)
            [(spec.Input, 0, ExitCodeNames.StandardInput), (spec.Output, 1, ExitCodeNames.StandardOutput), (spec.Error, 2, ExitCodeNames.StandardError)])
        {
            if (stream.Path is null)
            {
                continue;
            }

            try
            {
                int opened = HeldPath.OpenFile(stream.Path, stream.Flags, FileMode);
                LibC.Duplicate(opened, number);
                LibC.Close(opened);
            }
            catch (IOException refused)
            {
                return (code, refused.Message);
            }
        }

        return (0, "");
    }

    /// <summary>Moves the passed descriptors to where sd_listen_fds(3) expects them. execve closes all other descriptors.</summary>
    private static void MoveDescriptors(int[] passed)
    {
        int first = SpecDescriptor + passed.Length;
        int[] above = [.. passed.Select(descriptor => LibC.FileControl(descriptor, LibC.DuplicateCloseOnExec, first))];

        // The runtime's own pipe for signals lies in their place. When one of its ends is closed, the runtime's thread closes the other one, which would be a
        // passed descriptor by then. So everything at these numbers stays open at other numbers.
        for (int i = 0; i < above.Length; i++)
        {
            LibC.FileControl(SpecDescriptor + i, LibC.DuplicateCloseOnExec, first);
        }

        for (int i = 0; i < above.Length; i++)
        {
            LibC.Duplicate(above[i], SpecDescriptor + i);
        }

        LibC.SystemCall((nint)LibC.CloseRangeCall, first, int.MaxValue, 4, 0);
    }

    /// <summary>
    /// Sets ignored signals back to their default, because they would stay ignored after execve. glibc's spawn leaves signal 32 ignored. The runtime ignores
    /// SIGPIPE, which is systemd's default for services too (IgnoreSIGPIPE=yes).
    /// </summary>
    internal static void ResetSignals(bool ignoresSigpipe)
    {
        ulong* action = stackalloc ulong[4];
        for (int signal = 1; signal <= 64; signal++)
        {
            bool isIgnored = LibC.SystemCall(Abi.Current.SignalActionCall, signal, 0, (nint)action, 8) == 0 && action[0] == 1;
            if (!isIgnored || (signal == Signals.Pipe && ignoresSigpipe))
            {
                continue;
            }

            new Span<ulong>(action, 4).Clear();
            LibC.SystemCall(Abi.Current.SignalActionCall, signal, (nint)action, 0, 8);
        }
    }

    internal static bool TryWrite(string file, string text)
    {
        try
        {
            File.WriteAllText(file, text);
            return true;
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private static string LastError() => Marshal.GetPInvokeErrorMessage(Marshal.GetLastPInvokeError());
}
