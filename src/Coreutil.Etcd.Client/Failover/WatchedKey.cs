namespace Coreutil.Etcd.Client.Failover;

/// <summary>The key of a watch.</summary>
internal sealed record WatchedKey(string Name, bool IsRecursive)
{
    /// <summary>A key that the watcher may read too. For a directory it is a missing one, because a listing can be large.</summary>
    private string Readable => IsRecursive ? $"{Name.TrimEnd('/')}/_index" : Name;

    /// <summary>Returns the index of the store, or 0 if the server answers without it.</summary>
    /// <exception cref="EtcdUnavailableException">No endpoint answers.</exception>
    public async Task<ulong> ReadIndexAsync(IKeysApi keys, GetOptions options, CancellationToken cancel)
    {
        try
        {
            return (await keys.GetAsync(Readable, options, cancel)).EtcdIndex;
        }
        catch (EtcdException refused)
        {
            return refused.Error.Index;
        }
        catch (EtcdProtocolException)
        {
            return 0;
        }
    }
}
