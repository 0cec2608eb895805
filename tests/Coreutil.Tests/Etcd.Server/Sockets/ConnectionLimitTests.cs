using Coreutil.Core.Net;
using Coreutil.Etcd.Server.Sockets;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Etcd.Server.Sockets;

/// <summary>The limit of connections leaves enough file descriptors for the log. A functional test uses real descriptors.</summary>
public sealed class ConnectionLimitTests
{
    [Theory]
    [InlineData(65536, 65386)]
    [InlineData(1024, 874)]
    [InlineData(200, 100)]
    [InlineData(1L << 40, int.MaxValue)]
    public void Some_descriptors_are_reserved(long descriptors, int connections) =>
        Assert.Equal(connections, ConnectionBudget.MostConnections(descriptors));

    [Fact]
    public void A_process_without_a_limit_refuses_nobody()
    {
        var limit = ConnectionLimit.For(descriptors: 0, descriptorsEach: 1, NullLogger.Instance);

        Assert.All(Enumerable.Range(0, 1000), _ => Assert.True(limit.TryOpen(PortKind.Client)));
    }

    [Theory]
    [InlineData(1024, 1, 874, 30)]
    [InlineData(200, 1, 100, 20)]
    [InlineData(1024, 2, 437, 15)]
    public void A_flood_on_one_kind_of_port_leaves_places_to_the_others(long descriptors, int descriptorsEach, int flood, int reserved)
    {
        var kinds = Enum.GetValues<PortKind>();
        foreach (var flooded in kinds)
        {
            var limit = ConnectionLimit.For(descriptors, descriptorsEach, NullLogger.Instance);

            Assert.Equal(flood, Fill(limit, flooded));
            Assert.All(kinds.Where(kind => kind != flooded), kind => Assert.Equal(reserved, Fill(limit, kind)));
        }
    }

    [Fact]
    public void Closed_connections_free_their_places_and_each_burst_is_logged_once()
    {
        const int Maximum = 8;
        var log = new RecordedLog();
        var limit = new ConnectionLimit(Maximum, reserved: 2, log);
        foreach (var (kind, bursts) in ((PortKind, int)[])[(PortKind.Client, 1), (PortKind.Peer, 2)])
        {
            Assert.Equal(Maximum, Fill(limit, kind));
            limit.OnClosed(kind);
            Assert.Equal(1, Fill(limit, kind));

            Assert.Equal(bursts, log.Count("connections are open"));
            for (int open = Maximum; open > 0; open--)
            {
                limit.OnClosed(kind);
            }
        }
    }

    private static int Fill(ConnectionLimit limit, PortKind kind) => Enumerable.Range(0, 2000).Count(_ => limit.TryOpen(kind));
}
