using Coreutil.Etcd.Server.Api.Admin;
using Coreutil.Etcd.Server.Api.V2;
using Coreutil.Etcd.Server.Http;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Coreutil.Etcd.Server.Api;

/// <summary>The client port of a process that runs only a discovery service.</summary>
internal sealed class DiscoveryServiceHandler(DiscoveryHandler discovery, MetricsHandler metrics)
{
    public Task HandleAsync(HttpContext context)
    {
        var target = ReceivedTarget.Of(context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget);
        return target is null ? Reply.TextAsync(context, StatusCodes.Status400BadRequest, "400 Bad Request")
            : target.Path == "/metrics" ? metrics.MetricsAsync(context)
            : discovery.HandleAsync(context, target.Path, target.Query);
    }
}
