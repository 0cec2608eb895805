using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Exec;

/// <summary>Gives the calling thread the cgroups, limits, namespaces, directories and user of another process.</summary>
internal sealed unsafe class EnteredProcess
{
    private const int CloneFileSystem = 0x200;

    /// <summary>The column of the soft limit in /proc/PID/limits.</summary>
    private const int LimitColumn = 26;

    // A process with several threads cannot enter a user namespace, and one of PIDs would apply only to children.
    private static readonly string[] _namespaces = ["ns/cgroup", "ns/ipc", "ns/uts", "ns/net", "ns/mnt"];

    private readonly int _pid;
    private readonly string _directory;
    private readonly KernelTable _status;

    /// <exception cref="IOException">The process has ended.</exception>
    public EnteredProcess(int pid)
    {
        // The descriptor stays with this process, even if another one gets its number.
        _directory = $"/proc/self/fd/{Open($"/proc/{pid}", LibC.OpenPathOnly)}";
        _pid = pid;
        _status = new(File.ReadAllText($"{_directory}/status"));
    }

    /// <exception cref="IOException">A step has failed, so the command must not run.</exception>
    public void Enter()
    {
        // Capabilities of another user namespace would be worth more in this one.
        ulong validCapabilities = Differs("ns/user") ? 0 : Capabilities.All;
        JoinControlGroups();
        CopyLimits();
        OomScore.TrySet(Environment.ProcessId, OomScore.Of(_pid));
        EnterNamespaces();
        LibC.SetFileMask(Convert.ToUInt32(_status.Values("Umask").FirstOrDefault("022"), 8));
        if (LibC.GetUser() == 0)
        {
            BecomeUser(SetOf("CapBnd") & validCapabilities, SetOf("CapAmb") & validCapabilities);
        }

        if (_status.Number("NoNewPrivs") == 1)
        {
            SystemError.Check(LibC.ProcessControl(Executor.SetNoNewPrivileges, 1, 0, 0, 0), "prctl");
        }
    }

    private static int Open(string path, int flags) => SystemError.Check(LibC.Open(path, flags | LibC.OpenCloseOnExec, 0), $"open {path}");

    private static void Demand(bool isDone, string step) => SystemError.Check(isDone ? 0 : -1, step);

    private bool Differs(string link) => new FileInfo($"{_directory}/{link}").LinkTarget != new FileInfo($"/proc/self/{link}").LinkTarget;

    private ulong SetOf(string name) => Convert.ToUInt64(_status.Values(name).FirstOrDefault("0"), 16);

    private uint[] IdsOf(string name) => [.. _status.Values(name).Select(id => Convert.ToUInt32(id, 10))];

    /// <summary>An ordinary user may be unable to move a process. The command then runs outside the limits of the unit.</summary>
    private void JoinControlGroups()
    {
        var mounts = new ControlGroupMounts();
        foreach (var group in mounts.GroupsOf(_pid).Except(mounts.GroupsOf(Environment.ProcessId)))
        {
            Executor.TryWrite(group.ProcessesFile, "0");
        }
    }

    /// <summary>The file has the resources in the order of their numbers. A limit that this process may not raise stays.</summary>
    private void CopyLimits()
    {
        ulong* limits = stackalloc ulong[2];
        foreach (var (resource, line) in File.ReadAllLines($"{_directory}/limits").Skip(1).Index())
        {
            string[] words = line[LimitColumn..].Split(' ', StringSplitOptions.RemoveEmptyEntries);
            limits[0] = (ulong?)KernelTable.ParseNumber(words[0]) ?? ulong.MaxValue;
            limits[1] = (ulong?)KernelTable.ParseNumber(words[1]) ?? ulong.MaxValue;
            LibC.SetLimit(resource, limits);
        }
    }

    private void EnterNamespaces()
    {
        // Everything is opened first, because the unit may have no /proc.
        int[] namespaces = [.. _namespaces.Where(Differs).Select(link => Open($"{_directory}/{link}", LibC.OpenRead))];
        int? root = Differs("root") || Differs("ns/mnt") ? Open($"{_directory}/root", LibC.OpenPathOnly) : null;
        int workingDirectory = Open($"{_directory}/cwd", LibC.OpenPathOnly);
        foreach (int descriptor in namespaces)
        {
            // A thread that shares its root directory with others cannot enter a mount namespace.
            Demand(LibC.SystemCall(Abi.Current.UnshareCall, CloneFileSystem, 0, 0, 0) == 0, "unshare");
            Demand(LibC.SystemCall(Abi.Current.SetNamespaceCall, descriptor, 0, 0, 0) == 0, "setns");
        }

        if (root is not null)
        {
            Demand(LibC.ChangeDirectory(root.Value) == 0 && LibC.ChangeRoot(".") == 0, "chroot");
        }

        SystemError.Check(LibC.ChangeDirectory(workingDirectory), "chdir");
    }

    private void BecomeUser(ulong bounding, ulong ambient)
    {
        uint user = IdsOf("Uid")[0];
        uint group = IdsOf("Gid")[0];
        uint[] groups = IdsOf("Groups");

        // Only the owner of a pipe or terminal can open it again as /dev/stdout.
        for (int stream = 0; stream <= 2; stream++)
        {
            LibC.ChangeOwner(stream, "", user, group, LibC.EmptyPath);
        }

        fixed (uint* first = groups)
        {
            SystemError.Check(LibC.SetGroups((nuint)groups.Length, first), "setgroups");
        }

        SystemError.Check(LibC.SetGroup(group, group, group), "setresgid");
        Demand(Capabilities.TryLimit(bounding) && Capabilities.TryKeepOverUserChange(), "prctl");
        Demand(LibC.SystemCall(Abi.Current.SetUserCall, (nint)user, (nint)user, (nint)user, 0) == 0, "setresuid");
        Demand(user == 0 || Capabilities.TryPassOn(ambient), "capset");
    }
}
