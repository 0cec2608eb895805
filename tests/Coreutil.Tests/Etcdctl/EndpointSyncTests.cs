using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcdctl;

/// <summary>The choice between the given endpoints and those that the members publish (<c>--no-sync</c> in etcdctl(1)).</summary>
public sealed class EndpointSyncTests
{
    private const string Etcdctl = "etcdctl --timeout 1m --total-timeout 1m --endpoints";

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_given_endpoint_stays_if_the_published_port_speaks_only_gRPC(bool hasV2)
    {
        string http = DebianEtcd.FreeUrl();
        await using var etcd = await RealEtcd.StartAsync(
            new DebianEtcd(EtcdVersion.V35) { HasV2 = hasV2, Flags = ["--listen-client-http-urls", http] });

        Assert.Equal(new(0, "v\n", ""), await ProgramRun.OfAsync($"{Etcdctl} {http} set /k v"));
        Assert.Equal(new(0, "v\n", ""), await ProgramRun.OfAsync($"{Etcdctl} {http} get /k"));
    }

    // The member may have carried out the write before the connection broke.
    [Fact]
    public async Task A_write_that_breaks_at_the_published_endpoint_is_not_sent_to_the_given_one()
    {
        var writes = new List<string>();
        await using var published = await LoopbackServer.StartAsync(context => AnswerAsync(context, "published", ""));
        await using var given = await LoopbackServer.StartAsync(context => AnswerAsync(context, "given", published.Url.OriginalString));

        var run = await ProgramRun.OfAsync($"{Etcdctl} {given.Url} mk --in-order /queue job");

        Assert.Equal(4, run.Code);
        Assert.Equal(["published"], writes);

        async Task AnswerAsync(HttpContext context, string server, string url)
        {
            if (HttpMethods.IsGet(context.Request.Method))
            {
                await context.Response.WriteAsync($$"""{"members":[{"id":"a","clientURLs":["{{url}}"]}]}""", context.RequestAborted);
                return;
            }

            writes.Add(server);
            context.Abort();
        }
    }
}
