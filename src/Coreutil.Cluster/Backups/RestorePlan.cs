using System.Text.Json;
using System.Text.Json.Serialization;
using Coreutil.Cluster.Join;
using Coreutil.Core.Files;
using Coreutil.Fleet.Recovery;

namespace Coreutil.Cluster.Backups;

/// <summary>What becomes of another machine of the restored cluster.</summary>
public enum Fate
{
    /// <summary>A member. Its key is revoked, and its units move.</summary>
    Revoked,

    /// <summary>A worker that does not answer. Its units move.</summary>
    Forgotten,

    /// <summary>The machine runs, keeps its units, and accepts the restored cluster.</summary>
    Continues,

    /// <summary>A worker that runs and keeps its units, but does not know the restored member.</summary>
    Stranded,
}

/// <summary>The lists after the sticky units are null in the plan of an earlier release.</summary>
public sealed record OtherMachine(
    string Id,
    string Address,
    Fate Fate,
    string[] StickyUnits,
    string[]? StrictUnits = null,
    string[]? BackedUpUnits = null,
    string[][]? Groups = null)
{
    internal static OtherMachine Of(RecordedMachine known, Fate fate) =>
        new(known.Id, known.Address, fate, [.. known.StickyUnits], [.. known.StrictUnits], [.. known.BackedUpUnits], [.. known.Groups]);
}

/// <param name="ClosedSecrets">The names of the secrets that no key opens.</param>
public sealed record Succession(OtherMachine[] Machines, string[] ClosedSecrets, bool HadTokens = false);

/// <summary>
/// A restore whose new files are complete. The file exists from then until the cluster runs, so that the next run can finish the work.
/// </summary>
/// <param name="Backup">Null: the source is the machine's own data.</param>
/// <param name="KeptStore">The new path of the replaced data of etcd, or null.</param>
/// <param name="KeptKeys">The new path of the replaced folder <c>cluster</c>, or null.</param>
public sealed record RestorePlan(string? Backup, string? KeptStore, string? KeptKeys, Succession Succession)
{
    /// <summary>The names of the backup's settings that this machine does not have when the restore has ended.</summary>
    [JsonIgnore]
    public string[] UnappliedSettings { get; init; } = [];

    /// <summary>The options of the ingress that the cluster had, unless this machine has the same.</summary>
    [JsonIgnore]
    public string? MissingIngress { get; init; }

    /// <summary>The daemons must not start from a mixture of old and new files.</summary>
    /// <exception cref="BackupException">A restore has not put all its files in place.</exception>
    public static void RefuseIfInterrupted(string root)
    {
        if (File.Exists(PathIn(root)) && HasStagedKeys(root))
        {
            throw new BackupException($"a restore was interrupted, and has left {StagedIn(root)}: run that restore again");
        }
    }

    /// <summary>The folder <c>cluster</c> moves last, so its presence beside the plan shows that not all files are in place.</summary>
    internal static bool HasStagedKeys(string root) => Directory.Exists(new ClusterDirectory(StagedIn(root)).Location);

    /// <summary>The directory with the plan and the new folder <c>cluster</c>.</summary>
    internal static string StagedIn(string root) => Path.Combine(root, "restoring");

    internal static RestorePlan? Read(string root)
    {
        try
        {
            string path = PathIn(root);
            return File.Exists(path) ? JsonSerializer.Deserialize(File.ReadAllBytes(path), BackupJson.Default.RestorePlan) : null;
        }
        catch (JsonException damage)
        {
            throw new BackupException($"{PathIn(root)} is damaged: delete {StagedIn(root)}, and run this command again", damage);
        }
    }

    internal void Write(string root)
    {
        AtomicFile.Write(PathIn(root), JsonSerializer.SerializeToUtf8Bytes(this, BackupJson.Default.RestorePlan));
        PrivateFiles.Seal(StagedIn(root));
        Durable.SyncNames(root);
    }

    private static string PathIn(string root) => Path.Combine(StagedIn(root), "plan.json");
}
