using System.Globalization;
using System.Security.Cryptography;
using System.Text.RegularExpressions;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Packing;
using Coreutil.Etcd.Server.Settings;

namespace Coreutil.Cluster.Backups;

/// <summary>
/// A directory with backups, each in a folder that is named after its time. A folder has this name only while it is complete: it gets the
/// name after the last check, and loses it before the first file is deleted. Several machines may share the directory.
/// </summary>
internal sealed partial class BackupDirectory(string path)
{
    /// <summary>Returns the backup that a user means: the directory itself, or its newest backup.</summary>
    /// <exception cref="BackupException">There is none, or a wrong date hides which one is the newest.</exception>
    public string FindNewest(DateTimeOffset now)
    {
        if (!Directory.Exists(path))
        {
            string cause = File.Exists(path) ? "not a directory" : Permission.WhyNotFound(path);
            throw new BackupException(PackedFile.Explain(path, holdsDirectory: true) ?? $"cannot read the backup {path}: {cause}");
        }

        if (Backup.IsIn(path))
        {
            return path;
        }

        string[] all = [.. NewestFirst()];
        string tomorrow = NameAt(now.AddDays(1));
        string? present = Array.Find(all, backup => string.CompareOrdinal(Path.GetFileName(backup), tomorrow) < 0);
        if (present is not null && present != all[0])
        {
            throw new BackupException($"{all[0]} has a date in the future, so {present} may be newer: name the one that you want");
        }

        return all.FirstOrDefault()
            ?? throw new BackupException($"{path} has no backup: name a directory that the command 'backup' has written");
    }

    /// <summary>Adds a backup, and returns its path. Call it only with the machine's lock for backups.</summary>
    /// <param name="fill">Writes the files into the directory that it receives.</param>
    /// <exception cref="BackupException">The backup cannot be written. Nothing of it is left.</exception>
    public async Task<string> AddAsync(BackupManifest manifest, Func<string, Task> fill)
    {
        if (Backup.IsIn(path))
        {
            throw new BackupException($"{path} is a backup or a data directory itself: name a directory in which backups are collected");
        }

        CreateDirectory();
        Array.ForEach(Directory.GetDirectories(path, $"{UnfinishedPrefix(manifest.Machine)}*"), HeldPath.Delete);
        string unfinished = UnfinishedPath(manifest.Machine);

        // The folder is held, because another user may own the directory, and could put a folder of their own in its place.
        using var folder = HeldPath.OpenDirectory(unfinished, PrivateFiles.DirectoryMode);
        try
        {
            if (!folder.IsOurs || (File.GetUnixFileMode(folder.Path) & ~(PrivateFiles.DirectoryMode | UnixFileMode.SetGroup)) != 0)
            {
                throw new IOException("its file system cannot keep the keys from other users");
            }

            await fill(folder.Path);
            manifest.Write(folder.Path);
            Checksums.Write(folder.Path);
            PrivateFiles.Seal(folder.Path);
            Backup.Open(folder.Path);
            string finished = FileKinds.FreePath(Path.Combine(path, NameAt(manifest.Time)));
            PrivateFiles.Move(unfinished, finished);
            return finished;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or EtcdStartException or BackupException)
        {
            string cause = (failure is EtcdStartException { InnerException: { } inner } ? inner : failure).Reason();
            throw new BackupException(
                $"no backup was made in {path}: {cause.Replace(folder.Path, path, StringComparison.Ordinal)}", failure);
        }
        finally
        {
            HeldPath.Delete(unfinished);
        }
    }

    /// <summary>Deletes the oldest backups of a machine, and returns their paths.</summary>
    /// <param name="added">The backup that was just made. It stays, also if a wrong clock has given others a later time.</param>
    public string[] Prune(string machine, int keep, string added)
    {
        string[] old = [.. NewestFirst().Where(backup => backup != added && IsOnlyWorkOf(machine, backup)).Skip(keep - 1)];
        foreach (string backup in old)
        {
            string unfinished = UnfinishedPath(machine);
            PrivateFiles.Move(backup, unfinished);
            HeldPath.Delete(unfinished);
        }

        return old;
    }

    /// <summary>False for a link, for the backup of another machine, and for one to which somebody has added a file.</summary>
    private static bool IsOnlyWorkOf(string machine, string backup)
    {
        try
        {
            var listed = Checksums.Read(backup).Keys.Append(Checksums.FileName);
            return new DirectoryInfo(backup).LinkTarget is null
                && BackupManifest.Read(backup).Machine == machine
                && !PrivateFiles.List(backup).Except(listed, StringComparer.Ordinal).Any();
        }
        catch (Exception unknown) when (unknown is IOException or UnauthorizedAccessException or BackupException)
        {
            return false;
        }
    }

    private void CreateDirectory()
    {
        try
        {
            Directory.CreateDirectory(path, PrivateFiles.DirectoryMode);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            string cause = File.Exists(path) ? "it is a file" : failure.Reason();
            throw new BackupException($"cannot create the directory {path} ({cause}): name another one", failure);
        }
    }

    private static string NameAt(DateTimeOffset time) => time.UtcDateTime.ToString("yyyyMMdd'T'HHmmss'Z'", CultureInfo.InvariantCulture);

    private static string UnfinishedPrefix(string machine) => $".unfinished-{machine}.";

    private string UnfinishedPath(string machine) =>
        Path.Combine(path, UnfinishedPrefix(machine) + RandomNumberGenerator.GetHexString(8, lowercase: true));

    private IEnumerable<string> NewestFirst() => Directory.EnumerateDirectories(path)
        .Select(backup => (Path: backup, Name: FolderName().Match(Path.GetFileName(backup))))
        .Where(backup => backup.Name.Success)
        .OrderByDescending(backup => backup.Name.Groups["time"].Value, StringComparer.Ordinal)
        .ThenByDescending(backup => backup.Name.Length)
        .ThenByDescending(backup => backup.Path, StringComparer.Ordinal)
        .Select(backup => backup.Path);

    [GeneratedRegex("^(?<time>[0-9]{8}T[0-9]{6}Z)(-[0-9]+)?$")]
    private static partial Regex FolderName();
}
