using System.Text;
using Coreutil.Cluster.Discovery;
using Coreutil.Core.Net;
using Coreutil.Tests.Core.Net;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Cluster.Discovery;

// etcd.md §5: one of the two SRV names is enough. The record with one of the machine's own addresses gets the member's own name.
public sealed class ServerSrvDiscoveryTests
{
    [Theory]
    [InlineData(true, true, "0=https://127.0.0.1:1,me=https://127.0.0.2:1,1=http://127.0.0.1:2,2=http://127.0.0.2:2")]
    [InlineData(true, false, "0=https://127.0.0.1:1,me=https://127.0.0.2:1")]
    [InlineData(false, true, "0=http://127.0.0.1:2,1=http://127.0.0.2:2")]
    public async Task Other_members_are_numbered(bool hasTls, bool hasPlain, string cluster) => Assert.Equal(cluster, await FindAsync(hasTls, hasPlain));

    [Fact]
    public async Task A_domain_without_either_name_is_no_cluster() => Assert.StartsWith(
        "SRV discovery failed: too many errors querying DNS SRV records: error querying DNS SRV records for _etcd-server-ssl ",
        (await Assert.ThrowsAsync<SrvLookupException>(() => FindAsync(false, false))).Message,
        StringComparison.Ordinal);

    [Fact]
    public async Task The_name_of_a_cluster_is_a_suffix_of_both_services() => Assert.Matches(
        "_etcd-server-ssl-blue .*_etcd-server-blue ",
        (await Assert.ThrowsAsync<SrvLookupException>(() => FindAsync(false, false, "blue"))).Message);

    private static async Task<string> FindAsync(bool hasTls, bool hasPlain, string name = "")
    {
        using var server = new NameServer(query =>
        {
            bool isTls = Encoding.ASCII.GetString(query).Contains("-ssl", StringComparison.Ordinal);
            return (isTls ? hasTls : hasPlain)
                ? NameServer.Reply(query, 0, NameServer.Record(1, 1, (ushort)(isTls ? 1 : 2), "127.0.0.1", isPointer: false), NameServer.Record(2, 1, (ushort)(isTls ? 1 : 2), "127.0.0.2", isPointer: false))
                : NameServer.Reply(query, 3);
        });
        return await ServerSrvDiscovery.FindAsync(
            new SrvResolver([server.EndPoint], TimeProvider.System), new() { SrvDomain = "example.com", SrvName = name }, "me",
            [new Uri("https://127.0.0.2:1")], NullLogger.Instance, CancellationToken.None);
    }
}
