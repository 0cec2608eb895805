using System.Collections.Immutable;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs.Backups;

/// <summary><c>Backup=</c> and the settings that need it.</summary>
/// <param name="Secret">Has the variables of restic. The unit does not get it, so a new value restarts nothing.</param>
/// <param name="Pause">The longest freeze. Zero: restic reads the live files.</param>
public sealed record BackupSettings(string Secret, CalendarSpec Calendar, TimeSpan Keep, TimeSpan Pause)
{
    /// <summary>The value of <c>Backup=</c> that switches backups off, unless a secret has this name.</summary>
    public const string None = "none";

    /// <summary>The value of <c>BackupKeep=</c> for <see cref="Forever"/>.</summary>
    public const string Infinity = "infinity";

    public static readonly TimeSpan Forever = TimeSpan.MaxValue;
    public static readonly TimeSpan DefaultKeep = TimeSpan.FromDays(30);
    public static readonly TimeSpan DefaultPause = TimeSpan.FromSeconds(30);

    /// <summary>The paths outside the data whose files a backup may lack.</summary>
    public ImmutableArray<string> Omitted { get; init; } = [];
}
