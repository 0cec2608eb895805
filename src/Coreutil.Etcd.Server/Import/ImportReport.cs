using System.Collections.Immutable;

namespace Coreutil.Etcd.Server.Import;

/// <summary>What an import has taken over.</summary>
/// <param name="Version">The version of the source's cluster, such as 3.4.</param>
/// <param name="Index">The index of the store.</param>
/// <param name="Warnings">What the import could not take over, each as a message for the user.</param>
public sealed record ImportReport(
    string Version, ulong Index, KeyCounts Counts, int Users, int Roles, bool IsAuthenticationEnabled, ImmutableArray<string> Warnings);
