using System.Collections.Immutable;

namespace Coreutil.Fleet.Jobs.Routes;

/// <summary>What an ingress does for all routes of a unit, beyond passing their requests on.</summary>
public sealed record SiteSettings
{
    /// <summary>The only value that switches <c>RoutePassword=</c> off.</summary>
    public const string NoPassword = "none";

    /// <summary>Stands for an invalid value, which a stored unit may have. No secret has this name, so the route closes.</summary>
    public const string InvalidPassword = "";

    public static SiteSettings None { get; } = new();

    /// <summary>The secret with the users. Null if the routes are open.</summary>
    public string? Password { get; init; }

    public bool IsOpenOnPurpose { get; init; }

    /// <summary>The secret with the page for maintenance and outages, or null.</summary>
    public string? ErrorPage { get; init; }

    public bool Compresses { get; init; }

    public bool HasAffinity { get; init; }

    public ImmutableArray<RouteHeader> Headers { get; init; } = [];

    /// <summary>The hosts of <c>RouteRedirect=</c>, with each scheme that their target has.</summary>
    public ImmutableArray<Route> Redirects { get; init; } = [];

    /// <summary>The host of the first route without a wildcard, or null.</summary>
    public string? MainHost { get; init; }
}
