using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Net;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Settings;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Api.Server;

// A socket file may be left from a killed fleetd, or belong to a running one.
public sealed class FleetApiServerTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("sockets").FullName;

    private string Socket => Path.Combine(_directory, "fleet.sock");

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task An_abandoned_socket_is_replaced()
    {
        using (var killed = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified))
        {
            killed.Bind(new UnixDomainSocketEndPoint(Path.Combine(_directory, "killed")));
            File.Move(Path.Combine(_directory, "killed"), Socket);
        }

        await using var server = await StartAsync("?mode=0600");
        await (await UnixSocket.ConnectAsync(Socket, TestContext.Current.CancellationToken)).DisposeAsync();
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(Socket));
    }

    [Fact]
    public async Task A_socket_of_a_running_process_is_kept()
    {
        await using var first = await StartAsync("");
        for (int attempt = 0; attempt < 2; attempt++)
        {
            var refusal = await Assert.ThrowsAsync<FleetStartException>(() => StartAsync(""));
            Assert.Contains("another process answers there", refusal.Message, StringComparison.Ordinal);
        }

        await (await UnixSocket.ConnectAsync(Socket, TestContext.Current.CancellationToken)).DisposeAsync();
    }

    [Theory]
    [InlineData("unix:///a.sock", "unix:///a.sock", true)]
    [InlineData("unix:///a.sock", "unix:///b.sock", false)]
    [InlineData("unix:///a.sock?mode=0600", "unix:///a.sock", false)]
    [InlineData("unix:///a.sock", "unix:///a.sock http://127.0.0.1:1", false)]
    public void A_reload_keeps_the_sockets_if_their_settings_are_unchanged(string before, string after, bool isSame)
    {
        Assert.Equal(isSame, FleetApiServer.IsSame(Config(before), Config(after)));

        static FleetConfig Config(string listen) => new() { Listen = [.. listen.Split(' ').Select(address => new Uri(address))] };
    }

    [Fact]
    public void Other_TLS_files_or_inherited_sockets_need_new_sockets()
    {
        var config = new FleetConfig { TlsCertFile = "a", TlsKeyFile = "a", TlsClientCaFile = "a", ListenDescriptors = [(3, "")] };

        Assert.True(FleetApiServer.IsSame(config, config with { Verbosity = 1, ListenDescriptors = [(3, "")] }));
        Assert.All(
            [config with { TlsCertFile = "b" }, config with { TlsKeyFile = "b" }, config with { TlsClientCaFile = "b" }, config with { ListenDescriptors = [(4, "")] }, config with { ListenDescriptors = [(3, "tls")] }],
            other => Assert.False(FleetApiServer.IsSame(config, other)));
    }

    // The API runs commands as root on every machine. Even on the loopback interface every local user can reach it.
    [Theory]
    [InlineData("http://127.0.0.1:0", null, false)]
    [InlineData("http://127.0.0.1:0?insecure=false", "/ca.pem", false)]
    [InlineData("https://127.0.0.1:0", null, false)]
    [InlineData("http://127.0.0.1:0?readonly=true", null, true)]
    [InlineData("http://127.0.0.1:0?insecure=true", null, true)]
    public async Task An_address_without_client_certificates_must_be_allowed_explicitly(string address, string? authorities, bool isTaken)
    {
        var config = new FleetConfig { Listen = [new(address)], TlsClientCaFile = authorities };
        async Task StartAndEndAsync() => await (await FleetApiServer.StartAsync(config, _ => Task.CompletedTask, NullLogger.Instance, CancellationToken.None)).DisposeAsync();

        var refusal = await Record.ExceptionAsync(StartAndEndAsync);

        Assert.Equal(isTaken, refusal is null);
        Assert.True(isTaken || refusal!.Message.Contains($"everybody who reaches {address} could run commands as root", StringComparison.Ordinal), refusal?.Message);
    }

    [Theory]
    [InlineData("PUT", "127.0.0.1", "Origin", "http://evil.example", true)]
    [InlineData("POST", "127.0.0.1", "Origin", "null", true)]
    [InlineData("GET", "evil.example", "User-Agent", "x", true)]
    [InlineData("GET", "127.0.0.1", "User-Agent", "Mozilla/5.0", false)]
    [InlineData("GET", "[::1]:49153", "User-Agent", "Mozilla/5.0", false)]
    [InlineData("GET", "localhost:49153", "User-Agent", "Mozilla/5.0", false)]
    [InlineData("PUT", "domain-sock", "User-Agent", "Go-http-client/1.1", false)]
    [InlineData("GET", "_2Fvar_2Frun_2Ffleet.sock", "User-Agent", "Python-httplib2/0.9", false)]
    public void A_web_page_cannot_reach_the_API_through_a_users_browser(string method, string host, string header, string value, bool isRefused)
    {
        var request = new DefaultHttpContext().Request;
        (request.Method, request.Scheme, request.Host) = (method, "http", new HostString(host));
        request.Headers[header] = value;
        request.HttpContext.Connection.LocalIpAddress = IPAddress.Loopback;

        Assert.Equal(isRefused, BrowserRequests.Refuse(request) is not null);
    }

    [Theory]
    [InlineData("http", "10.0.0.1")]
    [InlineData("https", "127.0.0.1")]
    public void A_client_on_the_network_or_with_TLS_may_use_any_host_name(string scheme, string address)
    {
        var http = new DefaultHttpContext { Request = { Method = "PUT", Scheme = scheme, Host = new("core-01.example") } };
        http.Connection.LocalIpAddress = IPAddress.Parse(address);

        Assert.Null(BrowserRequests.Refuse(http.Request));
    }

    private Task<FleetApiServer> StartAsync(string options) =>
        FleetApiServer.StartAsync(new() { Listen = [new($"unix://{Socket}{options}")] }, http => http.Response.WriteAsync("here"), NullLogger.Instance, CancellationToken.None);
}
