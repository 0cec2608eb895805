using System.Collections.Immutable;
using System.IO.Enumeration;
using System.Net;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Mounts;

namespace Coreutil.Supervisor.Loading;

/// <summary>One Condition…= or Assert…= line: <c>ConditionPathExists=|!/etc/x</c>.</summary>
/// <param name="Kind">The setting's name without Condition or Assert.</param>
/// <param name="Argument">The value that is tested.</param>
/// <param name="IsTriggering">True for a line with a bar. One of these lines must hold.</param>
/// <param name="IsNegated">True for a line with an exclamation mark. It holds if the test fails.</param>
public sealed record UnitCondition(string Kind, string Argument, bool IsTriggering, bool IsNegated)
{
    /// <summary>Separates the marks from the argument. Specifiers in the argument are not expanded yet.</summary>
    public static UnitCondition Parse(string kind, string value)
    {
        bool isTriggering = value.StartsWith('|');
        string rest = isTriggering ? value[1..].TrimStart() : value;
        bool isNegated = rest.StartsWith('!');
        return new(kind, isNegated ? rest[1..].TrimStart() : rest, isTriggering, isNegated);
    }
}

/// <summary>The tests of systemd.unit(5), "Conditions and Asserts", that a host without systemd can answer.</summary>
public static class UnitConditions
{
    /// <summary>
    /// Returns the first condition that is not met, or null if all are met. All plain conditions must hold, and one of the triggering ones if there are any.
    /// </summary>
    public static UnitCondition? FirstUnmet(ImmutableArray<UnitCondition> conditions)
    {
        var triggering = conditions.Where(condition => condition.IsTriggering);
        return conditions.FirstOrDefault(condition => !condition.IsTriggering && !Holds(condition)) ?? (triggering.Any(Holds) ? null : triggering.FirstOrDefault());
    }

    private static bool Holds(UnitCondition condition) => Test(condition.Kind, condition.Argument) != condition.IsNegated;

    private static bool Test(string kind, string argument) => kind switch
    {
        "PathExists" => Path.Exists(argument),
        "PathExistsGlob" => HostPaths.IsAnyMatching(argument),
        "PathIsDirectory" => Directory.Exists(argument),
        "PathIsSymbolicLink" => new FileInfo(argument).LinkTarget is not null,
        "PathIsMountPoint" => MountTable.IsMountPoint(argument),
        "PathIsReadWrite" => MountTable.IsWritable(argument),
        "DirectoryNotEmpty" => HostPaths.HoldsAnything(argument),
        "FileNotEmpty" => new FileInfo(argument) is { Exists: true, Length: > 0 },
        "FileIsExecutable" => new FileInfo(argument) is { Exists: true } file
            && (file.UnixFileMode & (UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute)) != 0,
        "Host" => FileSystemName.MatchesSimpleExpression(argument, Dns.GetHostName()) || argument == ReadFirst("/etc/machine-id"),
        "User" => argument is "root" or "0" or "@system",
        "Group" => argument is "root" or "0",
        "Architecture" => argument == Abi.Current.SystemdName || argument == "native",
        "Virtualization" => IsVirtual(argument),
        "KernelVersion" => argument.Split(' ', StringSplitOptions.RemoveEmptyEntries).All(CompareKernel),
        "KernelCommandLine" => ReadFirst("/proc/cmdline").Split(' ').Any(word => word == argument || word.StartsWith($"{argument}=", StringComparison.Ordinal)),
        "ACPower" => argument is "yes" or "true" or "1",
        "FirstBoot" => argument is "no" or "false" or "0",
        "Environment" => argument.Split('=', 2) is var pair && Environment.GetEnvironmentVariable(pair[0]) is { } value && (pair.Length == 1 || pair[1] == value),
        // A condition that cannot be tested here counts as met. Otherwise unitd would skip a unit that runs under systemd.
        _ => true,
    };

    private static bool IsVirtual(string argument)
    {
        bool isContainer = File.Exists("/run/systemd/container") || File.Exists("/.dockerenv") || ReadFirst("/proc/1/environ").Contains("container=", StringComparison.Ordinal);
        return argument switch
        {
            "yes" or "true" or "1" or "container" => isContainer,
            "no" or "false" or "0" => !isContainer,
            "vm" => false,
            var name => isContainer && ReadFirst("/run/systemd/container") == name,
        };
    }

    /// <summary>Tests an operator with a version, or a pattern for the kernel's release.</summary>
    private static bool CompareKernel(string wanted)
    {
        string release = ReadFirst("/proc/sys/kernel/osrelease");
        string version = wanted.TrimStart('<', '>', '=', '!');
        int order = CompareVersions(release, version);
        return wanted[..^version.Length] switch
        {
            "<" => order < 0,
            "<=" => order <= 0,
            ">" => order > 0,
            ">=" => order >= 0,
            "=" or "==" => order == 0,
            "!=" or "<>" => order != 0,
            _ => FileSystemName.MatchesSimpleExpression(wanted, release),
        };
    }

    private static int CompareVersions(string left, string right)
    {
        int[] leftNumbers = Numbers(left);
        int[] rightNumbers = Numbers(right);
        for (int i = 0; i < rightNumbers.Length; i++)
        {
            int order = (i < leftNumbers.Length ? leftNumbers[i] : 0).CompareTo(rightNumbers[i]);
            if (order != 0)
            {
                return order;
            }
        }

        return 0;

        static int[] Numbers(string version) =>
            [.. version.Split('-')[0].Split('.').Select(part => int.TryParse(part, System.Globalization.NumberStyles.None, System.Globalization.CultureInfo.InvariantCulture, out int number) ? number : 0)];
    }

    private static string ReadFirst(string path) => SmallFile.TryReadText(path)?.Split('\n')[0] ?? "";
}
