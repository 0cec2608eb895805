using System.Security.Cryptography;
using Coreutil.Core.Files;
using Coreutil.Core.ServiceManager;
using Coreutil.Fleet.Fetching;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>
/// Gives each run of restic a host name that no other run has: its alias. restic knows the owner of a lock only by the host name and the
/// process ID, so under the machine's name it would take the lock of a namesake in another cluster for a dead one of its own.
/// </summary>
/// <param name="directory">Has a file for each run that may have left a lock. restic holds a flock on it for as long as it lives.</param>
internal sealed class ResticAliases(string directory, TimeProvider time)
{
    private const string NoRecord = "/dev/null";
    private const string Script = """hostname "$1" && exec 9<"$2" && flock -s 9 && shift 2 && exec "$@" """;
    private const int LongestMachineName = 30;

    /// <summary>The record of a dead run goes this long after the run began. Its lock then counts as a foreign one.</summary>
    private static readonly TimeSpan _memory = TimeSpan.FromDays(1);

    /// <summary>It begins with the machine's name, so that a user can tell where a lock is from.</summary>
    public static string Invent()
    {
        string machine = string.Concat(Environment.MachineName.Where(char.IsAsciiLetterOrDigit).Take(LongestMachineName));
        return $"{machine}-fleet-{RandomNumberGenerator.GetHexString(16, lowercase: true)}".TrimStart('-');
    }

    /// <summary>
    /// Returns the words before "restic unlock". restic probes the process of each lock with its host name by sending SIGHUP, so it gets
    /// a PID namespace in which it finds nobody.
    /// </summary>
    public static string[] WrapUnlock(string alias) => ["unshare", "--uts", "--pid", "--fork", "sh", "-c", Script, "sh", alias, NoRecord];

    /// <summary>False without the right to make namespaces, as in an unprivileged container.</summary>
    public static async Task<bool> AreAvailableAsync(IEnumerable<KeyValuePair<string, string>> variables, CancellationToken cancel)
    {
        string[] trial = [.. WrapUnlock(Invent()), "true"];
        try
        {
            var launcher = new Launcher(trial[0], TimeSpan.FromMinutes(1)) { Variables = variables };
            return (await launcher.CaptureAsync(trial[1..], cancel)).ExitCode == 0;
        }
        catch (IOException)
        {
            return false;
        }
    }

    /// <summary>Records a run, and returns the words before its command. Each program execs the next, so the PID stays.</summary>
    public string[] Begin(string alias) => ["unshare", "--uts", "sh", "-c", Script, "sh", alias, TryRecord(alias) ?? NoRecord];

    /// <summary>Call it when the run has no lock in the repository.</summary>
    public void Forget(string alias)
    {
        if (File.Exists(PathOf(alias)))
        {
            File.Delete(PathOf(alias));
        }
    }

    /// <summary>
    /// True if this machine has begun the run since its boot, and its restic has ended. A copy of a disk has the records too, while the
    /// original's restic may still run.
    /// </summary>
    public bool IsOwnAndDead(string alias) => IsUnheld(alias) && File.ReadAllText(PathOf(alias)) == BootIdentity.Read();

    private bool IsUnheld(string alias)
    {
        try
        {
            // FileShare.None is flock(LOCK_EX | LOCK_NB).
            File.OpenHandle(PathOf(alias), FileMode.Open, FileAccess.Read, FileShare.None).Dispose();
            return true;
        }
        catch (Exception foreignOrAlive) when (foreignOrAlive is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>The parents are private too, as restic would make them for its cache.</summary>
    private static DirectoryInfo CreatePrivate(DirectoryInfo wanted)
    {
        if (wanted.Parent is { Exists: false } parent)
        {
            CreatePrivate(parent);
        }

        return Directory.CreateDirectory(wanted.FullName, Disk.Private);
    }

    private string PathOf(string alias) => Path.Combine(directory, alias);

    /// <summary>A full disk must not prevent a backup. The lock of a run without a record counts as a foreign one.</summary>
    private string? TryRecord(string alias)
    {
        try
        {
            var records = CreatePrivate(new(directory)).GetFiles();
            foreach (var old in records.Where(file => time.GetUtcNow() - file.LastWriteTimeUtc > _memory && IsUnheld(file.Name)))
            {
                old.Delete();
            }

            AtomicFile.WriteAllText(PathOf(alias), BootIdentity.Read());
            return PathOf(alias);
        }
        catch (Exception unwritable) when (unwritable is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
