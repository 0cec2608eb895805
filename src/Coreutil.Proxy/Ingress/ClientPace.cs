using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace Coreutil.Proxy.Ingress;

/// <summary>
/// Keeps a slow client from holding its connection and its instances for ever. Kestrel's lowest rates serve only HTTP/1.1, because they
/// end a whole connection with all its streams. With HTTP/2 this class ends a slow upload, and YARP's timeout ends an unread response.
/// </summary>
internal sealed class ClientPace(BaseConnectionContext connection, IngressLimits limits)
{
    /// <summary>Kestrel's heartbeat is the clock, so a request needs no timer.</summary>
    private static readonly TimeSpan _heartbeat = TimeSpan.FromSeconds(1);

    private readonly MinDataRate _lowestRate = limits.LowestRate;
    private readonly Lock _lock = new();
    private readonly List<UploadBody> _uploads = [];
    private int _requests;
    private long _uploadedBytes;
    private TimeSpan _timeWithoutRequests;

    public long UploadedBytes => Volatile.Read(ref _uploadedBytes);

    public static void Watch(BaseConnectionContext connection, IngressLimits limits)
    {
        var pace = new ClientPace(connection, limits);
        connection.Features.Set(pace);
        connection.Features.GetRequiredFeature<IConnectionHeartbeatFeature>().OnHeartbeat(state => ((ClientPace)state).OnHeartbeat(), pace);
    }

    /// <summary>Watches a request until the result is disposed.</summary>
    public static Scope Begin(HttpContext http)
    {
        var pace = http.Features.GetRequiredFeature<ClientPace>();
        pace.Add(http);
        return new(pace, http);
    }

    public void CountUploaded(int bytes) => Interlocked.Add(ref _uploadedBytes, bytes);

    private void Add(HttpContext http)
    {
        lock (_lock)
        {
            _requests++;
            _timeWithoutRequests = TimeSpan.Zero;
            if (!HttpProtocol.IsHttp2(http.Request.Protocol))
            {
                http.Features.GetRequiredFeature<IHttpMinRequestBodyDataRateFeature>().MinDataRate = _lowestRate;
                http.Features.GetRequiredFeature<IHttpMinResponseDataRateFeature>().MinDataRate = _lowestRate;
            }
            else if (http.Features.GetRequiredFeature<IHttpRequestBodyDetectionFeature>().CanHaveBody)
            {
                var upload = new UploadBody(http.Request.Body, http.Request.BodyReader, this);
                http.Request.Body = upload;
                _uploads.Add(upload);
            }
        }
    }

    private void Remove(HttpContext http)
    {
        lock (_lock)
        {
            _requests--;
            if (http.Request.Body is UploadBody upload)
            {
                _uploads.Remove(upload);
            }
        }
    }

    private void OnHeartbeat()
    {
        lock (_lock)
        {
            if (_requests > 0)
            {
                EndSlowUploads();
                return;
            }

            _timeWithoutRequests += _heartbeat;
            if (_timeWithoutRequests <= limits.SilenceTimeout)
            {
                return;
            }
        }

        // Kestrel's idle timeout does not run while the end of a response waits in its buffers.
        connection.Abort();
    }

    private void EndSlowUploads()
    {
        // Unread bytes can fill the window of the connection, and then the client may not send.
        if (_uploads.Exists(upload => upload.WaitsForInstance))
        {
            return;
        }

        foreach (var upload in _uploads.Where(upload => upload.WaitsForClient))
        {
            // The bytes of all streams count, because a client may send one upload after the other.
            upload.Waited += _heartbeat;
            double bytesPerSecond = (UploadedBytes - upload.BytesBefore) / upload.Waited.TotalSeconds;
            if (upload.Waited > _lowestRate.GracePeriod && bytesPerSecond < _lowestRate.BytesPerSecond)
            {
                upload.TimeOut();
            }
        }
    }

    public readonly struct Scope(ClientPace pace, HttpContext http) : IDisposable
    {
        public void Dispose() => pace.Remove(http);
    }
}
