using Coreutil.Core.Net;

namespace Coreutil.Fleet.Containers;

/// <summary>The way to an engine that speaks Docker's API.</summary>
/// <param name="Engine">The engine.</param>
/// <param name="Description">What messages call the socket.</param>
/// <param name="ConnectAsync">Opens a connection.</param>
internal sealed record EngineSocket(ContainerEngine Engine, string Description, Func<CancellationToken, ValueTask<Stream>> ConnectAsync)
{
    public static EngineSocket OfDocker(Uri endpoint) =>
        new(ContainerEngine.Docker, endpoint.OriginalString, cancel => UnixSocket.ConnectAsync(endpoint.LocalPath, cancel));
}
