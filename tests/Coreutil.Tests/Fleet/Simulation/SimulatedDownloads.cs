using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Tests.Fleet.Simulation;

/// <summary>The cache of one machine, and its way to the server. The URL decides what a download does, as README.md describes.</summary>
internal sealed class SimulatedDownloads(SteppedTime time)
{
    private readonly HashSet<FetchItem> _cached = [];

    public bool IsServerAway { get; set; }

    /// <summary>Gets an upload from the members. Only <see cref="Uploads.UploadsWorld"/> has them.</summary>
    public Func<FetchItem, CancellationToken, Task>? GetUpload { get; set; }

    /// <summary>Returns the setting for a file on the server.</summary>
    public static string Line(string name) => $"Fetch=http://server.invalid/{name} sha256:{new string('a', 64)}";

    public bool HasCached(IEnumerable<FetchItem> items) => items.All(_cached.Contains);

    public void EmptyCache() => _cached.Clear();

    public async Task ProvideAsync(IEnumerable<FetchItem> items, CancellationToken cancel)
    {
        foreach (var item in items.Where(item => !_cached.Contains(item)))
        {
            await Task.Delay(TimeSpan.FromSeconds(Has(item, "large") ? 40 : 0.5), time, cancel);
            if (item.IsUpload)
            {
                await GetUpload!(item, cancel);
            }

            if (IsServerAway)
            {
                throw new FetchException($"cannot fetch {item}: connection refused", isFinal: false);
            }

            if (Has(item, "wrong"))
            {
                throw new FetchException($"cannot fetch {item}: the file has another checksum", isFinal: true);
            }

            _cached.Add(item);
        }
    }

    private static bool Has(FetchItem item, string word) => item.Url.AbsolutePath.Contains(word, StringComparison.Ordinal);
}
