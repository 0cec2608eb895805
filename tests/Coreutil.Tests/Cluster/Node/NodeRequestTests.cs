using System.Collections.Immutable;
using System.Net;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;

namespace Coreutil.Tests.Cluster.Node;

// The addresses and ports that follow from the options.
public sealed class NodeRequestTests
{
    [Theory]
    [InlineData("", "http://127.0.0.1:3000", "http://127.0.0.1:3000")]
    [InlineData("172.17.0.1", "http://127.0.0.1:3000 http://172.17.0.1:3000", "http://172.17.0.1:3000")]
    [InlineData("127.0.0.1", "http://127.0.0.1:3000", "http://127.0.0.1:3000")]
    [InlineData("0.0.0.0", "http://0.0.0.0:3000", "http://10.0.0.1:3000")]
    [InlineData("0.0.0.0 172.17.0.1 fd00::1", "http://0.0.0.0:3000 http://[fd00::1]:3000", "http://10.0.0.1:3000")]
    [InlineData("172.17.0.1 ::", "http://[::]:3000", "http://172.17.0.1:3000")]
    public void The_store_advertises_the_address_on_which_it_listens(string listen, string listeners, string advertised)
    {
        var request = Request() with { ListenAddresses = [.. listen.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(IPAddress.Parse)] };

        Assert.Equal(listeners, Text(request.ClientListeners));
        Assert.Equal(advertised, Text(request.AdvertisedClientUrls));
    }

    [Fact]
    public void Old_clients_find_a_node_on_the_old_ports() =>
        Assert.Equal("http://127.0.0.1:2379 http://127.0.0.1:4001", Text((Request(ClusterMember.DefaultPort)).ClientListeners));

    // Every user of the new machine can read command lines, so the command does not contain the token.
    [Theory]
    [InlineData("/var/lib/node", "/var/lib/node")]
    [InlineData("/srv/bob's node", @"'/srv/bob'\''s node'")]
    public void The_command_for_another_machine_can_be_pasted(string directory, string quoted)
    {
        var token = new JoinToken(new('a', 64), new('b', 32));

        Assert.Equal($"NODE_TOKEN={token} coreutil node --data-dir {quoted} --join 10.0.0.1:3002", (Request() with { DataDirectory = directory }).CommandToJoin(token));
    }

    private static NodeRequest Request(int port = 3000) => new()
    {
        DataDirectory = "/var/lib/node",
        Member = new() { Name = "a", Address = IPAddress.Parse("10.0.0.1"), Port = port, RootSocket = NodeRequest.RootSocketIn("/var/lib/node") },
    };

    private static string Text(ImmutableArray<Uri> urls) => string.Join(' ', urls.Select(url => url.OriginalString));
}
