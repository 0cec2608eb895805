using System.Net;
using System.Net.Sockets;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.Proxy;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Tests.Etcd.Server.Http;
using Coreutil.Tests.Shared;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Etcd.Server;

/// <summary>Clients that end early, send in chunks or stop reading, at a complete member and at a proxy in front of it.</summary>
public sealed class OrdinaryClientsTests(OrdinaryClientsTests.Servers servers) : IClassFixture<OrdinaryClientsTests.Servers>
{
    private const string Form = "Content-Type: application/x-www-form-urlencoded\r\n";
    private readonly string _key = $"/v2/keys/{Guid.NewGuid():N}";

    public static TheoryData<string> Targets => ["member", "proxy"];

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(Targets))]
    public async Task Each_write_of_a_client_that_closes_its_sending_side_is_applied_and_answered(string target)
    {
        const int Writes = 30;
        for (int count = 0; count < Writes; count++)
        {
            using var client = await ConnectAsync(target);
            string answer = await client.FinishAsync($"POST {_key} HTTP/1.1\r\nHost: a\r\n{Form}Content-Length: 7\r\n\r\nvalue=1");
            Assert.StartsWith("HTTP/1.1 201 ", answer, StringComparison.Ordinal);
        }

        Assert.Equal(Writes, (await GetAsync("member")).Nodes.Length);
    }

    [Theory]
    [MemberData(nameof(Targets))]
    public async Task The_end_of_the_input_ends_a_watch(string target)
    {
        using var client = await ConnectAsync(target);
        await client.SendAsync($"GET {_key}?wait=true HTTP/1.1\r\nHost: a\r\n\r\n");
        Assert.Equal("HTTP/1.1 200 OK", await client.ReadLineAsync());

        client.Socket.Shutdown(SocketShutdown.Send);

        Assert.True(await Record.ExceptionAsync(client.ReadToEndAsync) is null or IOException, "the watch stays open");
    }

    [Theory]
    [InlineData("member", "PUT", "")]
    [InlineData("member", "PUT", Form)]
    [InlineData("member", "DELETE", "")]
    [InlineData("proxy", "PUT", "")]
    public async Task A_write_whose_body_never_arrives_changes_nothing(string target, string method, string type)
    {
        await PutAsync("member", "kept");
        using var client = await ConnectAsync(target);

        // The server asks for the body when it begins to read it. A server that ignored the body would answer with the result.
        await client.SendAsync($"{method} {_key} HTTP/1.1\r\nHost: a\r\n{type}Content-Length: 9\r\nExpect: 100-continue\r\n\r\n");
        Assert.Equal("HTTP/1.1 100 Continue", await client.ReadLineAsync());
        Assert.True(await Record.ExceptionAsync(() => client.FinishAsync("value=")) is null or IOException);

        Assert.Equal("kept", (await GetAsync("member")).Value);
    }

    [Theory]
    [MemberData(nameof(Targets))]
    public async Task A_hundred_small_chunked_writes_can_be_open_at_once(string target)
    {
        var clients = await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => ConnectAsync(target)));
        foreach (var client in clients)
        {
            await client.SendAsync($"POST {_key} HTTP/1.1\r\nHost: a\r\n{Form}Transfer-Encoding: chunked\r\nExpect: 100-continue\r\n\r\n");
            Assert.Equal("HTTP/1.1 100 Continue", await client.ReadLineAsync());
        }

        string[] answers = await Task.WhenAll(clients.Select(async client =>
        {
            await client.SendAsync("7\r\nvalue=1\r\n0\r\n\r\n");
            return await client.ReadLineAsync() + await client.ReadLineAsync();
        }));

        Array.ForEach(clients, client => client.Dispose());
        Assert.All(answers, answer => Assert.Contains("HTTP/1.1 201 ", answer, StringComparison.Ordinal));
    }

    [Theory]
    [MemberData(nameof(Targets))]
    public async Task A_large_value_arrives_whole_in_the_answers_to_a_write_a_read_and_a_watch(string target)
    {
        string value = string.Concat(Enumerable.Repeat("ü<😀\"", 50_000));
        await PutAsync(target, value);
        using var watch = await servers.Http.GetAsync(UrlOf(target, "?wait=true"), HttpCompletionOption.ResponseHeadersRead, Cancel);

        var written = await PutAsync(target, "new" + value);

        Assert.Equal(("new" + value, value), (written.Node.Value, written.PrevNode?.Value));
        Assert.Equal(EtcdJson.WriteEvent(written), await watch.Content.ReadAsByteArrayAsync(Cancel).Soon());
        Assert.Equal("new" + value, (await GetAsync(target)).Value);
    }

    private Uri UrlOf(string target, string query = "") => new(target == "proxy" ? servers.Proxy : servers.Member, _key + query);

    private Task<RawClient> ConnectAsync(string target) => RawClient.ConnectAsync(UrlOf(target));

    private async Task<KeyNode> GetAsync(string target) =>
        EtcdJson.ReadEvent(await servers.Http.GetByteArrayAsync(UrlOf(target, "?quorum=true"), Cancel)).Node;

    private async Task<KeyEvent> PutAsync(string target, string value)
    {
        using var form = new FormUrlEncodedContent([KeyValuePair.Create("value", value)]);
        using var answer = await servers.Http.PutAsync(UrlOf(target), form, Cancel);
        var written = EtcdJson.ReadEvent(await answer.Content.ReadAsByteArrayAsync(Cancel));
        Assert.Equal(written.PrevNode is null ? HttpStatusCode.Created : HttpStatusCode.OK, answer.StatusCode);
        return written;
    }

    public sealed class Servers : IAsyncLifetime
    {
        private readonly string _directory = Directory.CreateTempSubdirectory("ordinary-clients-").FullName;
        private EtcdServer _member = null!;
        private EtcdProxy _proxy = null!;

        public Uri Member { get; } = NewUrl();

        public Uri Proxy { get; } = NewUrl();

        public HttpClient Http { get; } = new();

        public async ValueTask InitializeAsync()
        {
            var peer = NewUrl();
            var member = new EtcdConfig
            {
                DataDirectory = Path.Combine(_directory, "member"),
                ListenClientUrls = [Member],
                AdvertiseClientUrls = [Member],
                ListenPeerUrls = [peer],
                InitialAdvertisePeerUrls = [peer],
            };
            var proxy = new EtcdConfig { DataDirectory = Path.Combine(_directory, "proxy"), ListenClientUrls = [Proxy] };
            proxy = proxy with { Proxy = proxy.Proxy with { DialTimeout = TimeSpan.FromMinutes(1) } };
            _member = await EtcdServer.StartAsync(member, NullLogger.Instance, TimeProvider.System, Cancel);
            _proxy = await EtcdProxy.StartAsync(proxy, [peer.OriginalString], NullLogger.Instance, TimeProvider.System, Cancel);
        }

        public async ValueTask DisposeAsync()
        {
            Http.Dispose();
            await _proxy.DisposeAsync();
            await _member.DisposeAsync();
            Directory.Delete(_directory, recursive: true);
        }

        private static Uri NewUrl() => new($"http://127.0.0.1:{FreePorts.Next()}");
    }
}
