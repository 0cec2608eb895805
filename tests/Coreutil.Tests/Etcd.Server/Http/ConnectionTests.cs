using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Sockets;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Etcd.Server.Http;

/// <summary>All ports treat their connections alike. The expected answers are those of Go's server, as in etcd 3.4.</summary>
public sealed class ConnectionTests : IAsyncDisposable
{
    private const string Get = "GET / HTTP/1.1\r\nHost: a\r\n\r\n";
    private const string Ok = "HTTP/1.1 200 OK";
    private readonly string _directory = Directory.CreateTempSubdirectory("connections-").FullName;
    private readonly TestAuthority _authority = new("authority");
    private readonly SocketLoops _loops = new(count: 1);
    private readonly List<Listeners> _listeners = [];
    private ConnectionLimit _limit = new(100, reserved: 0, NullLogger.Instance);
    private Func<EndPoint, Socket> _bind = RootSocket.Bind;

    /// <summary>Plain client ports run on the loops. The ports of peers and proxies run in the pool.</summary>
    public static TheoryData<string> Ports => ["loop", "pool", "tls"];

    public async ValueTask DisposeAsync()
    {
        foreach (var listeners in _listeners)
        {
            await listeners.DisposeAsync();
        }

        await _loops.DisposeAsync();
        _authority.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Theory]
    [MemberData(nameof(Ports))]
    public async Task A_quiet_connection_is_probed_after_30_seconds(string port)
    {
        var url = await ListenAsync(port, context =>
        {
            var socket = context.Features.GetRequiredFeature<IConnectionSocketFeature>().Socket;
            object? isOn = socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive);
            object? seconds = socket.GetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime);
            return Reply.TextAsync(context, 200, $"[{isOn} {seconds}]");
        });

        Assert.EndsWith("[1 30]", await AskAsync(url, Get), StringComparison.Ordinal);
    }

    // Kestrel checks its timeouts once a second, by a clock that a test cannot move.
    [Fact]
    public async Task An_idle_connection_stays_open()
    {
        using var client = await RawClient.ConnectAsync(await ListenAsync("loop", EchoAsync));

        await Task.Delay(TimeSpan.FromSeconds(1.5), TestContext.Current.CancellationToken);

        Assert.StartsWith(Ok, await client.FinishAsync(Get), StringComparison.Ordinal);
    }

    // The handler begins after the end of the input, so Kestrel finds the bodies and the end together.
    [Theory]
    [MemberData(nameof(Ports))]
    public async Task Complete_requests_are_answered_after_the_client_has_closed_its_sending_side(string port)
    {
        var url = await ListenAsync(port, async context =>
        {
            await Task.Delay(Timeout.Infinite, ClientEnd.InputEndedOf(context)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await EchoAsync(context);
        });
        string large = new('x', 30_000);

        string answers = await AskAsync(url, Get + Put(large) + Put("two")
            + "PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nthree\r\n0\r\n\r\n" + Put("four"));

        Assert.Equal(["", large, "two", "three", "four"], Regex.Matches(answers, "<(.*?)>").Select(match => match.Groups[1].Value));
    }

    [Theory]
    [MemberData(nameof(Ports))]
    public async Task A_request_that_is_cut_by_the_end_of_the_input_is_not_served(string port)
    {
        var url = await ListenAsync(port, EchoAsync);

        foreach (string cut in (string[])[Put("body")[..^1], Put("body")[..^4], Get[..^1], "PUT / HTTP/1.0\r\n", "PU"])
        {
            using var client = await RawClient.ConnectAsync(url, _authority.Pem);
            string answer = "";
            var failure = await Record.ExceptionAsync(async () => answer = await client.FinishAsync(cut));

            Assert.True(failure is null or IOException, $"{failure}");
            Assert.DoesNotContain(Ok, answer, StringComparison.Ordinal);
        }
    }

    [Theory]
    [MemberData(nameof(Ports))]
    public async Task An_endless_answer_is_aborted_when_its_client_has_left(string port)
    {
        var aborted = new TaskCompletionSource();
        var url = await ListenAsync(port, async context =>
        {
            while (!context.RequestAborted.IsCancellationRequested)
            {
                await context.Response.WriteAsync("more\n");
                await Task.Delay(1);
            }

            aborted.SetResult();
        });

        using (var client = await RawClient.ConnectAsync(url, _authority.Pem))
        {
            await client.SendAsync(Get);
            client.Socket.Shutdown(SocketShutdown.Send);
            Assert.Equal(Ok, await client.ReadLineAsync());
        }

        await aborted.Task.Soon();
    }

    [Theory]
    [MemberData(nameof(Ports))]
    public async Task A_write_of_HTTP_1_0_needs_no_length(string port)
    {
        var url = await ListenAsync(port, EchoAsync);
        (string Request, string Body)[] cases =
        [
            ("PUT /?dir=true HTTP/1.0\r\nHost: a\r\nConnection: close\r\n\r\n", "<>"),
            ("POST / HTTP/1.0\r\n\r\n", "<>"),
            ("PUT / HTTP/1.0\r\ncontent-length: 4\r\n\r\nbody", "<body>"),
            ("PUT / HTTP/1.0\r\nContent-Length: 4\n\nbody", "<body>"),
        ];
        foreach (var (request, body) in cases)
        {
            foreach (int pieceLength in (int[])[request.Length, 7])
            {
                using var client = await RawClient.ConnectAsync(url, _authority.Pem);
                foreach (char[] piece in request.Chunk(pieceLength))
                {
                    await client.SendAsync(new string(piece));
                    await Task.Delay(1, TestContext.Current.CancellationToken);
                }

                Assert.EndsWith(body, await client.ReadToEndAsync(), StringComparison.Ordinal);
            }
        }
    }

    [Theory]
    [InlineData("etcd.example:2379", "etcd.example:2379")]
    [InlineData("[::1]:2379", "[::1]:2379")]
    [InlineData("[::1]", "[::1]")]
    [InlineData("", "")]
    [InlineData("::1", "__1")]
    [InlineData("a:2379,b:2379", "a_2379_b_2379")]
    [InlineData("[fe80::1%25eth0]:2379", "_fe80__1_25eth0__2379")]
    [InlineData("%2Frun%2Fetcd", "_2Frun_2Fetcd")]
    [InlineData("a:", "a_")]
    [InlineData(":2379", "_2379")]
    [InlineData("a b", null)]
    [InlineData("a/b", null)]
    public async Task A_host_that_Go_accepts_is_accepted_in_every_request(string sent, string? seen)
    {
        var url = await ListenAsync("loop", context => Reply.TextAsync(context, 200, $"<{context.Request.Host.Value}>"));

        string answers = await AskAsync(url, $"{Get}GET / HTTP/1.1\r\nhost: {sent}\r\n\r\n");

        Assert.Contains(seen is null ? "HTTP/1.1 400 " : $"<{seen}>", answers, StringComparison.Ordinal);
    }

    [Theory]
    [MemberData(nameof(Ports))]
    public async Task A_connection_counts_from_its_accept_and_leaves_the_places_of_other_ports(string port)
    {
        _limit = new(3, reserved: 1, NullLogger.Instance);
        var (url, peers) = (await ListenAsync(port, EchoAsync), await ListenAsync("pool", EchoAsync, kind: PortKind.Peer));

        // These clients send nothing, not even a handshake.
        TcpClient[] silent = [.. Enumerable.Range(0, 3).Select(_ => new TcpClient(url.Host, url.Port))];
        Assert.False(await IsServedAsync(url));
        Assert.True(await IsServedAsync(peers));

        Array.ForEach(silent, client => client.Dispose());
        for (int served = 0, tries = 0; served < 10; tries++)
        {
            Assert.True(tries < 5000, "closed connections keep their places");
            served += await IsServedAsync(url) ? 1 : 0;
            await Task.Delay(5, TestContext.Current.CancellationToken);
        }
    }

    [Theory]
    [InlineData("loop")]
    [InlineData("pool")]
    public async Task The_address_0_0_0_0_serves_both_families_and_shows_IPv4_clients_as_such(string port)
    {
        SkipWithoutIPv6();
        var url = await ListenAsync(port, ShowAddressesAsync, "0.0.0.0");

        Assert.EndsWith("<127.0.0.1 127.0.0.1>", await AskAsync(url, Get), StringComparison.Ordinal);
        Assert.EndsWith("<::1 ::1>", await AskAsync(new($"http://[::1]:{url.Port}"), Get), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_address_0_0_0_0_leaves_IPv6_to_another_URL_with_its_port()
    {
        SkipWithoutIPv6();
        int port = FreePorts.Next();

        await NewListeners("loop", PortKind.Client).ListenAsync(
            [new($"http://0.0.0.0:{port}"), new($"http://[::1]:{port}")], [], TlsSettings.None, "tests", EchoAsync, CancellationToken.None);

        Assert.True(await IsServedAsync(new($"http://127.0.0.1:{port}")));
        Assert.True(await IsServedAsync(new($"http://[::1]:{port}")));
    }

    [Fact]
    public async Task The_address_0_0_0_0_works_on_a_kernel_without_IPv6()
    {
        _bind = endpoint => endpoint.AddressFamily == AddressFamily.InterNetworkV6
            ? throw new SocketException((int)SocketError.AddressFamilyNotSupported)
            : RootSocket.Bind(endpoint);

        Assert.True(await IsServedAsync(await ListenAsync("loop", EchoAsync, "0.0.0.0")));
    }

    private static void SkipWithoutIPv6()
    {
        const string Addresses = "/proc/net/if_inet6";
        bool hasIPv6 = File.Exists(Addresses) && File.ReadAllText(Addresses).Contains(" lo\n", StringComparison.Ordinal);
        Assert.SkipUnless(hasIPv6, "::1 is missing here");
    }

    private static string Put(string body) => $"PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: {body.Length}\r\n\r\n{body}";

    private static async Task EchoAsync(HttpContext context)
    {
        using var body = new StreamReader(context.Request.Body);
        await Reply.TextAsync(context, 200, $"<{await body.ReadToEndAsync(context.RequestAborted)}>");
    }

    private static Task ShowAddressesAsync(HttpContext context) =>
        Reply.TextAsync(context, 200, $"<{context.Connection.RemoteIpAddress} {context.Connection.LocalIpAddress}>");

    private async Task<string> AskAsync(Uri url, string requests)
    {
        using var client = await RawClient.ConnectAsync(url, _authority.Pem);
        return await client.FinishAsync(requests);
    }

    private async Task<bool> IsServedAsync(Uri url)
    {
        try
        {
            return (await AskAsync(url, Get)).StartsWith(Ok, StringComparison.Ordinal);
        }
        catch (Exception refused) when (refused is IOException or SocketException)
        {
            return false;
        }
    }

    private Listeners NewListeners(string port, PortKind kind)
    {
        _listeners.Add(new(NullLogger.Instance, TimeProvider.System, _limit, kind, port == "pool" ? null : _loops) { BindSocket = _bind });
        return _listeners[^1];
    }

    private async Task<Uri> ListenAsync(string port, RequestDelegate handler, string host = "127.0.0.1", PortKind kind = PortKind.Client)
    {
        var tls = TlsSettings.None;
        if (port == "tls")
        {
            var (certificate, key) = _authority.Issue("server");
            tls = new(Path.Combine(_directory, "certificate"), Path.Combine(_directory, "key"), "", false);
            await File.WriteAllTextAsync(Path.Combine(_directory, "certificate"), certificate);
            await File.WriteAllTextAsync(Path.Combine(_directory, "key"), key);
        }

        var url = new Uri($"{(port == "tls" ? "https" : "http")}://{host}:{FreePorts.Next()}");
        await NewListeners(port, kind).ListenAsync([url], [], tls, "tests", handler, CancellationToken.None);
        return new UriBuilder(url) { Host = "127.0.0.1" }.Uri;
    }
}
