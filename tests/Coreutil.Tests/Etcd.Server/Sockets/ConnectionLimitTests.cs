using Coreutil.Etcd.Server.Sockets;
using Microsoft.AspNetCore.Connections;

namespace Coreutil.Tests.Etcd.Server.Sockets;

/// <summary>The limit of connections leaves enough file descriptors for the log. A functional test uses real descriptors.</summary>
public sealed class ConnectionLimitTests
{
    [Theory]
    [InlineData(65536, 65386)]
    [InlineData(1024, 874)]
    [InlineData(200, 100)]
    [InlineData(0, int.MaxValue)]
    [InlineData(1L << 40, int.MaxValue)]
    public void Some_descriptors_are_reserved(long descriptors, int connections) => Assert.Equal(connections, ConnectionLimit.MostConnections(descriptors));

    [Fact]
    public async Task Connections_beyond_the_limit_are_closed_and_each_burst_is_logged_once()
    {
        const int Maximum = 4;
        var log = new RecordedLog();
        var serving = new List<TaskCompletionSource>();
        var handler = new ConnectionLimit(Maximum, log).Around(_ =>
        {
            serving.Add(new TaskCompletionSource());
            return serving[^1].Task;
        });
        for (int storm = 1; storm <= 2; storm++)
        {
            Task[] open = [.. Enumerable.Range(0, Maximum).Select(_ => handler(new DefaultConnectionContext()))];
            for (int more = 0; more < 3; more++)
            {
                var refused = new DefaultConnectionContext();
                await handler(refused).Soon();
                await Eventually.IsTrueAsync(() => refused.ConnectionClosed.IsCancellationRequested, "the connection stays open");
            }

            Assert.Equal((Maximum, storm), (serving.Count, log.Count("connections are open")));
            serving.ForEach(connection => connection.SetException(new IOException()));
            serving.Clear();
            await Task.WhenAll(open).ContinueWith(_ => { }, TaskScheduler.Default).Soon();
        }
    }
}
