using System.Net;
using Coreutil.Cluster.Join;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;
using Coreutil.Core.Linux;

namespace Coreutil.Cluster.Checks;

/// <summary>Judges what a join or the command <c>check</c> has found.</summary>
internal static class CheckRules
{
    private const long Mebibyte = 1024 * 1024;
    private const long LittleSpace = 1024 * Mebibyte;
    private const long NoSpace = 128 * Mebibyte;

    private static readonly TimeSpan _largestSkew = TimeSpan.FromSeconds(2);

    /// <summary>The timer makes a backup each day, at a varying time.</summary>
    private static readonly TimeSpan _oldestBackup = TimeSpan.FromDays(2);

    public static CheckResult OfAddress(IPAddress address, bool isLocal, bool wasLocal, string applet)
    {
        if (isLocal || !wasLocal)
        {
            return new("address", Level.Ok, isLocal ? $"this machine has {address}" : $"{address} is taken for the address of a router");
        }

        string remedy = $"bring it back, or run 'coreutil {applet} --address NEW'";
        return new("address", Level.Critical, $"this machine no longer has the address {address}: {remedy}");
    }

    public static CheckResult OfMachineId(string known, string present) => known == present
        ? new("identity", Level.Ok, $"the machine ID is {present}")
        : new("identity", Level.Critical, $"the machine ID has changed from {known} to {present}: put the old one back, or join again");

    public static CheckResult OfPortsThere(string other, string[] closed) => closed.Length == 0
        ? new("ports", Level.Ok, $"this machine reaches {other}")
        : new("ports", Level.Warning, $"this machine cannot connect to {List(closed)}: open the port there, or start that machine");

    public static CheckResult OfPortsHere(MemberView view) => view.ClosedPorts.Length == 0
        ? new("ports", Level.Ok, $"{view.Member.Address} reaches this machine")
        : new("ports", Level.Critical, $"{view.Member.Address} cannot connect to {List(view.ClosedPorts)}: open the port on this machine");

    /// <summary>The member has read its clock between the two times, so a slow answer is no skew.</summary>
    public static CheckResult OfClock(MemberView view, DateTimeOffset sent, DateTimeOffset received)
    {
        var (skew, side) = view.Time < sent ? (sent - view.Time, "ahead of") : (view.Time - received, "behind");
        if (skew <= _largestSkew)
        {
            return new("clock", Level.Ok, $"the clock agrees with {view.Member.Address}");
        }

        return new("clock", Level.Warning, $"the clock is {Show(skew)} {side} {view.Member.Address}: switch NTP on for both machines");
    }

    public static CheckResult OfVersion(string machines, string version)
    {
        if (version == ProgramVersion.Current)
        {
            return new("version", Level.Ok, $"{version} runs on {machines}");
        }

        string other = version.Length > 0 ? version : "an earlier release";
        return new("version", Level.Warning, $"{other} runs on {machines}, and this is {ProgramVersion.Current}: finish the upgrade");
    }

    /// <param name="hasMember">Only a member of etcd protects keys.</param>
    public static CheckResult OfProtection(MemberView view, Protection own, bool hasMember)
    {
        const string Remedy = "give all machines the same ETCD_PROTECTED_KEYS and FLEET_FENCE, which setup's --fence sets";
        var missing = (hasMember ? view.Protection : view.Protection with { Keys = [] }).Beyond(own);
        return missing.IsNone
            ? new("protection", Level.Ok, $"this machine has all protection of {view.Member.Address}")
            : new("protection", Level.Warning, $"this machine lacks {missing}, which {view.Member.Address} has: {Remedy}");
    }

    public static CheckResult OfIngress(string? error) => error is null
        ? new("ingress", Level.Ok, "the ingress runs")
        : new("ingress", Level.Critical, $"the ingress does not run ({error}): free its ports, or see the log of fleetd");

    public static CheckResult OfSpace(string directory, long freeBytes)
    {
        string free = $"{directory} has {freeBytes / Mebibyte} MiB free";
        return freeBytes >= LittleSpace
            ? new("disk", Level.Ok, free)
            : new("disk", freeBytes < NoSpace ? Level.Critical : Level.Warning, $"{free}: delete files there, or enlarge its disk");
    }

    /// <param name="directory">fleetd's <c>fetch_dir</c>, without links.</param>
    /// <param name="mounts">A later mount hides the earlier ones at its place.</param>
    public static CheckResult OfPrograms(string directory, IEnumerable<MountEntry> mounts)
    {
        const string Remedy = "mount it with exec, or set fetch_dir to another place";
        var mount = mounts.Where(one => one.Contains(directory)).OrderBy(one => one.Point.Length).LastOrDefault();
        return mount is not null && mount.Options.Split(',').Contains("noexec")
            ? new("noexec", Level.Warning, $"{mount.Point} is mounted noexec, so no program of Fetch= can run from {directory}: {Remedy}")
            : new("noexec", Level.Ok, $"programs can run from {directory}");
    }

    /// <param name="age">Null if this machine has made none.</param>
    public static CheckResult OfBackup(TimeSpan? age, string applet)
    {
        string found = age is { } known ? $"the last backup is {Show(known)} old" : "this machine has made no backup";
        return age <= _oldestBackup
            ? new("backup", Level.Ok, found)
            : new("backup", Level.Warning, $"{found}: run 'coreutil {applet} backup'");
    }

    private static string List(string[] ports) => string.Join(" and ", ports);

    private static string Show(TimeSpan span) => GoDuration.Format(TimeSpan.FromSeconds(Math.Round(span.TotalSeconds)));
}
