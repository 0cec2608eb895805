using System.Collections.Immutable;
using Coreutil.Core.Go;
using Coreutil.Fleet.Settings;

namespace Coreutil.Fleet.Machines;

/// <summary>What a token gives to the workers that it admits. It is kept in the roster, so such a worker cannot change it.</summary>
/// <param name="Metadata">Pairs <c>k=v</c> with commas between them. They replace the metadata that the worker publishes.</param>
/// <param name="Apps">Patterns with commas between them. The worker may get the secrets, uploads and data of these applications.</param>
public sealed record WorkerGrant(string Metadata, string Apps)
{
    /// <summary>The pattern for all units, also those without an application.</summary>
    public const string AllApps = "*";

    public ImmutableSortedDictionary<string, string> ReadMetadata() => FleetConfigReader.ParseMetadata(Metadata);

    /// <param name="app">Null for a unit without an application.</param>
    public bool Names(string? app) => Apps.Split(',', StringSplitOptions.RemoveEmptyEntries)
        .Any(pattern => pattern == AllApps || (app is not null && GoPath.IsMatch(pattern, app)));
}
