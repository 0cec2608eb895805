namespace Coreutil.Fleet.Jobs;

/// <summary>The settings of [X-Fleet] that say how a unit is checked and announced.</summary>
/// <param name="Check">The URL of <c>Check=</c>. A missing host is <see cref="OwnHost"/>.</param>
/// <param name="Key">The key of <c>Announce=</c>.</param>
/// <param name="Port">The port to announce. Null: the first port that the unit's container has published.</param>
/// <param name="Delay">The time between the removal of the key and the stop of the unit.</param>
public readonly record struct ServiceSettings(Uri? Check, string? Key, int? Port, TimeSpan Delay)
{
    /// <summary>Stands for the address of the unit, because a <see cref="Uri"/> needs a host.</summary>
    public const string OwnHost = "unit.invalid";

    private static readonly TimeSpan _usualDelay = TimeSpan.FromSeconds(3);

    /// <summary>The value of the key is a URL, and no JSON.</summary>
    public bool AnnouncesUrl { get; private init; }

    internal static ServiceSettings Read(XFleetSection section)
    {
        var check = section.One(XFleetTable.Check);
        string? key = section.One(XFleetTable.Announce);
        int? port = section.One(XFleetTable.AnnouncePort) ?? check?.Port;
        var delay = section.One(XFleetTable.AnnounceDelaySec) ?? _usualDelay;
        bool announcesUrl = section.One(XFleetTable.AnnounceFormat) == "url";
        return new(check, key, port, key is null ? TimeSpan.Zero : delay) { AnnouncesUrl = announcesUrl };
    }
}
