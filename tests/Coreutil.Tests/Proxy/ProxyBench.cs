using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Coreutil.Http;
using Coreutil.Proxy;
using Coreutil.Proxy.Control;
using Coreutil.Proxy.Ingress;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Proxy;

/// <summary>Proxies and instances on the loopback interface, inside the test's process.</summary>
internal sealed class ProxyBench : IAsyncDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("proxy").FullName;
    private readonly CancellationTokenSource _stop = new();
    private readonly List<HttpServer> _instances = [];

    public static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public int Http { get; set; } = FreePorts.Next();

    public int Https { get; } = FreePorts.Next();

    public IngressLimits Limits { get; set; } = new() { ClientTimeout = TimeSpan.FromMinutes(1) };

    public string ControlPath => Path.Combine(_directory, "control");

    public List<Task> Proxies { get; } = [];

    public ConcurrentQueue<string> Log { get; } = new();

    public static ProxyTable TableOf(params string[] endpoints) => new([new("127.0.0.1", "", AllowsHttp: true, endpoints)], []);

    public static async Task<NetworkStream> ConnectAsync(int port, string text = "")
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, port, Cancel);
        await socket.SendAsync(Encoding.Latin1.GetBytes(text), Cancel);
        return new(socket, ownsSocket: true);
    }

    /// <summary>A reset counts as the end too.</summary>
    public static async Task<string> ReadToEndAsync(Stream connection)
    {
        using var bytes = new MemoryStream();
        var reset = await Record.ExceptionAsync(() => connection.CopyToAsync(bytes, Cancel).WaitAsync(TimeSpan.FromMinutes(2), Cancel));
        Assert.True(reset is null or IOException, $"{reset}");
        return Encoding.Latin1.GetString(bytes.ToArray());
    }

    /// <summary>Starts a proxy, which takes over from an earlier one.</summary>
    public async Task StartAsync(ProxyTable? table)
    {
        var options = new ProxyOptions($"{Proxies.Count}", ControlPath)
        {
            Ingress = (new(IPAddress.Loopback, Http), new(IPAddress.Loopback, Https)),
            Limits = Limits,
        };
        var proxy = Task.Run(() => ProxyServer.RunAsync(options, Log.Enqueue, TimeProvider.System, _stop.Token));
        while ((await AskAsync(new(table)))?.Name != options.Name)
        {
            await await Task.WhenAny(proxy, Task.Delay(20, Cancel));
        }

        Proxies.Add(proxy);
    }

    public Task<ProxyStatus?> AskAsync(ProxyRequest request) => ControlConnection.AskAsync(ControlPath, request, Cancel);

    /// <summary>Returns the endpoint of a new instance.</summary>
    public async Task<string> ServeAsync(RequestDelegate answer)
    {
        int port = FreePorts.Next();
        _instances.Add(await HttpServer.StartAsync(
            kestrel =>
            {
                kestrel.Listen(IPAddress.Loopback, port);
                kestrel.Limits.MaxRequestBodySize = null;
                kestrel.Limits.MinRequestBodyDataRate = null;
                kestrel.RequestHeaderEncodingSelector = kestrel.ResponseHeaderEncodingSelector = _ => Encoding.Latin1;
            },
            answer,
            Cancel));
        return $"127.0.0.1:{port}";
    }

    /// <summary>Sends these very bytes, and returns the whole answer.</summary>
    public async Task<string> GetAsync(string target, string host = "127.0.0.1", string headers = "")
    {
        await using var connection = await ConnectAsync(Http, $"GET {target} HTTP/1.0\r\nHost: {host}\r\n{headers}\r\n");
        return await ReadToEndAsync(connection);
    }

    public HttpClient NewClient(int version) => new(new SocketsHttpHandler
    {
        UseProxy = false,
        SslOptions = { RemoteCertificateValidationCallback = (_, shown, _, _) => shown?.Subject == "CN=no certificate for this host" },
    })
    {
        BaseAddress = new($"https://127.0.0.1:{Https}"),
        DefaultRequestVersion = version == 2 ? HttpVersion.Version20 : HttpVersion.Version11,
        DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
    };

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_instances.Select(instance => instance.DisposeAsync().AsTask()));
        await _stop.CancelAsync();
        await Task.WhenAll(Proxies);
        _stop.Dispose();
        Directory.Delete(_directory, recursive: true);
    }
}
