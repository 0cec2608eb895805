using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.V3;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcd.Client.V3;

public sealed class ExactKeysTests
{
    [Fact]
    public async Task Later_pages_begin_after_the_last_key_and_show_the_revision_of_the_first()
    {
        var (requests, keys) = (new List<string>(), new List<StoredKey>());
        await using var etcd = await LoopbackServer.StartAsync(AnswerAsync);
        using var http = new EtcdHttpClient(new() { Endpoints = [etcd.Url], EndpointTimeout = Eventually.Timeout });

        await new ExactKeys(new(http)).ListAsync(new("a", "z"), keys.Add, TestContext.Current.CancellationToken);

        Assert.Equal(3, keys.Count);
        Assert.All(requests[1..], request => Assert.Matches("\"key\":\"awA=\".*\"revision\":\"?1\\b", request));

        async Task AnswerAsync(HttpContext context)
        {
            using var body = new StreamReader(context.Request.Body);
            requests.Add(await body.ReadToEndAsync(context.RequestAborted));
            string page = $$"""{"kvs":[{"key":"aw=="}],"more":{{(requests.Count < 3 ? "true" : "false")}}}""";
            await context.Response.WriteAsync(
                $$"""{"header":{"revision":"{{requests.Count}}"},"succeeded":true,"responses":[{"response_range":{{page}}}]}""",
                context.RequestAborted);
        }
    }
}
