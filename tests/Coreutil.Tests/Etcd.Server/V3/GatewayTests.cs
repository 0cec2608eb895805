using System.Net;
using System.Net.WebSockets;
using System.Text;
using Coreutil.Etcd.Rpc;

namespace Coreutil.Tests.Etcd.Server.V3;

// docs/reference/etcd-v3-api.md, "What is served".
public sealed class GatewayTests : MemberWithV3
{
    [Fact]
    public async Task A_WebSocket_gets_each_event_as_one_message_and_its_close_ends_the_watch()
    {
        await StartAsync();
        using var socket = await OpenAsync("watch", """{"create_request":{"key":"aw=="}}""");
        Assert.Matches("\"created\":true", await ReceiveAsync(socket));

        await Client.PutAsync("k", new string('v', 300_000));

        Assert.Matches("""^{"result":.*"value":"\w{400000}".*}\z""", await ReceiveAsync(socket));
        await socket.CloseAsync(WebSocketCloseStatus.NormalClosure, null, Cancel).Soon();
        await UntilAsync(async () => (await SendAsync("GET", "/metrics")).Body.Contains("etcd_v3_watches 0", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_WebSocket_gets_the_reason_of_a_refusal_and_is_closed()
    {
        await StartAsync();
        using var socket = await OpenAsync("kv/put", "nonsense");

        Assert.Matches("is no JSON", await ReceiveAsync(socket));
        await ReceiveAsync(socket);
        Assert.Equal(WebSocketCloseStatus.NormalClosure, socket.CloseStatus);
    }

    [Fact]
    public async Task A_foreign_web_page_gets_no_WebSocket()
    {
        await StartAsync();

        Assert.Matches("403", (await Assert.ThrowsAsync<WebSocketException>(() => OpenAsync("watch", "{}", "http://other.test"))).Message);
    }

    [Fact]
    public async Task A_whole_number_may_have_a_point()
    {
        await StartAsync();

        Assert.Matches("\"TTL\":\"50\"", (await SendAsync("POST", "/v3/lease/grant", """{"TTL":50.0}""")).Body);
        Assert.Equal(HttpStatusCode.BadRequest, (await SendAsync("POST", "/v3/lease/grant", """{"TTL":50.5}""")).Status);
    }

    [Fact]
    public async Task A_browser_gives_its_token_as_a_protocol_of_the_WebSocket()
    {
        await Member.StartAsync(Config);
        await Client.CallAsync("etcdserverpb.Auth/UserAdd", new AuthUserAddRequest { Name = "root", Password = "pw" });
        await Client.CallAsync("etcdserverpb.Auth/UserGrantRole", new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await Client.CallAsync("etcdserverpb.Auth/AuthEnable", new EmptyRequest());
        var login = await Client.CallAsync(
            "etcdserverpb.Auth/Authenticate", new AuthenticateRequest { Name = "root", Password = "pw" }, AuthenticateResponse.Parser);

        using var socket = await OpenAsync("watch", """{"create_request":{"key":"aw=="}}""", origin: null, "Bearer", login.Token);

        Assert.Equal("Bearer", socket.SubProtocol);
        Assert.Matches("\"created\":true}", await ReceiveAsync(socket));
    }

    private static async Task<string> ReceiveAsync(WebSocket socket)
    {
        using var message = new StreamReader(WebSocketStream.CreateReadableMessageStream(socket));
        return await message.ReadToEndAsync(Cancel).Soon();
    }

    private async Task<ClientWebSocket> OpenAsync(string path, string request, string? origin = null, params string[] protocols)
    {
        var socket = new ClientWebSocket();
        Array.ForEach(protocols, socket.Options.AddSubProtocol);
        socket.Options.SetRequestHeader("Origin", origin ?? $"http://{Member.Url.Authority}");
        await socket.ConnectAsync(new($"ws://{Member.Url.Authority}/v3/{path}"), Cancel).Soon();
        await socket.SendAsync(Encoding.UTF8.GetBytes(request), WebSocketMessageType.Text, endOfMessage: true, Cancel);
        return socket;
    }
}
