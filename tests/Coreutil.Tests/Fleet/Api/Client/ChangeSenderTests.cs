using System.Net;
using System.Net.Sockets;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Api.Server;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Fleet.Api.Client;

// fleetctl(1), --endpoint: a change is never sent twice.
public sealed class ChangeSenderTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory();
    private Socket? _listener;
    private int _requests;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _listener?.Dispose();
        _directory.Delete(recursive: true);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_change_without_an_answer_is_sent_once_and_has_an_unknown_result(bool isUnix)
    {
        using var api = new FleetApiClient(new(Listen(answers: 0, isUnix)));

        var failure = await Assert.ThrowsAsync<FleetApiException>(() => api.RestartOnAsync("a.service", "m", Cancel));
        await Assert.ThrowsAsync<FleetApiException>(() => api.DeleteUnitAsync("a.service", Cancel));

        Assert.Equal(2, _requests);
        Assert.Matches("^No fleetd answers on .*\n.*the result is unknown", failure.Advice);
    }

    [Fact]
    public async Task A_change_without_a_connection_has_no_unknown_result()
    {
        using var api = new FleetApiClient(new($"unix://{_directory}/none"));

        var failure = await Assert.ThrowsAsync<FleetApiException>(() => api.DeleteUnitAsync("a.service", Cancel));

        Assert.EndsWith("FLEETCTL_ENDPOINT.", failure.Advice, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_forwarded_change_without_an_answer_is_sent_once()
    {
        using var forwarder = new MachineForwarder(new() { Endpoints = [] });

        Assert.Equal(502, await ForwardAsync(forwarder, "POST", Listen(answers: 0)));
        Assert.Equal(1, _requests);
    }

    [Fact]
    public async Task A_stale_connection_does_not_fail_a_change()
    {
        string address = Listen(answers: 1);
        using var api = new FleetApiClient(new(address));
        using var forwarder = new MachineForwarder(new() { Endpoints = [] });
        await api.ListMachinesAsync(Cancel);
        await ForwardAsync(forwarder, "GET", address);

        await AssertChangesAsync();
        await Task.Delay(ChangeSender.ConnectionLifetime * 2, Cancel);
        await AssertChangesAsync();

        async Task AssertChangesAsync()
        {
            Assert.True(await api.DeleteUnitAsync("a.service", Cancel));
            Assert.Equal(200, await ForwardAsync(forwarder, "POST", address));
        }
    }

    private static async Task<int> ForwardAsync(MachineForwarder forwarder, string method, string address)
    {
        var http = new DefaultHttpContext { Request = { Method = method, Path = "/a" } };
        await forwarder.ForwardAsync(http, new() { Id = "m", ApiAddress = address }, "m");
        return http.Response.StatusCode;
    }

    /// <summary>After its answers, each connection looks open until the next request, as after a reboot of the server.</summary>
    private string Listen(int answers, bool isUnix = false)
    {
        EndPoint address = isUnix ? new UnixDomainSocketEndPoint($"{_directory}/s") : new IPEndPoint(IPAddress.Loopback, 0);
        _listener = new(address.AddressFamily, SocketType.Stream, ProtocolType.Unspecified);
        _listener.Bind(address);
        _listener.Listen();
        _ = ServeAsync(_listener, answers);
        return isUnix ? $"unix://{address}" : $"http://{_listener.LocalEndPoint}";
    }

    private async Task ServeAsync(Socket listener, int answers)
    {
        await using var connection = new NetworkStream(await listener.AcceptAsync(Cancel), ownsSocket: true);
        _ = ServeAsync(listener, answers);
        using var reader = new StreamReader(connection);
        while (await reader.ReadLineAsync(Cancel) is { } line)
        {
            if (line.Length > 0)
            {
                continue;
            }

            Interlocked.Increment(ref _requests);
            if (answers-- == 0)
            {
                return;
            }

            await connection.WriteAsync("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"u8.ToArray(), Cancel);
        }
    }
}
