using System.Threading.Channels;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace Coreutil.Etcd.Server.Api.V2;

/// <summary>Allows only two large listings at the same time. A listing keeps its version of the keys in memory until it is sent.</summary>
internal sealed class LargeListings
{
    private const long Large = 32 << 20;

    /// <summary>The minimum speed of a client that reads a large answer. A slower client loses its connection, because the answer takes much memory.</summary>
    public static MinDataRate SlowestReader { get; } = new(bytesPerSecond: 100_000, gracePeriod: TimeSpan.FromSeconds(30));

    /// <summary>Contains one item for each listing in progress, and has room for two.</summary>
    private readonly Channel<long> _turns = Channel.CreateBounded<long>(2);

    /// <summary>Returns when a listing of this size may begin.</summary>
    public async ValueTask EnterAsync(HttpContext context, long bytes)
    {
        if (bytes >= Large)
        {
            context.Features.Get<IHttpMinResponseDataRateFeature>()?.MinDataRate = SlowestReader;
            await _turns.Writer.WriteAsync(bytes, context.RequestAborted);
            context.Response.OnCompleted(() =>
            {
                _turns.Reader.TryRead(out _);
                return Task.CompletedTask;
            });
        }
    }
}
