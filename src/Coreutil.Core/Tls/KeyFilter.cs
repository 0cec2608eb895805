using System.Collections.Concurrent;

namespace Coreutil.Core.Tls;

/// <summary>
/// Decides about the other side by its key, in place of the trusted authorities. The verdict can change while a connection is open, so the
/// filter knows the open connections, and <see cref="Review"/> closes those that it would refuse.
/// </summary>
/// <param name="refuse">Returns why a key is refused, or null.</param>
public sealed class KeyFilter(Func<ShownKey, string?> refuse)
{
    private readonly ConcurrentDictionary<OpenConnection, bool> _open = new();

    /// <summary>True for a refused client that may finish its handshake, because the server tells it the reason over HTTP.</summary>
    public Func<ShownKey, bool> IsToldWhy { get; init; } = _ => false;

    /// <summary>Knows a connection until the result is disposed of.</summary>
    public IDisposable Watch(ShownKey key, Action close)
    {
        var connection = new OpenConnection(this, key, close);
        _open[connection] = true;

        // A review between the handshake and this call has missed the connection.
        if (RefuseHandshake(key) is not null)
        {
            close();
        }

        return connection;
    }

    public void Review()
    {
        foreach (var connection in _open.Keys.Where(connection => refuse(connection.Key) is not null))
        {
            connection.Dispose();
            connection.Close();
        }
    }

    internal string? RefuseHandshake(ShownKey key) => IsToldWhy(key) ? null : refuse(key);

    private sealed class OpenConnection(KeyFilter owner, ShownKey key, Action close) : IDisposable
    {
        public ShownKey Key => key;

        public void Close() => close();

        public void Dispose() => owner._open.TryRemove(this, out _);
    }
}
