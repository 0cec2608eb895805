using System.Collections.Immutable;
using Coreutil.Confd.Settings;

namespace Coreutil.Confd.Backends.Remote;

/// <summary>A store of secrets that reports no changes.</summary>
internal interface ISecretStore : IDisposable
{
    /// <summary>Returns the pairs at and below the keys. It throws a <see cref="ConfdException"/> unless it has read all of them.</summary>
    /// <param name="pass">The same object for all resources of one pass, or null.</param>
    Task<Dictionary<string, string>> ReadAsync(ImmutableArray<string> keys, object? pass, CancellationToken cancel);
}
