using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using Coreutil.Core.Files;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Proxy.Ingress;

/// <summary>The body of a request over HTTP/2, which its <see cref="ClientPace"/> ends if it comes too slowly.</summary>
internal sealed class UploadBody(Stream body, PipeReader reader, ClientPace pace) : ForwardStream
{
    private volatile bool _waitsForClient;
    private volatile bool _hasEnded;

    /// <summary>What the connection had uploaded before this request.</summary>
    public long BytesBefore { get; } = pace.UploadedBytes;

    public TimeSpan Waited { get; set; }

    public bool WaitsForClient => _waitsForClient;

    public bool WaitsForInstance => !_waitsForClient && !_hasEnded;

    public void TimeOut()
    {
        _hasEnded = true;
        reader.CancelPendingRead();
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        _waitsForClient = true;
        try
        {
            int count = await body.ReadAsync(buffer, cancellationToken);
            pace.CountUploaded(count);
            if (count == 0 && !buffer.IsEmpty)
            {
                _hasEnded = true;
            }

            return count;
        }
        catch (OperationCanceledException) when (_hasEnded)
        {
            throw new BadHttpRequestException("the client sends the body too slowly", StatusCodes.Status408RequestTimeout);
        }
        finally
        {
            _waitsForClient = false;
        }
    }
}
