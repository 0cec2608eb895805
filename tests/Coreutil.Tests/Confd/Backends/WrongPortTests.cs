using System.Net;
using System.Net.Sockets;
using Coreutil.Confd.Backends;
using Coreutil.Confd.Settings;
using Coreutil.Etcd.Client;

namespace Coreutil.Tests.Confd.Backends;

/// <summary>The messages for a port that speaks another protocol.</summary>
public sealed class WrongPortTests
{
    [Theory]
    [InlineData(true, "no answer to the TLS handshake")]
    [InlineData(false, "the TLS handshake failed")]
    public async Task TLS_to_a_plain_port_of_redis_names_the_address(bool isSilent, string reason)
    {
        var cancel = TestContext.Current.CancellationToken;
        var time = new SteppedTime();
        using var workshop = new Workshop();
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var settings = workshop.Settings with { Backend = "redis", Nodes = [$"rediss://{listener.LocalEndpoint}"] };
        using var backend = BackendFactory.Open(settings, workshop, time);

        var reading = backend.GetValuesAsync(new KeyRequest(["/app"]), cancel);
        using var client = await listener.AcceptTcpClientAsync(cancel);
        await client.GetStream().ReadExactlyAsync(new byte[1], cancel);
        if (isSilent)
        {
            await time.PassAsync(TimeSpan.FromSeconds(10));
        }
        else
        {
            await client.GetStream().WriteAsync("-ERR unknown command\r\n"u8.ToArray(), cancel);
        }

        var failure = await Assert.ThrowsAsync<ConfdException>(() => reading.Soon());
        Assert.StartsWith($"redis: {listener.LocalEndpoint}: {reason}", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_TLS_connection_that_ends_without_an_answer_names_the_gRPC_port_as_a_cause()
    {
        string message = GoNetError.Describe(new HttpRequestException(HttpRequestError.ResponseEnded), new Uri("https://127.0.0.1:1"));

        Assert.Contains("only gRPC: use a URL of etcd's --listen-client-http-urls", message, StringComparison.Ordinal);
    }
}
