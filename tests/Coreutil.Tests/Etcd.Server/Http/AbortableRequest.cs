using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Coreutil.Tests.Etcd.Server.Http;

/// <summary>A request that shows whether the server has disconnected its client.</summary>
internal sealed class AbortableRequest : IHttpRequestLifetimeFeature
{
    public AbortableRequest() => Context.Features.Set<IHttpRequestLifetimeFeature>(this);

    public DefaultHttpContext Context { get; } = new();

    public CancellationToken RequestAborted { get; set; }

    public bool IsAborted { get; private set; }

    public void Abort() => IsAborted = true;
}
