using System.Text.Json;
using Coreutil.Cluster.Join;
using Coreutil.Core.Files;

namespace Coreutil.Cluster.Backups;

/// <summary>Describes a backup.</summary>
/// <param name="Machine">The ID of the machine that has made it.</param>
/// <param name="KeyPrefix">The place of fleet's keys in the store.</param>
internal sealed record BackupManifest(int Format, DateTimeOffset Time, string Machine, string KeyPrefix)
{
    public const string FileName = "backup.json";
    public const int FirstFormat = 1;

    /// <summary>Only a backup with uploads has it.</summary>
    public const int FormatWithUploads = 2;

    /// <summary>Null before release 0.4.0.</summary>
    public Protection? Protection { get; init; }

    /// <summary>The options of an ingress, which may have been on another member. Null without one, and before release 0.6.0.</summary>
    public string? Ingress { get; init; }

    /// <exception cref="BackupException">The file is damaged, or has the format of a later release.</exception>
    public static BackupManifest Read(string backup)
    {
        string path = Path.Combine(backup, FileName);
        try
        {
            using var document = JsonDocument.Parse(TextFile.Read(path).Text);
            if (document.RootElement.GetProperty("format"u8).GetInt32() is not (FirstFormat or FormatWithUploads) and var format)
            {
                throw new BackupException(
                    $"{path} names format {format}, this release reads {FirstFormat} and {FormatWithUploads}: "
                    + "use the release that wrote it");
            }

            return document.Deserialize(BackupJson.Default.BackupManifest)!;
        }
        catch (Exception damage) when (damage is JsonException or InvalidOperationException or KeyNotFoundException or FormatException)
        {
            throw new BackupException($"{path} is damaged: use another backup", damage);
        }
    }

    public void Write(string backup)
    {
        var written = Directory.Exists(Path.Combine(backup, Backup.UploadsFolder)) ? this with { Format = FormatWithUploads } : this;
        AtomicFile.Write(Path.Combine(backup, FileName), JsonSerializer.SerializeToUtf8Bytes(written, BackupJson.Default.BackupManifest));
    }
}
