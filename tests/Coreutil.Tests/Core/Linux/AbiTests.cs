using System.Diagnostics;
using System.Globalization;
using System.Reflection;
using System.Runtime.InteropServices;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Terminals;
using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Mounts;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Core.Linux;

/// <summary>clang compares the numbers and layouts that coreutil assumes with the C headers of each architecture.</summary>
[SystemTest]
public sealed class AbiTests
{
    private static readonly string[] _headers =
    [
        "errno.h", "fcntl.h", "signal.h", "spawn.h", "stddef.h", "termios.h", "net/if.h", "sys/epoll.h", "sys/inotify.h", "sys/ioctl.h",
        "sys/prctl.h", "sys/resource.h", "sys/socket.h", "sys/stat.h", "sys/syscall.h", "sys/wait.h", "linux/auto_dev-ioctl.h",
    ];

    /// <summary>The C expression for each number of <see cref="Abi"/>.</summary>
    private static readonly Dictionary<string, string> _differing = new()
    {
        [nameof(Abi.OpenDirectoryOnly)] = "O_DIRECTORY",
        [nameof(Abi.OpenWithoutFollowing)] = "O_NOFOLLOW",
        [nameof(Abi.SignalActionCall)] = "SYS_rt_sigaction",
        [nameof(Abi.SetUserCall)] = "SYS_setresuid",
        [nameof(Abi.SetCapabilitiesCall)] = "SYS_capset",
        [nameof(Abi.UnshareCall)] = "SYS_unshare",
        [nameof(Abi.SetNamespaceCall)] = "SYS_setns",
        [nameof(Abi.EpollEventSize)] = "sizeof(struct epoll_event)",
        [nameof(Abi.EpollDataOffset)] = "offsetof(struct epoll_event, data)",
    };

    /// <summary>The C expression for each constant of <see cref="LibC"/>.</summary>
    private static readonly Dictionary<string, string> _common = new()
    {
        [nameof(LibC.Interrupted)] = "EINTR",
        [nameof(LibC.NoChild)] = "ECHILD",
        [nameof(LibC.PidOpenCall)] = "SYS_pidfd_open",
        [nameof(LibC.CloseRangeCall)] = "SYS_close_range",
        [nameof(LibC.PollIn)] = "EPOLLIN",
        [nameof(LibC.PollPriority)] = "EPOLLPRI",
        [nameof(LibC.OpenRead)] = "O_RDONLY",
        [nameof(LibC.OpenReadWrite)] = "O_RDWR",
        [nameof(LibC.OpenForWriting)] = "O_WRONLY | O_RDWR",
        [nameof(LibC.OpenCreate)] = "O_CREAT",
        [nameof(LibC.OpenWriteCreate)] = "O_WRONLY | O_CREAT",
        [nameof(LibC.OpenAppendCreate)] = "O_WRONLY | O_CREAT | O_APPEND",
        [nameof(LibC.OpenPathOnly)] = "O_PATH",
        [nameof(LibC.OpenTruncate)] = "O_TRUNC",
        [nameof(LibC.OpenCloseOnExec)] = "O_CLOEXEC",
        [nameof(LibC.OpenNonBlocking)] = "O_NONBLOCK",
        [nameof(LibC.DuplicateFrom)] = "F_DUPFD",
        [nameof(LibC.DuplicateCloseOnExec)] = "F_DUPFD_CLOEXEC",
        [nameof(LibC.SetDescriptorFlags)] = "F_SETFD",
        [nameof(LibC.CloseOnExecFlag)] = "FD_CLOEXEC",
        [nameof(LibC.BytesToRead)] = "FIONREAD",
        [nameof(LibC.WorkingDirectory)] = "AT_FDCWD",
        [nameof(LibC.EmptyPath)] = "AT_EMPTY_PATH",
        [nameof(LibC.TryAgain)] = "EAGAIN",
        [nameof(LibC.BrokenPipe)] = "EPIPE",
        [nameof(LibC.SignalHangUp)] = "SIGHUP",
        [nameof(LibC.SignalKill)] = "SIGKILL",
        [nameof(LibC.SignalBrokenPipe)] = "SIGPIPE",
        [nameof(LibC.SignalTerminate)] = "SIGTERM",
        [nameof(LibC.SignalChild)] = "SIGCHLD",
        [nameof(LibC.BlockSignals)] = "SIG_BLOCK",
        [nameof(LibC.UnblockSignals)] = "SIG_UNBLOCK",
        [nameof(LibC.WaitAll)] = "P_ALL",
        [nameof(LibC.WaitProcess)] = "P_PID",
        [nameof(LibC.WaitExited)] = "WEXITED",
        [nameof(LibC.WaitNoWait)] = "WNOWAIT",
        [nameof(LibC.WaitNoHang)] = "WNOHANG",
        [nameof(LibC.SetChildSubreaper)] = "PR_SET_CHILD_SUBREAPER",
        [nameof(LibC.DoNotWait)] = "MSG_DONTWAIT",
        [nameof(LibC.SpawnSetProcessGroup)] = "POSIX_SPAWN_SETPGROUP",
        [nameof(LibC.SpawnSetSignalDefault)] = "POSIX_SPAWN_SETSIGDEF",
        [nameof(LibC.SpawnSetSignalMask)] = "POSIX_SPAWN_SETSIGMASK",
        [nameof(LibC.SpawnSetSession)] = "POSIX_SPAWN_SETSID",
    };

    /// <summary>The constants of other classes that are of a kind in which architectures of Linux differ.</summary>
    private static readonly (Type Owner, string Name, string Expression)[] _private =
    [
        (typeof(PosixSpawn), "FileActionsSize", "sizeof(posix_spawn_file_actions_t)"),
        (typeof(PosixSpawn), "AttributesSize", "sizeof(posix_spawnattr_t)"),
        (typeof(PosixSpawn), "SignalSetSize", "sizeof(sigset_t)"),
        (typeof(HeldPath), "MustBeNew", "O_EXCL"),
        (typeof(HeldPath), "OpenHowCall", "SYS_openat2"),
        (typeof(HeldPath), "NoSuchCall", "ENOSYS"),
        (typeof(HeldPath), "TooManyLinks", "ELOOP"),
        (typeof(FileStatus), "SizeOfStatus", "sizeof(struct statx)"),
        (typeof(FileStatus), "UserOffset", "offsetof(struct statx, stx_uid)"),
        (typeof(FileStatus), "GroupOffset", "offsetof(struct statx, stx_gid)"),
        (typeof(FileStatus), "ModeOffset", "offsetof(struct statx, stx_mode)"),
        (typeof(FileStatus), "InodeOffset", "offsetof(struct statx, stx_ino)"),
        (typeof(WindowSize), "ReadRequest", "TIOCGWINSZ"),
        (typeof(WindowSize), "WriteRequest", "TIOCSWINSZ"),
        (typeof(PseudoTerminal), "NotControlling", "O_NOCTTY"),
        (typeof(PseudoTerminal), "LockRequest", "TIOCSPTLCK"),
        (typeof(PseudoTerminal), "NumberRequest", "TIOCGPTN"),
        (typeof(RawMode), "Now", "TCSANOW"),
        (typeof(RawMode), "Size", "sizeof(struct termios)"),
        (typeof(PasswordPrompt), "Echo", "ECHO"),
        (typeof(PasswordPrompt), "Now", "TCSANOW"),
        (typeof(PasswordPrompt), "LocalFlags", "offsetof(struct termios, c_lflag)"),
        (typeof(PasswordPrompt), "Size", "(sizeof(struct termios) + 7) / 8 * 8"),
        (typeof(LocalSockets), "Level", "SOL_SOCKET"),
        (typeof(LocalSockets), "Stream", "SOCK_STREAM"),
        (typeof(LocalSockets), "ReceiveTimeout", "SO_RCVTIMEO"),
        (typeof(LocalSockets), "PassCredentials", "SO_PASSCRED"),
        (typeof(LocalSockets), "HeaderSize", "sizeof(struct cmsghdr)"),
        (typeof(OpenFiles), "Resource", "RLIMIT_NOFILE"),
        (typeof(PrivateNetwork), "ReadFlags", "SIOCGIFFLAGS"),
        (typeof(PrivateNetwork), "SetFlags", "SIOCSIFFLAGS"),
        (typeof(AutofsMount), "PacketSize", "sizeof(struct autofs_v5_packet)"),
        (typeof(AutofsMount), "TokenAt", "offsetof(struct autofs_v5_packet, wait_queue_token)"),
        (typeof(AutofsMount), "ProcessAt", "offsetof(struct autofs_v5_packet, pid)"),
    ];

    /// <summary>The layouts that ChildWatch, PrivateNetwork, PathWatch and AutofsMount use without a named constant.</summary>
    private static readonly string[] _layouts =
    [
        "sizeof(siginfo_t) == 128", "offsetof(siginfo_t, si_code) == 8", "offsetof(siginfo_t, si_pid) == 16",
        "offsetof(siginfo_t, si_status) == 24", "sizeof(struct ifreq) == 40", "offsetof(struct ifreq, ifr_flags) == 16",
        "sizeof(struct inotify_event) == 16", "sizeof(struct timeval) == 16", "AUTOFS_DEV_IOCTL_READY == 0xC0189376",
        "SOCK_CLOEXEC == O_CLOEXEC", "IN_NONBLOCK == O_NONBLOCK",
    ];

    [Theory]
    [InlineData("x86_64", "amd64")]
    [InlineData("aarch64", "arm64")]
    public async Task The_numbers_and_layouts_are_those_of_the_C_headers(string processor, string debianName)
    {
        var abi = debianName == Abi.X64.GoName ? Abi.X64 : Abi.Arm64;

        Assert.Equal("", await CompileAsync(processor, debianName, Claims(abi)));
    }

    [Fact]
    public async Task The_headers_of_arm64_contradict_each_number_of_x86_64()
    {
        string errors = await CompileAsync("aarch64", "arm64", Claims(Abi.X64));

        Assert.All(_differing.Values, expression => Assert.Contains($"({expression}) ==", errors, StringComparison.Ordinal));
    }

    [Fact]
    public void Each_system_call_by_number_has_a_number_that_these_tests_compare()
    {
        string[] compared = [.. _differing.Keys, .. _common.Keys, .. _private.Select(row => row.Name)];

        string[] used =
        [
            .. Repository.Sources("src").SelectMany(path => File.ReadAllText(path).Split("LibC.SystemCall(").Skip(1))
                .Select(arguments => arguments.Split(',')[0].Split('.')[^1]),
        ];

        Assert.NotEmpty(used);
        Assert.Empty(used.Except(compared));
    }

    private static IEnumerable<string> Claims(Abi abi)
    {
        var differing = typeof(Abi).GetProperties().Where(property => property.PropertyType.IsPrimitive)
            .Select(property => Claim(ExpressionFor(_differing, property.Name), property.GetValue(abi)));
        var common = Constants(typeof(LibC)).Where(field => field.FieldType.IsPrimitive)
            .Select(field => Claim(ExpressionFor(_common, field.Name), field.GetRawConstantValue()));
        var others = _private
            .Select(row => Claim(row.Expression, Constants(row.Owner).Single(field => field.Name == row.Name).GetRawConstantValue()));
        string[] message =
        [
            Claim("sizeof(struct msghdr)", Marshal.SizeOf<LibC.MessageHeader>()),
            Claim("offsetof(struct msghdr, msg_iovlen)", Marshal.OffsetOf<LibC.MessageHeader>(nameof(LibC.MessageHeader.PartCount))),
            Claim("offsetof(struct msghdr, msg_flags)", Marshal.OffsetOf<LibC.MessageHeader>(nameof(LibC.MessageHeader.Flags))),
        ];
        return [.. differing, .. common, .. others, .. message, .. _layouts];
    }

    private static string ExpressionFor(Dictionary<string, string> table, string name)
    {
        Assert.True(table.ContainsKey(name), $"add the C name of {name} to AbiTests");
        return table[name];
    }

    private static IEnumerable<FieldInfo> Constants(Type owner) =>
        owner.GetFields(BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic).Where(field => field.IsLiteral);

    private static string Claim(string expression, object? value) =>
        string.Create(CultureInfo.InvariantCulture, $"({expression}) == {value}");

    /// <summary>Returns the errors of the compiler.</summary>
    private static async Task<string> CompileAsync(string processor, string debianName, IEnumerable<string> claims)
    {
        string[] search = debianName == Abi.Current.GoName
            ? []
            : ["-nostdlibinc", "-isystem", PeerFiles.Cached($"headers/usr/{processor}-linux-gnu/include")];
        string[] arguments = [$"--target={processor}-linux-gnu", .. search, "-D_GNU_SOURCE", "-fsyntax-only", "-xc", "-"];
        using var clang = Process.Start(new ProcessStartInfo(PeerFiles.Command("clang"), arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardError = true,
        })!;
        var lines = _headers.Select(header => $"#include <{header}>").Concat(claims.Select(claim => $"_Static_assert({claim}, \"\");"));
        await clang.StandardInput.WriteAsync(string.Join('\n', lines).AsMemory(), TestContext.Current.CancellationToken);
        clang.StandardInput.Close();
        string errors = await clang.StandardError.ReadToEndAsync(TestContext.Current.CancellationToken);
        await clang.WaitForExitAsync(TestContext.Current.CancellationToken);
        Assert.Equal(errors.Length > 0, clang.ExitCode != 0);
        return errors;
    }
}
