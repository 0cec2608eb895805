using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api.Server;

/// <summary>Limits the number of long requests. Read-only listeners have their own count, so that their clients cannot lock out an operator.</summary>
/// <param name="what">The name of the requests in the refusal.</param>
internal sealed class RequestLimit(int most, int mostReadOnly, string what)
{
    private readonly int[] _open = new int[2];

    public async Task AdmitAsync(HttpContext http, Func<Task> answer)
    {
        var (kind, limit) = FleetApiServer.IsReadOnly(http) ? (0, mostReadOnly) : (1, most);
        try
        {
            await (Interlocked.Increment(ref _open[kind]) > limit
                ? ApiReply.RefuseAsync(http, StatusCodes.Status429TooManyRequests, $"this fleetd already serves {limit} {what}: close one, or use another machine")
                : answer());
        }
        finally
        {
            Interlocked.Decrement(ref _open[kind]);
        }
    }
}
