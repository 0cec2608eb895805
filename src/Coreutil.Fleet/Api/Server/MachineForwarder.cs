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

    private readonly HttpClient _http;

    /// <param name="tls">The certificate of this machine.</param>
    public MachineForwarder(EtcdClientOptions tls)
    {
        // The other machine may be a worker. It must not redirect a request that has this machine's rights.
        var handler = EtcdTls.CreateHandler(tls);
        handler.AllowAutoRedirect = false;
        handler.ConnectTimeout = TimeSpan.FromSeconds(3);
        _http = new(handler) { Timeout = Timeout.InfiniteTimeSpan };
    }

    public static bool IsForwarded(HttpContext http) => http.Request.Headers.ContainsKey(ForwardedHeader);

    /// <param name="machine">Null if the machine is not registered.</param>
    public async Task ForwardAsync(HttpContext http, MachineState? machine, string machineId)
    {
        if (machine?.ApiAddress is not { } address || IsForwarded(http))
        {
            string why = machine is null ? "is not registered" : "publishes no address of its API (listen, advertise_api)";
            await ApiReply.RefuseAsync(http, StatusCodes.Status502BadGateway, $"Machine({machineId}) {why}");
            return;
        }

        using var request = new HttpRequestMessage(new HttpMethod(http.Request.Method), $"{address}{http.Request.Path.ToUriComponent()}{http.Request.QueryString.ToUriComponent()}");
        request.Headers.Add(ForwardedHeader, "1");
        HttpResponseMessage reply;
        try
        {
            reply = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, http.RequestAborted);
        }
        catch (Exception unreachable) when (unreachable is HttpRequestException or OperationCanceledException
            && !http.RequestAborted.IsCancellationRequested)
        {
            string cause = unreachable is HttpRequestException ? unreachable.Message : "no connection in time";
            string reason = $"Machine({machineId}) does not answer on {address}: {cause}";
            await ApiReply.RefuseAsync(http, StatusCodes.Status502BadGateway, reason);
            return;
        }

        using (reply)
        {
            http.Response.StatusCode = (int)reply.StatusCode;

            // A browser would run a page from the other machine with the rights of this address.
            var type = reply.Content.Headers.ContentType;
            http.Response.ContentType = type?.MediaType switch { null => null, "application/json" => "application/json", _ => PlainText };
            http.Response.Headers.XContentTypeOptions = "nosniff";
            if (reply.Headers.TryGetValues("X-Exit-Code", out var code))
            {
                http.Response.Headers["X-Exit-Code"] = code.First();
            }

            await CopyAsync(reply, http);
        }
    }

    public void Dispose() => _http.Dispose();

    // Flush each piece at once, because the client may follow a journal.
    private static async Task CopyAsync(HttpResponseMessage reply, HttpContext http)
    {
        await using var body = await reply.Content.ReadAsStreamAsync(http.RequestAborted);
        byte[] buffer = new byte[8192];
        for (int count; (count = await body.ReadAsync(buffer, http.RequestAborted)) > 0;)
        {
            await http.Response.Body.WriteAsync(buffer.AsMemory(0, count), http.RequestAborted);
            await http.Response.Body.FlushAsync(http.RequestAborted);
        }
    }
}
