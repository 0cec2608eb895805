using System.IO.Pipelines;

namespace Coreutil.Core.Net;

/// <summary>The decrypted bytes of a connection, in a form in which Kestrel accepts the requests that Go's server accepts.</summary>
public sealed class HttpTransport(IDuplexPipe connection) : IDuplexPipe
{
    public PipeReader Input { get; } = new Http10Reader(new LateEndReader(connection.Input));

    public PipeWriter Output { get; } = connection.Output;
}
