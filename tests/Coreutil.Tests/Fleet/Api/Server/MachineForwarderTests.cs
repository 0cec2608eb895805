using System.Net;
using System.Net.Sockets;
using System.Text;
using Coreutil.Fleet.Api.Server;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Fleet.Api.Server;

// The other machine may be silent, or a worker whose answers cannot be trusted.
public sealed class MachineForwarderTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    [SlowTest]
    public async Task A_machine_that_never_finishes_the_handshake_is_a_bad_gateway()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();

        Assert.Equal(502, (await ForwardAsync($"https://{silent.LocalEndpoint}")).StatusCode);
    }

    [Theory]
    [InlineData("307 Temporary Redirect\r\nLocation: http://127.0.0.1:1/", 307, null)]
    [InlineData("307 Temporary Redirect\r\nLocation: http://127.0.0.1:1/", 307, null, "POST")]
    [InlineData("200 OK\r\nContent-Type: text/html", 200, "text/plain; charset=utf-8")]
    public async Task An_answer_neither_redirects_nor_becomes_a_page(string head, int status, string? type, string method = "GET")
    {
        using var machine = new TcpListener(IPAddress.Loopback, 0);
        machine.Start();

        var forwarding = ForwardAsync($"http://{machine.LocalEndpoint}", method);
        using var connection = await machine.AcceptSocketAsync(Cancel);
        await connection.SendAsync(Encoding.ASCII.GetBytes($"HTTP/1.1 {head}\r\nContent-Length: 0\r\n\r\n"), Cancel);

        var answer = await forwarding;
        Assert.Equal((status, type), (answer.StatusCode, answer.ContentType));
    }

    private static async Task<HttpResponse> ForwardAsync(string address, string method = "GET")
    {
        using var forwarder = new MachineForwarder(new() { Endpoints = [] });
        var http = new DefaultHttpContext { Request = { Method = method, Path = "/a" } };
        await forwarder.ForwardAsync(http, new() { Id = "m", ApiAddress = address }, "m");
        return http.Response;
    }
}
