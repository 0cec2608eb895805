using System.Collections.Concurrent;
using System.Text.RegularExpressions;
using Coreutil.Tests.Shared.Users;

namespace Coreutil.FunctionalTests.Users;

/// <summary>Does everything on two clusters at once: this tree's, which the user sees, and that of an earlier release.</summary>
internal sealed partial class MirroredCluster(NodeCluster own, NodeCluster earlier) : IUserCluster
{
    private bool _haveParted;
    private bool _wasInterrupted;

    /// <summary>The commands that have succeeded only with the earlier release, each with this tree's output.</summary>
    public ConcurrentQueue<string> Refused { get; } = [];

    /// <summary>The commands that have succeeded only with this tree, each with the earlier output.</summary>
    public ConcurrentQueue<string> Gained { get; } = [];

    public IReadOnlyList<string> Machines => own.Machines;

    public string Folder => FolderOf(own);

    public string Store => own.Store;

    public string Programs => own.Programs;

    public bool HasContainers => false;

    public async Task<(int Exit, string Output)> FleetctlAsync(string line, TimeSpan timeout)
    {
        CopyFiles();

        // The snapshots of the two have different IDs, and the user always names the newest one.
        var then = earlier.FleetctlAsync(Snapshot().Replace(Translate(line), ""), timeout);
        var now = await own.FleetctlAsync(line, timeout);
        var (exit, output) = await then;
        bool isByChance = IsAccident(exit, output) || IsAccident(now.Exit, now.Output);
        _wasInterrupted = now.Exit == UserSession.Interrupted;
        _haveParted |= exit != now.Exit && isByChance;
        if (_haveParted)
        {
            return now;
        }

        if (exit == 0 && now.Exit != 0 && !CorrectsFalseSuccess(now.Output))
        {
            Refused.Enqueue($"{line}\n{now.Output}");
        }
        else if (exit != 0 && now.Exit == 0)
        {
            Gained.Enqueue($"{line}\n{output}");
        }

        return now;
    }

    public Task PauseAsync(TimeSpan pause) => own.PauseAsync(pause);

    public Task CutPowerAsync(string machine) => Task.WhenAll(own.CutPowerAsync(machine), earlier.CutPowerAsync(machine));

    public Task BootAsync(string machine) => Task.WhenAll(own.BootAsync(machine), earlier.BootAsync(machine));

    public Task<ListedUnit[]> ListUnitsAsync() => own.ListUnitsAsync();

    public ProgramStart[] ListStarts() => own.ListStarts();

    public Task<int[]> VisitAsync(string host, bool hasPassword) => own.VisitAsync(host, hasPassword);

    [GeneratedRegex(" --snapshot [0-9a-f]+")]
    private static partial Regex Snapshot();

    [GeneratedRegex("cannot listen on localhost:[0-9]+: Address already in use")]
    private static partial Regex TakenPort();

    [GeneratedRegex(@"^Unit (\S+\.service) .*: see 'fleetctl why ", RegexOptions.Multiline)]
    private static partial Regex DownService();

    [GeneratedRegex(@"has succeeded, and is removing units|no backup, restore or move of \S+ is under way")]
    private static partial Regex LateAbort();

    private static string FolderOf(NodeCluster cluster) => Directory.CreateDirectory($"{cluster.Folder}/user").FullName;

    /// <summary>An accident is no refusal, and parts the clusters if it hits only one. The session notices a hung command.</summary>
    private bool IsAccident(int exit, string output)
    {
        if (exit == 0)
        {
            return false;
        }

        // An interrupted operation goes on at its own pace in each cluster, so its abort may come too late in one.
        bool isLateAbort = _wasInterrupted && LateAbort().IsMatch(output);

        // Another node may have opened a port of Connect=, because all share one loopback.
        return exit == UserSession.Interrupted || isLateAbort || TakenPort().IsMatch(output);
    }

    /// <summary>The command has failed only for services that stay down, and the earlier release does not run them either.</summary>
    private bool CorrectsFalseSuccess(string output)
    {
        string[] down = [.. DownService().Matches(output).Select(line => line.Groups[1].Value)];
        if (down.Length == 0 || output.Has("Error"))
        {
            return false;
        }

        return !earlier.ListStarts().Any(start => start.State == ProgramState.Running && down.Contains(start.Unit));
    }

    private string Translate(string text) => text.Replace(own.Folder, earlier.Folder, StringComparison.Ordinal);

    /// <summary>Leaves unchanged files alone, because another command may be reading them.</summary>
    private void CopyFiles()
    {
        string[] paths = Directory.GetFiles(Folder, "*", SearchOption.AllDirectories);
        string[] copies = Directory.GetFiles(FolderOf(earlier), "*", SearchOption.AllDirectories);
        copies.Except(paths.Select(Translate)).ToList().ForEach(File.Delete);
        foreach (string path in paths)
        {
            var (copy, text) = (Translate(path), Translate(File.ReadAllText(path)));
            if (!File.Exists(copy) || File.ReadAllText(copy) != text)
            {
                Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
                File.WriteAllText(copy, text);
            }
        }
    }
}
