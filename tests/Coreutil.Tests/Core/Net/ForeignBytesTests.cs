using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Web;
using Coreutil.Core.Net;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Etcd.Server.Proxy;
using Coreutil.Etcd.Server.Sockets;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Api.Server;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Core.Net;

// RFC 9112, 3 and 5: each byte that a program puts into a request for another is passed on, encoded or refused.
public sealed class ForeignBytesTests : IDisposable
{
    private const string WellFormed = @"\A[!-~]+ /[!-~]* HTTP/1\.1\r\n([!-9;-~]+: [^\r\n\0]*\r\n)+\r\n\z";

    private readonly TcpListener _server = new(IPAddress.Loopback, 0);
    private readonly ConcurrentQueue<string> _heads = new();

    public ForeignBytesTests()
    {
        _server.Start();
        _ = AcceptAsync();
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private string Origin => $"http://{_server.LocalEndpoint}";

    public void Dispose() => _server.Dispose();

    [Theory]
    [SlowTest]
    [InlineData("^", "/", "x", "x")]
    [InlineData("GET", "/^", "x", "x")]
    [InlineData("GET", "/?^", "x", "x")]
    [InlineData("GET", "/", "x", "^")]
    [InlineData("GET", "/", "x-forwarded-for", "^")]
    [InlineData("GET", "/", "^", "x")]
    public async Task The_proxy_of_etcd_changes_no_byte(string method, string target, string name, string value)
    {
        var (log, time, port) = (NullLogger.Instance, new SteppedTime(), FreePorts.Next());
        var endpoints = new ProxyEndpoints(TimeSpan.FromSeconds(5), time, new Random(1));
        endpoints.Replace([Origin]);
        using var http = new HttpMessageInvoker(PeerHttp.CreateHandler(TlsSettings.None, Eventually.Timeout));
        var proxy = new ReverseProxy(new(), endpoints, new(http, time, log), http, new(), time, log);
        await using var listeners = new Listeners(log, TimeProvider.System, new(1000, reserved: 0, log), PortKind.Client);
        await listeners.ListenAsync([new($"http://127.0.0.1:{port}")], [], TlsSettings.None, "a test", proxy.HandleAsync, Cancel);
        string[] fields = [":method", method, ":scheme", "http", ":authority", "127.0.0.1", ":path", target, name, value];

        // The proxy leaves out a header with an invalid name, which no member would use.
        bool mayDrop = name == "^";
        string request = $"{method} {target} HTTP/1.1\r\nHost: 127.0.0.1\r\n{name}: {value}\r\n\r\n";
        await CheckAsync(text => SendHttp1Async(port, Put(text, request)), Encoding.Latin1, mayDrop);
        await CheckAsync(text => SendHttp2Async(port, fields.Select(field => Put(text, field))), Encoding.Latin1, mayDrop);

        Assert.Single(endpoints.Available);
    }

    [Theory]
    [InlineData("/^", "")]
    [InlineData("/", "?^")]
    public async Task The_relay_between_machines_changes_no_byte(string path, string query)
    {
        using var forwarder = new MachineForwarder(new() { Endpoints = [] });

        await CheckAsync(text =>
        {
            var http = new DefaultHttpContext { Request = { Method = "GET", Path = new(Put(text, path)) } };
            http.Request.QueryString = new(Put(text, query));
            return forwarder.ForwardAsync(http, new() { Id = "m", ApiAddress = Origin }, "m");
        });
    }

    [Theory]
    [InlineData("/^")]
    [InlineData("/?^")]
    public async Task A_download_and_its_redirect_change_no_byte(string target)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });

        await CheckAsync(text => GetAsync(text, ExactUrl.Of(new(Origin + Put(text, target)))));
        await CheckAsync(text => GetAsync(text, ExactUrl.Resolve(new(Origin), new(Put(text, target), UriKind.Relative))));

        // These are URLs and not targets, so # begins the fragment, and a backslash is a slash, as in a browser.
        Task GetAsync(string text, Uri? url) => text[1] is '#' or '\\' ? Task.CompletedTask : http.GetStringAsync(url, Cancel);
    }

    [Fact]
    public async Task A_token_from_etcd_adds_no_line_to_a_request()
    {
        using var client = new EtcdHttpClient(new() { Endpoints = [new(Origin)], EndpointTimeout = Eventually.Timeout });

        await CheckAsync(async text =>
        {
            var request = new EtcdRequest(HttpMethod.Get, "/") { Authorization = text };
            var failure = await Record.ExceptionAsync(() => client.SendToAsync(new(Origin), request, Cancel));
            Assert.True(failure is null or HttpRequestException);
        });
    }

    [Fact]
    public async Task The_client_of_fleet_changes_no_byte_of_a_machine_ID()
    {
        using var client = new FleetApiClient(new(Origin));

        await CheckAsync(text => client.RestartOnAsync("a.service", text, Cancel));
    }

    private static string Put(string text, string pattern) => pattern.Replace("^", text, StringComparison.Ordinal);

    private static async Task SendHttp1Async(int port, string request)
    {
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, port, Cancel);
        await client.GetStream().WriteAsync(Encoding.Latin1.GetBytes(request), Cancel);
        await client.GetStream().ReadExactlyAsync(new byte[1], Cancel);
    }

    private static async Task SendHttp2Async(int port, IEnumerable<string> namesAndValues)
    {
        const byte Headers = 1, Reset = 3, Settings = 4, GoAway = 7, IsComplete = 5;
        var literals = namesAndValues.Select(text => $"{(char)text.Length}{text}").Chunk(2).Select(field => $"\0{field[0]}{field[1]}");
        byte[] block = Encoding.Latin1.GetBytes(string.Concat(literals));
        byte[] preface = [.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, 0, 0, 0, Settings, 0, 0, 0, 0, 0];
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, port, Cancel);
        var stream = client.GetStream();
        await stream.WriteAsync((byte[])[.. preface, 0, 0, (byte)block.Length, Headers, IsComplete, 0, 0, 0, 1, .. block], Cancel);

        byte[] frame = new byte[9];
        while (frame[3] is not (Headers or Reset or GoAway))
        {
            await stream.ReadExactlyAsync(frame, Cancel);
            await stream.ReadExactlyAsync(new byte[frame[2]], Cancel);
        }
    }

    /// <param name="encoding">Gives the bytes of a text in a target. Null: UTF-8.</param>
    private async Task CheckAsync(Func<string, Task> send, Encoding? encoding = null, bool mayDrop = false)
    {
        var wrong = new List<string>();
        for (char value = '\0'; value <= byte.MaxValue; value++)
        {
            string text = $"q{value}z";
            await send(text).Soon();
            if (!_heads.TryDequeue(out string? head))
            {
                Assert.False(char.IsAsciiLetterLower(value), $"{text} is refused");
                continue;
            }

            Assert.Matches(WellFormed, head);
            Assert.Empty(_heads);
            if (!mayDrop && !(head + HttpUtility.UrlDecode(head, encoding ?? Encoding.UTF8)).Contains(text, StringComparison.Ordinal))
            {
                wrong.Add($"{(int)value:X2}: {head}");
            }
        }

        Assert.Empty(wrong);
    }

    private async Task AcceptAsync()
    {
        while (true)
        {
            _ = RecordAsync(await _server.AcceptTcpClientAsync(Cancel));
        }
    }

    /// <summary>Keeps the connection open, so that bytes of an earlier request would show.</summary>
    private async Task RecordAsync(TcpClient client)
    {
        using var connection = client;
        byte[] buffer = new byte[4096];
        string head = "";
        while (await client.GetStream().ReadAsync(buffer, Cancel) is > 0 and var count)
        {
            head += Encoding.Latin1.GetString(buffer, 0, count);
            if (head.EndsWith("\r\n\r\n", StringComparison.Ordinal))
            {
                _heads.Enqueue(head);
                head = "";
                await client.GetStream().WriteAsync("HTTP/1.1 204 No Content\r\n\r\n"u8.ToArray(), Cancel);
            }
        }
    }
}
