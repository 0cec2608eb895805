using System.Runtime.InteropServices;

namespace Coreutil.Core.Linux;

/// <summary>
/// All names, numbers and layouts that differ between the architectures. A constant anywhere else must be the same on each of them.
/// AbiTests compares the values with the C headers.
/// </summary>
public sealed class Abi
{
    public static Abi X64 { get; } = new()
    {
        SystemdName = "x86-64",
        GoName = "amd64",
        OpenDirectoryOnly = 0x10000,
        OpenWithoutFollowing = 0x20000,
        SignalActionCall = 13,
        SetUserCall = 117,
        SetCapabilitiesCall = 126,
        UnshareCall = 272,
        SetNamespaceCall = 308,
        EpollEventSize = 12,
        EpollDataOffset = 4,
    };

    public static Abi Arm64 { get; } = new()
    {
        SystemdName = "arm64",
        GoName = "arm64",
        OpenDirectoryOnly = 0x4000,
        OpenWithoutFollowing = 0x8000,
        SignalActionCall = 134,
        SetUserCall = 147,
        SetCapabilitiesCall = 91,
        UnshareCall = 97,
        SetNamespaceCall = 268,
        EpollEventSize = 16,
        EpollDataOffset = 8,
    };

    public static Abi Current => RuntimeInformation.ProcessArchitecture switch
    {
        Architecture.X64 => X64,
        Architecture.Arm64 => Arm64,
        var other => throw new PlatformNotSupportedException($"coreutil runs on x86-64 and arm64, not on {other}"),
    };

    /// <summary>The name in <c>ConditionArchitecture=</c> and for the specifier <c>%a</c>.</summary>
    public required string SystemdName { get; init; }

    public required string GoName { get; init; }

    public required int OpenDirectoryOnly { get; init; }

    public required int OpenWithoutFollowing { get; init; }

    public required nint SignalActionCall { get; init; }

    public required nint SetUserCall { get; init; }

    public required nint SetCapabilitiesCall { get; init; }

    public required nint UnshareCall { get; init; }

    public required nint SetNamespaceCall { get; init; }

    public required int EpollEventSize { get; init; }

    public required int EpollDataOffset { get; init; }
}
