using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Exec;

/// <summary>Sets of capabilities (capabilities(7)), one bit for each. All methods but <see cref="Parse"/> change the calling thread.</summary>
public static unsafe class Capabilities
{
    public const ulong All = ulong.MaxValue;

    private const int ReadBounding = 23;
    private const int DropBounding = 24;
    private const int KeepOverUserChange = 8;
    private const int ChangeAmbient = 47;
    private const int RaiseAmbient = 2;

    /// <summary>_LINUX_CAPABILITY_VERSION_3: two words of 32 bits for each of the three sets.</summary>
    private const uint Version = 0x20080522;

    /// <summary>Sorted by number.</summary>
    private static readonly string[] _names =
    [
        "CHOWN", "DAC_OVERRIDE", "DAC_READ_SEARCH", "FOWNER", "FSETID", "KILL", "SETGID", "SETUID", "SETPCAP", "LINUX_IMMUTABLE", "NET_BIND_SERVICE", "NET_BROADCAST",
        "NET_ADMIN", "NET_RAW", "IPC_LOCK", "IPC_OWNER", "SYS_MODULE", "SYS_RAWIO", "SYS_CHROOT", "SYS_PTRACE", "SYS_PACCT", "SYS_ADMIN", "SYS_BOOT", "SYS_NICE",
        "SYS_RESOURCE", "SYS_TIME", "SYS_TTY_CONFIG", "MKNOD", "LEASE", "AUDIT_WRITE", "AUDIT_CONTROL", "SETFCAP", "MAC_OVERRIDE", "MAC_ADMIN", "SYSLOG", "WAKE_ALARM",
        "BLOCK_SUSPEND", "AUDIT_READ", "PERFMON", "BPF", "CHECKPOINT_RESTORE",
    ];

    /// <summary>Returns the set with one capability. Returns null if there is no such capability.</summary>
    public static ulong? Parse(string name) =>
        name.StartsWith("CAP_", StringComparison.OrdinalIgnoreCase) && Array.FindIndex(_names, known => known.Equals(name[4..], StringComparison.OrdinalIgnoreCase)) is var number and >= 0
            ? 1UL << number
            : null;

    /// <summary>Limits the capabilities of every program that this thread executes.</summary>
    public static bool TryLimit(ulong allowed)
    {
        for (int number = 0; number < _names.Length; number++)
        {
            // The kernel may not know the newest ones.
            if ((allowed & (1UL << number)) == 0 && LibC.ProcessControl(ReadBounding, number, 0, 0, 0) == 1 && LibC.ProcessControl(DropBounding, number, 0, 0, 0) != 0)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Keeps the capabilities when the user changes. Otherwise the change would remove all of them.</summary>
    public static bool TryKeepOverUserChange() => LibC.ProcessControl(KeepOverUserChange, 1, 0, 0, 0) == 0;

    /// <summary>Gives these capabilities to the program that this thread executes, even if its user is not root.</summary>
    public static bool TryPassOn(ulong set)
    {
        uint* header = stackalloc uint[] { Version, 0 };
        var (low, high) = ((uint)set, (uint)(set >> 32));
        uint* sets = stackalloc uint[] { low, low, low, high, high, high };
        bool isDone = LibC.SystemCall(Abi.Current.SetCapabilitiesCall, (nint)header, (nint)sets, 0, 0) == 0;
        for (int number = 0; number < _names.Length; number++)
        {
            isDone &= (set & (1UL << number)) == 0 || LibC.ProcessControl(ChangeAmbient, RaiseAmbient, number, 0, 0) == 0;
        }

        return isDone;
    }
}
