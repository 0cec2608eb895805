using System.Diagnostics;
using Coreutil.Etcd.Client;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Etcd.Client;

/// <summary>A running <see cref="DebianEtcd"/> with an empty data directory.</summary>
internal sealed class RealEtcd : IAsyncDisposable
{
    private readonly Process _process;

    private RealEtcd(DebianEtcd etcd)
    {
        string program = etcd.Program;
        Url = new(etcd.Url);
        Data = Directory.CreateTempSubdirectory("real-etcd-").FullName;
        var start = new ProcessStartInfo(program, [.. etcd.Arguments(Data), "--log-level", "error"]) { RedirectStandardError = true };
        start.Environment["ETCD_UNSUPPORTED_ARCH"] = "";
        _process = Process.Start(start)!;
        _process.ErrorDataReceived += (_, _) => { };
        _process.BeginErrorReadLine();
    }

    public Uri Url { get; }

    public string Data { get; }

    /// <summary>The beginning of a command for this server, with time limits for a busy machine.</summary>
    public string Etcdctl => $"etcdctl --timeout 1m --total-timeout 1m --endpoints {Url.OriginalString}";

    /// <param name="hasV2">True: the server also offers the v2 API.</param>
    public static Task<RealEtcd> StartAsync(bool hasV2, params string[] flags) =>
        StartAsync(new DebianEtcd { HasV2 = hasV2, Flags = flags });

    public static async Task<RealEtcd> StartAsync(DebianEtcd command)
    {
        var etcd = new RealEtcd(command);
        using var http = new HttpClient();
        for (var waited = Stopwatch.StartNew(); !await IsHealthyAsync(http, command.HealthUrl); await Task.Delay(50))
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
