using System.Globalization;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>Outlasts a rename of a directory and a reboot, but not a deletion. Its text is the mark that fleetd stores.</summary>
/// <param name="Birth">Seconds since 1970 with nine decimals. Null if the file system does not keep that.</param>
public sealed record PlaceIdentity(string? Birth, ulong Inode)
{
    /// <summary>Follows links. Returns null if the path does not exist.</summary>
    /// <exception cref="IOException">The path exists, but cannot be examined.</exception>
    public static PlaceIdentity? Of(string path)
    {
        if (!Path.Exists(path))
        {
            return null;
        }

        var status = FileStatus.Of(path) ?? throw new IOException($"cannot examine {path}: {SystemError.Last().Message}");
        var (seconds, nanoseconds) = status.Birth;
        return new(seconds > 0 ? string.Create(CultureInfo.InvariantCulture, $"{seconds}.{nanoseconds:D9}") : null, status.Inode);
    }

    /// <summary>
    /// Compares a mark at the precision that it has. Releases up to 0.6.0 took it from stat(1), which prints nine decimals in GNU's
    /// version, and none in that of uutils. With a stat that knew no times of birth, they took the inode.
    /// </summary>
    public bool Matches(string? mark)
    {
        if (mark == Inode.ToString(CultureInfo.InvariantCulture))
        {
            return true;
        }

        return mark is not null && Birth?.StartsWith(mark.Contains('.') ? mark : $"{mark}.", StringComparison.Ordinal) == true;
    }

    /// <summary>An overlay numbers its directories anew at each mount, so the inode counts only without a time of birth.</summary>
    public override string ToString() => Birth ?? Inode.ToString(CultureInfo.InvariantCulture);
}
