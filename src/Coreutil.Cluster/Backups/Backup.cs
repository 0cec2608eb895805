using System.Collections.Immutable;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Startup;

namespace Coreutil.Cluster.Backups;

/// <summary>One backup whose files have passed all checks. docs/internals/formats.md describes them.</summary>
/// <param name="Manifest">Null for a backup of <c>etcdctl backup</c>.</param>
/// <param name="Members">The members of the built-in etcd. Empty for a backup of an external etcd.</param>
internal sealed record Backup(string Location, BackupManifest? Manifest, ImmutableArray<Member> Members)
{
    public const string StoreFolder = "member";
    public const string KeysFolder = "cluster";
    public const string SettingsFolder = "settings";
    public const string UploadsFolder = "uploads";
    public const string RegistryFile = "registry.dump";

    /// <summary>The copy of fleetd's <c>secret_key_file</c>, if that is not the authority.</summary>
    public const string SecretKeyFile = $"{SettingsFolder}/secret.key";

    /// <summary>A purge deletes these folders, and an administrator may keep them in another place.</summary>
    private static readonly string[] _optionalFolders = [KeysFolder, SettingsFolder];

    private static readonly string[] _parts = [StoreFolder, UploadsFolder, RegistryFile, BackupManifest.FileName, .. _optionalFolders];

    public bool HasKeys => Directory.Exists(Path.Combine(Location, KeysFolder));

    public bool IsOfExternalEtcd => File.Exists(Path.Combine(Location, RegistryFile));

    public static bool IsIn(string directory) =>
        ((string[])[BackupManifest.FileName, Checksums.FileName, StoreFolder]).Any(name => Path.Exists(Path.Combine(directory, name)));

    /// <summary>Reads every file of the backup.</summary>
    /// <exception cref="BackupException">A file is missing or damaged.</exception>
    /// <exception cref="Etcd.Server.Settings.EtcdStartException">The store cannot be read.</exception>
    public static Backup Open(string location)
    {
        bool hasManifest = File.Exists(Path.Combine(location, BackupManifest.FileName));
        bool hasSums = File.Exists(Path.Combine(location, Checksums.FileName));
        if (hasManifest != hasSums)
        {
            throw Damaged(location, $"{(hasSums ? BackupManifest.FileName : Checksums.FileName)} is missing");
        }

        var manifest = hasManifest ? BackupManifest.Read(location) : null;
        if (hasSums && FindDamage(location) is { } damage)
        {
            throw Damaged(location, damage);
        }

        var backup = new Backup(location, manifest, []);
        return backup.IsOfExternalEtcd ? backup : backup with { Members = DataDirectoryBackup.ReadMembers(location, "") };
    }

    private static string? FindDamage(string location)
    {
        var sums = Checksums.Read(location);
        var files = PrivateFiles.List(location).Where(name => _parts.Contains(PartOf(name))).ToHashSet(StringComparer.Ordinal);
        string[] absent = [.. _optionalFolders.Where(folder => !Directory.Exists(Path.Combine(location, folder)))];
        if (sums.Keys.FirstOrDefault(name => !files.Contains(name) && !absent.Contains(PartOf(name))) is { } missing)
        {
            return $"{missing} is missing";
        }

        if (files.FirstOrDefault(name => !sums.ContainsKey(name)) is { } unlisted)
        {
            return $"{Checksums.FileName} does not list {unlisted} (delete that file if a copy has added it)";
        }

        string? changed = files.FirstOrDefault(name => Checksums.SumOf(Path.Combine(location, name)) != sums[name]);
        return changed is null ? null : $"{changed} has a wrong checksum";
    }

    private static string PartOf(string name) => name.Split('/')[0];

    private static BackupException Damaged(string location, string cause) =>
        new($"the backup {location} is damaged, because {cause}: copy it again, or name an older one");
}
