namespace Coreutil.Core.Releases;

/// <param name="Name">Where the release runs, as a message names the place.</param>
/// <param name="Version">Empty if the program is too old to tell it.</param>
public sealed record RunningRelease(string Name, string Version);

/// <summary>
/// A running cluster holds at most two adjacent releases, whose third numbers do not count. So each release needs to work only with the one
/// before it.
/// </summary>
public static class ReleaseRule
{
    private static readonly Version _unknown = new(0, 0);

    /// <summary>Returns why a program of this version may not work beside the others, with the steps that help, or null.</summary>
    public static string? FindObstacle(string ownVersion, IEnumerable<RunningRelease> others)
    {
        var own = ReleaseOf(ownVersion);
        var running = others.ToLookup(other => ReleaseOf(other.Version));

        // A further machine of a present release makes nothing worse. So one forgotten machine cannot keep all others from restarting.
        if (running.Contains(own))
        {
            return null;
        }

        Version[] releases = [.. running.Select(same => same.Key).Append(own).Order()];
        var (oldest, newest) = (releases[0], releases[^1]);
        if (releases.Length == 1 || oldest == Before(newest))
        {
            return null;
        }

        if (own == oldest)
        {
            return $"{Describe(ownVersion, running[newest])}: install {newest} here";
        }

        return $"{Describe(ownVersion, running[oldest])}: first bring all machines to {Before(newest)}, one release at a time, "
            + $"or stop coreutil on all of them and then install {newest}";
    }

    /// <summary>Returns the release before that of this version, without a third number.</summary>
    public static Version Before(Version version) => new(version.Major, Math.Max(version.Minor - 1, 0));

    public static Version ReleaseOf(string version) => Version.TryParse(version, out var full) ? new(full.Major, full.Minor) : _unknown;

    private static string Describe(string ownVersion, IEnumerable<RunningRelease> same)
    {
        string version = same.First().Version is { Length: > 0 } told ? told : "the old release";
        string places = string.Join(" and ", same.Select(other => other.Name));
        return $"coreutil {ownVersion} cannot work beside {version} on {places}, "
            + "because a running cluster holds at most two adjacent releases";
    }
}
