using System.Text.RegularExpressions;
using Coreutil.Benchmarks.Report;
using Coreutil.Tests.Shared;

namespace Coreutil.Benchmarks.Tools;

/// <summary>A measured program.</summary>
internal sealed record Contender(string Name, Role Role, params string[] Command)
{
    /// <summary>The directory with the upstream programs, if the caller has named one.</summary>
    public static string? Originals =>
        Environment.GetEnvironmentVariable("ORIGINALS") is { Length: > 0 } directory ? Path.GetFullPath(directory) : null;

    /// <summary>The binary of the latest release.</summary>
    public static string Release => Environment.GetEnvironmentVariable("COREUTIL_UPGRADE_FROM") is { } installed
        ? $"{installed}/usr/bin/coreutil"
        : throw new SkippedException("this clone lacks the commit of the latest release");

    public static Contender Ours(string applet) => new("coreutil", Role.Ours, Bench.Binary, applet);

    /// <summary>Debian has only etcd and etcdctl, so the path of another program does not exist.</summary>
    public static string DebiansProgram(string name) => CacheDirectory.Of($"etcd-3.4/usr/bin/{name}");

    public static Contender[] Etcds(Bench bench) => Find(bench, "etcd");

    /// <summary>Returns our applet, and the program with its name from ORIGINALS. Without ORIGINALS the peer is Debian's.</summary>
    public static Contender[] Find(Bench bench, string name)
    {
        string? original = Originals is { } originals
            ? Directory.GetFiles(originals, name).Concat(Directory.GetFiles(originals, $"{name}-*")).FirstOrDefault()
            : null;
        string program = original ?? DebiansProgram(name);
        if (VersionOf(bench, program) is not { } version)
        {
            return [Ours(name)];
        }

        string[] flags = name == "etcd" && version.StartsWith('3') ? ["--enable-v2"] : [];
        return [Ours(name), new($"{(original is null ? "Debian's " : "")}{name} {version}", Role.Peer, [program, .. flags])];
    }

    /// <summary>Returns null if the program is missing, or is only a link to coreutil.</summary>
    public static string? VersionOf(Bench bench, string program)
    {
        var file = new FileInfo(program);
        if (!file.Exists || Path.GetFileName(file.LinkTarget) == "coreutil")
        {
            return null;
        }

        return Regex.Match(bench.Run(program, "--version"), @"\d+\.\d+\.\d+").Value;
    }
}
