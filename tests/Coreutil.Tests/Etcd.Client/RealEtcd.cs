using System.Diagnostics;
using Coreutil.Etcd.Client;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Etcd.Client;

/// <summary>A real etcd 3 of the distribution, with an empty data directory.</summary>
internal sealed class RealEtcd : IAsyncDisposable
{
    private const string Program = "/usr/bin/etcd";
    private readonly Process _process;

    private RealEtcd(Uri url, string[] arguments)
    {
        Url = url;
        string[] all = ["--data-dir", Data, "--log-level", "error", .. arguments];
        var start = new ProcessStartInfo(Program, all) { RedirectStandardError = true };
        start.Environment["ETCD_UNSUPPORTED_ARCH"] = "";
        _process = Process.Start(start)!;
        _process.ErrorDataReceived += (_, _) => { };
        _process.BeginErrorReadLine();
    }

    public Uri Url { get; }

    public string Data { get; } = Directory.CreateTempSubdirectory("real-etcd-").FullName;

    /// <param name="hasV2">True: the server also offers the v2 API.</param>
    public static async Task<RealEtcd> StartAsync(bool hasV2, params string[] flags)
    {
        Assert.SkipUnless(File.Exists(Program), "Debian's etcd-server is not installed here, and apt-get could not bring it");
        string url = $"http://127.0.0.1:{FreePorts.Next()}";
        string peer = $"http://127.0.0.1:{FreePorts.Next()}";
        var etcd = new RealEtcd(
            new(url),
            [
                $"--enable-v2={hasV2}", "--name", "m", "--listen-client-urls", url, "--advertise-client-urls", url,
                "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", $"m={peer}", .. flags,
            ]);
        using var http = new HttpClient();
        for (var waited = Stopwatch.StartNew(); !await IsHealthyAsync(http, $"{url}/health"); await Task.Delay(50))
        {
            Assert.True(waited.Elapsed < TimeSpan.FromMinutes(1), "etcd does not start");
        }

        return etcd;
    }

    public EtcdHttpClient Connect(string? user = null, string? password = null) =>
        new(new() { Endpoints = [Url], EndpointTimeout = TimeSpan.FromSeconds(30), Username = user, Password = password });

    /// <summary>Ends the process, and keeps its data.</summary>
    public Task KillAsync()
    {
        _process.Kill();
        return _process.WaitForExitAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await KillAsync();
        _process.Dispose();
        Directory.Delete(Data, recursive: true);
    }

    private static async Task<bool> IsHealthyAsync(HttpClient http, string url)
    {
        try
        {
            return (await http.GetStringAsync(new Uri(url))).Contains("true", StringComparison.Ordinal);
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }
}
