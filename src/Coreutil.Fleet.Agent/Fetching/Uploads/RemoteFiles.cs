using System.Net;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Fleet.Fetching.Uploads;

/// <summary>The files of another member, over its API.</summary>
internal sealed class RemoteFiles(Host member, HttpClient http, TimeProvider time) : IFileHolder
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(10);

    public string Address => member.Address;

    public async Task<long?> FindLengthAsync(string sum, CancellationToken cancel)
    {
        using var request = new HttpRequestMessage(HttpMethod.Head, UrlOf(sum));
        using var reply = await SendAsync(request, _patience, cancel);
        bool isFound = reply.StatusCode != HttpStatusCode.NotFound && await FileRequests.IsFoundAsync(reply, cancel);
        return isFound ? reply.Content.Headers.ContentLength : null;
    }

    public async Task<Stream> OpenAsync(string sum, CancellationToken cancel)
    {
        // The reply ends with its stream, or when its refusal is read.
        using var request = new HttpRequestMessage(HttpMethod.Get, UrlOf(sum));
        var reply = await SendAsync(request, _patience, cancel);
        await FileRequests.EnsureSuccessAsync(reply, cancel);
        return await reply.Content.ReadAsStreamAsync(cancel);
    }

    public async Task StoreAsync(string sum, Stream content, long length, CancellationToken cancel)
    {
        using var request = FileRequests.Upload(UrlOf(sum), content, length);
        await TransferAsync(sum, request, cancel);
    }

    public async Task KeepAsync(string sum, CancellationToken cancel)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, UrlOf($"{sum}/keep"));
        await TransferAsync(sum, request, cancel);
    }

    private Uri UrlOf(string path) => new($"{member.ApiUrl}/fleet/v1/x-files/{path}");

    /// <summary>A large file may take any time, so the request lasts while the member answers other requests.</summary>
    private async Task TransferAsync(string sum, HttpRequestMessage request, CancellationToken cancel)
    {
        await Waiting.UntilFirstEndAsync([RequestAsync, ProbeAsync], cancel);
        cancel.ThrowIfCancellationRequested();

        async Task RequestAsync(CancellationToken stop)
        {
            using var reply = await SendAsync(request, Timeout.InfiniteTimeSpan, stop);
            await FileRequests.EnsureSuccessAsync(reply, stop);
        }

        async Task ProbeAsync(CancellationToken stop)
        {
            while (true)
            {
                await Task.Delay(_patience, time, stop);
                await FindLengthAsync(sum, stop);
            }
        }
    }

    private async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, TimeSpan patience, CancellationToken cancel)
    {
        using var deadline = new Deadline(patience, time, cancel);
        try
        {
            return await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, deadline.Token);
        }
        catch (Exception silent) when (silent is HttpRequestException or OperationCanceledException or ObjectDisposedException)
        {
            cancel.ThrowIfCancellationRequested();
            string cause = silent is HttpRequestException ? $" ({silent.GetBaseException().Message})" : "";
            throw new UploadException($"fleetd does not answer on port {request.RequestUri!.Port}{cause}", silent);
        }
    }
}
