using System.Text;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Tests.Etcd.Server.Consensus;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Etcd.Server.Http;

/// <summary>The answer to a client: the status, the headers, and the body as text.</summary>
internal sealed record Answer(int Status, IHeaderDictionary Headers, string Body)
{
    public string Index => Headers["X-Etcd-Index"].ToString();

    /// <summary>Sends a request to a handler.</summary>
    /// <param name="received">Shows the body while the handler still writes it.</param>
    public static async Task<Answer> OfAsync(
        RequestDelegate handler, string method, string target, IHeaderDictionary headers, byte[] body, MemoryStream? received = null)
    {
        using var answer = received ?? new MemoryStream();
        var context = new DefaultHttpContext();
        context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget = target;
        context.Request.Method = method;
        string path = ReceivedTarget.PathAndQuery(target).Split('?')[0];
        context.Request.Path = path.StartsWith('/') ? Uri.UnescapeDataString(path) : "";
        (context.Request.Scheme, context.Request.Host) = ("http", new HostString("m1", 2379));
        (context.Request.Body, context.Request.ContentLength) = (new MemoryStream(body), body.Length);
        context.Response.Body = answer;
        foreach (var (name, values) in headers)
        {
            context.Request.Headers[name] = values;
        }

        await handler(context);
        return new Answer(context.Response.StatusCode, context.Response.Headers, Encoding.UTF8.GetString(answer.ToArray()));
    }
}

/// <summary>A running member, called through its HTTP handlers without a socket.</summary>
internal sealed class ClientPort : IAsyncDisposable
{
    private readonly PeerTransport _transport;
    private readonly EtcdConfig _config;

    private ClientPort(LoopMember member, EtcdConfig config)
    {
        (Member, _config) = (member, config);
        _transport = new PeerTransport(LoopMember.Self, cluster: 7, TlsSettings.None, LoopMember.Times.Election, _ => "", member.Metrics, member.Time, NullLogger.Instance);
        var self = new Member(LoopMember.Self.Value, "m1", ["http://m1:2380"], ["http://m1:2379"]);
        Local = With(self);
        Ports = NewPorts();
    }

    public LoopMember Member { get; }

    public LocalMember Local { get; }

    public MemberPorts Ports { get; }

    public static async Task<ClientPort> OpenAsync(EtcdConfig? config = null, int members = 1) =>
        new(await LoopMember.StartAsync(members, quotaBytes: config?.QuotaBytes ?? long.MaxValue), config ?? new EtcdConfig());

    /// <summary>Further handlers of the same member.</summary>
    public MemberPorts NewPorts(ILogger? log = null, LocalMember? local = null, CancellationToken stopping = default) => new(
        _config, local ?? Local, Member.Watchers, Member.Statistics, Member.Metrics, Member.SnapshotDirectory, Member.SnapshotDirectory, new MemberLog(log ?? NullLogger.Instance),
        draining: CancellationToken.None, stopping);

    /// <summary>The same member with another name or id.</summary>
    public LocalMember With(Member self) => new(self, clusterId: 7, Member.Replicated, _transport);

    /// <summary>For a real server in front of the member.</summary>
    public Task HandleAsync(HttpContext context) => Ports.Clients(context);

    /// <summary>Returns when the response is complete. A watch is registered before the call returns its task.</summary>
    /// <param name="body">A form, or JSON if it begins like JSON.</param>
    public Task<Answer> SendAsync(string method, string target, string body = "", string? user = null, IHeaderDictionary? further = null)
    {
        var headers = further ?? new HeaderDictionary();
        if (body.Length > 0)
        {
            headers.ContentType = body[0] is '{' or '[' ? "application/json" : "application/x-www-form-urlencoded";
        }

        if (user is not null)
        {
            headers.Authorization = "Basic " + Convert.ToBase64String(Encoding.UTF8.GetBytes(user));
        }

        return Answer.OfAsync(Ports.Clients, method, target, headers, Encoding.UTF8.GetBytes(body)).Soon();
    }

    /// <summary>Sends a request like another member.</summary>
    public Task<Answer> SendToPeerPortAsync(string method, string target, IHeaderDictionary headers, byte[] body) =>
        Answer.OfAsync(Ports.Peers!, method, target, headers, body).Soon();

    public async ValueTask DisposeAsync()
    {
        await _transport.DisposeAsync();
        await Member.DisposeAsync();
    }
}
