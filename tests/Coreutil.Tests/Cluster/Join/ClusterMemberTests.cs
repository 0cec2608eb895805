using System.Net;
using Coreutil.Cluster.Join;

namespace Coreutil.Tests.Cluster.Join;

public sealed class ClusterMemberTests
{
    [Theory]
    [InlineData("10.0.0.1", "https://10.0.0.1:3001", "https://0.0.0.0:3001", "https://0.0.0.0:3003")]
    [InlineData("fd00::1", "https://[fd00::1]:3001", "https://[::]:3001", "https://[::]:3003")]
    [InlineData("127.0.0.1", "https://127.0.0.1:3001", "https://127.0.0.1:3001", "https://127.0.0.1:3003")] // for other nodes of this machine
    public void Members_find_each_other(string address, string peerUrl, string peerListener, string apiListener)
    {
        var member = new ClusterMember { Name = "a", Address = IPAddress.Parse(address), Port = 3000, RootSocket = new("unix:///etcd.sock") };

        Assert.Equal((peerUrl, peerListener, apiListener), (member.PeerUrl, member.PeerListener.OriginalString, member.ApiListener.OriginalString));
    }
}
