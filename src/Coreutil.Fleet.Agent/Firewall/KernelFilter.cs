namespace Coreutil.Fleet.Firewall;

/// <summary>Keeps one table in the kernel. It starts nft only when that table or any other has changed. Not thread-safe.</summary>
internal sealed class KernelFilter(INftables nft, string name)
{
    private (string Script, string Listing)? _applied;
    private uint _generation;

    /// <summary>Returns true if another program had removed or changed the table.</summary>
    public async Task<bool> KeepAsync(string script, CancellationToken cancel)
    {
        bool isKnown = _applied?.Script == script;
        if (isKnown && await IsIntactAsync(cancel))
        {
            return false;
        }

        _applied = null;
        await nft.RunAsync(script, isTrial: false, cancel);
        _applied = (script, await ListAsync(cancel));
        return isKnown;
    }

    public async Task<bool> ExistsAsync(CancellationToken cancel)
    {
        string tables = await nft.RunAsync("list tables inet\n", isTrial: false, cancel);
        return tables.Split('\n').Contains($"table inet {name}");
    }

    public Task RemoveAsync(CancellationToken cancel)
    {
        _applied = null;
        return nft.RunAsync(FilterTable.RemovalOf(name), isTrial: false, cancel);
    }

    private async Task<bool> IsIntactAsync(CancellationToken cancel)
    {
        try
        {
            return nft.ReadGeneration() == _generation || await ListAsync(cancel) == _applied?.Listing;
        }
        catch (IOException)
        {
            // The table is gone. Any other cause shows when it is written again.
            return false;
        }
    }

    /// <summary>The generation is read first, so that a change during the listing shows at the next call.</summary>
    private async Task<string> ListAsync(CancellationToken cancel)
    {
        uint before = nft.ReadGeneration();
        string listing = await nft.RunAsync($"list table inet {name}\n", isTrial: false, cancel);
        _generation = before;
        return listing;
    }
}
