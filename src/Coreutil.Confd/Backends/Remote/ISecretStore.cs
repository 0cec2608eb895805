using System.Collections.Immutable;
using Coreutil.Confd.Settings;

namespace Coreutil.Confd.Backends.Remote;

/// <summary>A store of secrets that reports no changes.</summary>
internal interface ISecretStore : IDisposable
{
    /// <summary>Returns the pairs at and below the keys. It throws a <see cref="ConfdException"/> unless it has read all of them.</summary>
    Task<Dictionary<string, string>> ReadAsync(ImmutableArray<string> keys, CancellationToken cancel);

    /// <inheritdoc cref="IBackend.KeepLoginAsync"/>
    Task KeepLoginAsync(CancellationToken cancel) => Task.CompletedTask;
}
