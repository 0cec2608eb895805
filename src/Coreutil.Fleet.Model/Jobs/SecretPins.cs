using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Migrations;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>
/// The lines <c>CredentialVersion=</c> that fleet adds to a unit when it stores it. They name the values that the unit gets. So a new
/// value is a new unit file, and deployments, restores and agents treat it like any other change of the file.
/// </summary>
public static class SecretPins
{
    public const string Setting = "CredentialVersion";

    /// <summary>Says that no secret had the name when a file with <c>Backup=none</c> was stored, so the unit has no backups.</summary>
    public const string NoBackupSecret = BackupSettings.None;

    public static IEnumerable<SecretVersion> Read(UnitFile file) =>
        file.Values(XFleetRequirements.Section, Setting).Select(SecretVersion.Parse).OfType<SecretVersion>();

    /// <summary>Returns the file as its author has written it.</summary>
    public static UnitFile Remove(UnitFile file)
    {
        return new([.. StoredMarks.WithRoutes(file).Where(option => !IsAdded(option))]);

        static bool IsAdded(UnitOption option) =>
            option.Section == XFleetRequirements.Section && (option.Name == Setting || StoredMarks.IsMark(option.Value));
    }

    /// <summary>Returns the unit with other versions of its secrets.</summary>
    /// <param name="find">Returns the version for the name of a secret, or null if that secret is not set.</param>
    public static StoredUnit Apply(string name, StoredUnit unit, Func<string, SecretVersion?> find)
    {
        bool isContainer = unit.Text.Contains(ContainerSection.Stored, StringComparison.Ordinal);
        bool mayDecline = unit.Text.Contains("\nBackup=", StringComparison.Ordinal)
            && unit.Text.Contains(BackupSettings.None, StringComparison.Ordinal);
        if (!isContainer && !mayDecline && !unit.Text.Contains("Credential", StringComparison.Ordinal))
        {
            return unit;
        }

        var bare = Remove(new(UnitText.Read(unit.Text)));
        var settings = ApplicationSettings.Read(name, bare).Settings;
        var versions = settings.Credentials.Select(find).OfType<SecretVersion>().Select(version => version.ToString());
        bool declines = settings.Backup?.Secret == BackupSettings.None && find(BackupSettings.None) is null;
        var pins = versions.Concat(declines ? [NoBackupSecret] : [])
            .Select(pin => new UnitOption(XFleetRequirements.Section, Setting, pin));
        string text = new UnitFile(bare.Options.AddRange(pins)).Serialise();
        return new(UnitText.HashOf(text), text);
    }
}
