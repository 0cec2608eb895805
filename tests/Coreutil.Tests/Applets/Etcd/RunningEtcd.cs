using System.Collections.Immutable;
using Coreutil.Core.CommandLine;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Applets.Etcd;

/// <summary>The applet etcd inside the test's process, with its own ports and directory.</summary>
internal sealed class RunningEtcd(string name = "m", string scheme = "http") : IAsyncDisposable
{
    private static readonly HttpClient _http = new();

    private CancellationTokenSource _stop = new();
    private Task<int> _running = Task.FromResult(0);

    public string Root { get; } = Directory.CreateTempSubdirectory("etcd-flags-").FullName;

    public string Url { get; } = DebianEtcd.FreeUrl(scheme);

    public string PeerUrl { get; } = DebianEtcd.FreeUrl(scheme);

    public string MetricsUrl { get; } = DebianEtcd.FreeUrl();

    public SharedText Log { get; } = new();

    /// <summary>Stops the member first if it runs.</summary>
    public async Task StartAsync(string flags = "", params string[] variables)
    {
        await StopAsync();
        Log.Clear();
        var context = new AppletContext
        {
            Out = Log,
            Error = Log,
            In = TextReader.Null,
            InvokedAs = "etcd",
            ExecutablePath = "",
            Environment = variables.Append($"ETCD_LISTEN_METRICS_URLS={MetricsUrl}")
                .Select(variable => variable.Split('=', 2)).ToImmutableDictionary(pair => pair[0], pair => pair[1]),
        };
        string command = $"etcd --name {name} --data-dir {Root}/data --listen-client-urls {Url} --advertise-client-urls {Url} "
            + $"--listen-peer-urls {PeerUrl} --initial-advertise-peer-urls {PeerUrl} "
            + $"--heartbeat-interval 20 --election-timeout 500 {flags}";
        _running = Multicall.RunAsync(AppletTable.All, context, command.TrimEnd().Split(' '), _stop.Token);
        await Eventually.IsTrueAsync(() => _running.IsCompleted || HasLogged("listening for metrics"), Log.ToString);
        Assert.False(_running.IsCompleted, Log.ToString());
    }

    public bool HasLogged(string text) => Log.ToString().Contains(text, StringComparison.Ordinal);

    public Task UntilLoggedAsync(string text) => Eventually.IsTrueAsync(() => HasLogged(text), Log.ToString);

    /// <summary>Returns the status, a blank and the body.</summary>
    public static async Task<string> GetAsync(string url)
    {
        using var reply = await _http.GetAsync(new Uri(url));
        return $"{(int)reply.StatusCode} {await reply.Content.ReadAsStringAsync()}";
    }

    public async Task UntilAsync(Func<Task<bool>> condition)
    {
        using var late = new CancellationTokenSource(Eventually.Timeout);
        while (!await condition())
        {
            Assert.False(late.IsCancellationRequested, Log.ToString());
            await Task.Delay(20);
        }
    }

    public Task UntilMetricAsync(string text) =>
        UntilAsync(async () => (await GetAsync($"{MetricsUrl}/metrics")).Contains(text, StringComparison.Ordinal));

    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await _running.Soon();
        _stop = new();
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        Directory.Delete(Root, recursive: true);
    }
}
