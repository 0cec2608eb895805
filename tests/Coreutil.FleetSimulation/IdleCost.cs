using System.Diagnostics;
using System.Globalization;
using Coreutil.Core.Tasks;

namespace Coreutil.FleetSimulation;

/// <summary>Measures what idle announced units cost the store and a watcher of their keys.</summary>
internal sealed class IdleCost(Store store, Action<string, double> report)
{
    private const string SyncsOfEtcd2 = "etcd_wal_fsync_durations_seconds_count";
    private const string SyncsOfEtcd3 = "etcd_disk_wal_fsync_duration_seconds_count";
    private int _events;

    public async Task MeasureAsync(RequestCounter requests, TimeSpan idle, CancellationToken cancel)
    {
        // The last writes of the start do not count.
        await Task.Delay(idle / 4, cancel);
        var before = (Requests: requests.Total, Syncs: await ReadSyncsAsync(cancel));
        var watch = Stopwatch.StartNew();
        await Waiting.UntilFirstEndAsync([CountEventsAsync, stop => Task.Delay(idle, stop)], cancel);
        var elapsed = watch.Elapsed;
        report("requests a minute", (requests.Total - before.Requests) / elapsed.TotalMinutes);
        report("log syncs a minute", (await ReadSyncsAsync(cancel) - before.Syncs) / elapsed.TotalMinutes);
        report("events a minute", _events / elapsed.TotalMinutes);
    }

    private static double ValueOf(string lines, string name)
    {
        string found = lines.Split('\n').First(line => line.StartsWith(name, StringComparison.Ordinal));
        return double.Parse(found[name.Length..], CultureInfo.InvariantCulture);
    }

    private async Task CountEventsAsync(CancellationToken cancel)
    {
        await foreach (var together in store.Keys.WatchAsync("/services", isRecursive: true, firstIndex: 0, cancel))
        {
            _events += together.Events.Length;
        }
    }

    private async Task<double> ReadSyncsAsync(CancellationToken cancel)
    {
        using var http = new HttpClient();
        string metrics = await http.GetStringAsync(new Uri(store.Url, "/metrics"), cancel);
        return ValueOf(metrics, metrics.Contains(SyncsOfEtcd3, StringComparison.Ordinal) ? SyncsOfEtcd3 : SyncsOfEtcd2);
    }
}
