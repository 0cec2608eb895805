using System.Net;
using System.Text.Json;
using Coreutil.Core.Net;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Machines;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api.Server;

/// <summary>Forwards a request to the fleetd of another machine. The answer is passed on piece by piece, so that a followed journal stays open.</summary>
internal sealed class MachineForwarder : IDisposable
{
    /// <summary>Marks a forwarded request. Without it, two machines that disagree could forward a request to each other forever.</summary>
    private const string ForwardedHeader = "X-Fleet-Forwarded";

    private const string PlainText = "text/plain; charset=utf-8";

    private const int LargestBody = 4 << 20;

    // A dead machine must be noticed soon. One that accepts the connection gets longer, because its fleetd may be busy or just starting.
    private static readonly TimeSpan _connectTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan _handshakeTimeout = TimeSpan.FromSeconds(10);

    private readonly HttpClient _http;
    private readonly ChangeSender _changes;

    /// <param name="tls">The certificate of this machine.</param>
    public MachineForwarder(EtcdClientOptions tls)
    {
        // The other machine may be a worker. It must not redirect a request that has this machine's rights.
        var handler = EtcdTls.CreateHandler(tls, ConnectAsync);
        handler.AllowAutoRedirect = false;
        handler.ConnectTimeout = _handshakeTimeout;
        _changes = new(handler);
        _http = new(handler) { Timeout = Timeout.InfiniteTimeSpan };
    }

    public static bool IsForwarded(HttpContext http) => http.Request.Headers.ContainsKey(ForwardedHeader);

    /// <summary>Returns the body of another machine's answer, or null if its fleetd does not know the path.</summary>
    /// <exception cref="HttpRequestException">The machine has given no such answer.</exception>
    public async Task<byte[]?> ReadAsync(MachineState? machine, string pathAndQuery, CancellationToken cancel)
    {
        using var request = new HttpRequestMessage();
        using var reply = await SendAsync(machine, pathAndQuery, request, cancel);
        if (reply.StatusCode == HttpStatusCode.NotFound)
        {
            return null;
        }

        if (!reply.IsSuccessStatusCode)
        {
            throw new HttpRequestException($"answers with the HTTP status {(int)reply.StatusCode}");
        }

        await reply.Content.LoadIntoBufferAsync(LargestBody, cancel);
        return await reply.Content.ReadAsByteArrayAsync(cancel);
    }

    /// <summary>Returns the date of another machine in whole seconds, which each response of any release has.</summary>
    /// <exception cref="HttpRequestException">The machine does not answer.</exception>
    public async Task<DateTimeOffset?> ReadDateAsync(MachineState machine, CancellationToken cancel)
    {
        using var request = new HttpRequestMessage();
        using var reply = await SendAsync(machine, "/fleet/v1/x-clock", request, cancel);
        return reply.Headers.Date;
    }

    /// <summary>Sends JSON to another machine, and returns its answer.</summary>
    /// <exception cref="HttpRequestException">The machine does not answer, or refuses.</exception>
    public async Task<JsonDocument> PostAsync(MachineState machine, string path, byte[] json, CancellationToken cancel)
    {
        using var content = new ByteArrayContent(json) { Headers = { ContentType = new("application/json") } };
        using var request = new HttpRequestMessage { Method = HttpMethod.Post, Content = content };
        using var reply = await SendAsync(machine, path, request, cancel);
        await reply.Content.LoadIntoBufferAsync(LargestBody, cancel);
        var answer = JsonDocument.Parse(await reply.Content.ReadAsByteArrayAsync(cancel));
        if (reply.IsSuccessStatusCode)
        {
            return answer;
        }

        using (answer)
        {
            throw new HttpRequestException(FleetJson.Text(FleetJson.Member(answer.RootElement, "error") ?? default, "message"));
        }
    }

    /// <param name="machine">Null if the machine is not registered.</param>
    /// <param name="upgrade">The protocol to which the other machine may switch, or null.</param>
    /// <param name="edit">Changes the text of the answer, which is then passed on as a whole.</param>
    public async Task ForwardAsync(
        HttpContext http, MachineState? machine, string machineId, string? upgrade = null, Func<string, string>? edit = null)
    {
        using var request = new HttpRequestMessage { Method = new(http.Request.Method) };
        if (upgrade is not null)
        {
            request.Headers.Connection.Add("Upgrade");
            request.Headers.Upgrade.Add(new(upgrade));
        }

        HttpResponseMessage reply;
        try
        {
            string pathAndQuery = http.Request.Path.ToUriComponent() + http.Request.QueryString.ToUriComponent();
            var reachable = machine is not null && IsForwarded(http) ? machine with { ApiAddress = null } : machine;
            reply = await SendAsync(reachable, pathAndQuery, request, http.RequestAborted);
        }
        catch (HttpRequestException unreachable)
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status502BadGateway, $"Machine({machineId}) {unreachable.Message}");
            return;
        }

        using (reply)
        {
            if (upgrade is not null && reply.StatusCode == HttpStatusCode.SwitchingProtocols)
            {
                await RelayAsync(reply, http, upgrade);
                return;
            }

            http.Response.StatusCode = (int)reply.StatusCode;

            // A browser would run a page from the other machine with the rights of this address.
            var type = reply.Content.Headers.ContentType;
            http.Response.ContentType = type?.MediaType switch { null => null, "application/json" => "application/json", _ => PlainText };
            http.Response.Headers.XContentTypeOptions = "nosniff";
            if (reply.Headers.TryGetValues("X-Exit-Code", out var code))
            {
                http.Response.Headers["X-Exit-Code"] = code.First();
            }

            await (edit is null ? CopyAsync(reply, http) : CopyEditedAsync(reply, http, edit));
        }
    }

    public void Dispose()
    {
        _http.Dispose();
        _changes.Dispose();
    }

    /// <exception cref="HttpRequestException">The message continues a sentence that begins with the machine.</exception>
    private async Task<HttpResponseMessage> SendAsync(
        MachineState? machine, string pathAndQuery, HttpRequestMessage request, CancellationToken cancel)
    {
        if (machine?.ApiAddress is not { } address)
        {
            string why = machine is null ? "is not registered" : "publishes no address of its API (listen, advertise_api)";
            throw new HttpRequestException(why);
        }

        request.RequestUri = new(address + pathAndQuery);
        request.Headers.Add(ForwardedHeader, "1");
        try
        {
            if (request.Method != HttpMethod.Get && request.Content is null)
            {
                return await _changes.SendAsync(request, cancel);
            }

            return await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancel);
        }
        catch (Exception unreachable) when (unreachable is HttpRequestException or OperationCanceledException
            && !cancel.IsCancellationRequested)
        {
            bool isTimeout = unreachable is OperationCanceledException or { InnerException: OperationCanceledException };
            string cause = isTimeout ? "no connection in time" : unreachable.Message;
            throw new HttpRequestException($"does not answer on {address}: {cause}", unreachable);
        }
    }

    private static async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancel)
    {
        using var deadline = new Deadline(_connectTimeout, TimeProvider.System, cancel);
        return await ClientConnections.OpenAsync(context, deadline.Token);
    }

    /// <summary>Copies in both directions until one side ends. The other side then sees the end of its connection.</summary>
    private static async Task RelayAsync(HttpResponseMessage reply, HttpContext http, string protocol)
    {
        await using var machine = await reply.Content.ReadAsStreamAsync(http.RequestAborted);
        await using var client = await ApiReply.UpgradeAsync(http, protocol);
        await Waiting.UntilFirstEndAsync(
            [stop => machine.CopyToAsync(client, stop), stop => client.CopyToAsync(machine, stop)], http.RequestAborted).EndAsync();
    }

    private static async Task CopyEditedAsync(HttpResponseMessage reply, HttpContext http, Func<string, string> edit)
    {
        await reply.Content.LoadIntoBufferAsync(LargestBody, http.RequestAborted);
        string text = await reply.Content.ReadAsStringAsync(http.RequestAborted);
        await http.Response.WriteAsync(edit(text), http.RequestAborted);
    }

    private static async Task CopyAsync(HttpResponseMessage reply, HttpContext http)
    {
        await using var body = await reply.Content.ReadAsStreamAsync(http.RequestAborted);
        await FlushedCopy.RunAsync(body, http.Response.Body, http.RequestAborted);
    }
}
