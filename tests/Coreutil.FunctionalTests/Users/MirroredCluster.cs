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

        // An interrupted operation goes on at its own pace in each cluster, so the next command may meet it at different steps.
        bool isByChance = _wasInterrupted || IsAccident(exit, output) || IsAccident(now.Exit, now.Output);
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

    /// <summary>
    /// An accident is no refusal, and the clusters differ if it has hit only one. It is the user's Ctrl-C, or a port of <c>Connect=</c>
    /// that another node has opened, because all share one loopback. The session notices a command that hangs.
    /// </summary>
    private static bool IsAccident(int exit, string output) =>
        exit == UserSession.Interrupted || (exit != 0 && TakenPort().IsMatch(output));

    private static string FolderOf(NodeCluster cluster) => Directory.CreateDirectory($"{cluster.Folder}/user").FullName;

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
