using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs.Backups;

/// <summary><c>Backup=</c> and the settings that need it.</summary>
/// <param name="Secret">Has the variables of restic. The unit does not get it, so a new value restarts nothing.</param>
/// <param name="Pause">The longest freeze. Zero: restic reads the live files.</param>
public sealed record BackupSettings(string Secret, CalendarSpec Calendar, TimeSpan Keep, TimeSpan Pause)
{
    public static readonly TimeSpan DefaultKeep = TimeSpan.FromDays(30);
    public static readonly TimeSpan DefaultPause = TimeSpan.FromSeconds(30);
}
