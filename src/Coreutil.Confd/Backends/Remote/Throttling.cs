using System.Net;
using System.Net.Http.Headers;
using System.Security.Cryptography;
using Coreutil.Confd.Settings;

namespace Coreutil.Confd.Backends.Remote;

/// <summary>Repeats a single request while a store is throttled or briefly unable to serve, so that a long read gets through.</summary>
internal sealed class Throttling(TimeProvider time)
{
    private const int Attempts = 8;
    private const int FirstPauseMilliseconds = 50;

    private static readonly TimeSpan _longestWait = TimeSpan.FromSeconds(60);

    /// <summary>Waiting has not helped, and no request has succeeded since. Each resource would wait for a sealed Vault.</summary>
    private volatile bool _hasGivenUp;

    /// <summary>Returns the least pause before the request is repeated, or null if the status gives no hope.</summary>
    /// <param name="date">The server's clock, to which a date in Retry-After refers.</param>
    public static TimeSpan? AskedPause(HttpStatusCode status, RetryConditionHeaderValue? retryAfter, DateTimeOffset? date)
    {
        bool mayPass = status is HttpStatusCode.TooManyRequests or HttpStatusCode.InternalServerError or HttpStatusCode.BadGateway
            or HttpStatusCode.ServiceUnavailable or HttpStatusCode.GatewayTimeout;
        return mayPass ? retryAfter?.Delta ?? (retryAfter?.Date - date) ?? TimeSpan.Zero : null;
    }

    /// <param name="request">Is repeated after an error with <see cref="ConfdException.RetryAfter"/>.</param>
    public async Task<T> RepeatAsync<T>(Func<Task<T>> request, CancellationToken cancel)
    {
        var waited = TimeSpan.Zero;
        for (int attempt = 1, least = FirstPauseMilliseconds; ; attempt++, least *= 2)
        {
            try
            {
                var answer = await request();
                _hasGivenUp = false;
                return answer;
            }
            catch (ConfdException failure) when (failure.RetryAfter is { } asked)
            {
                // All hosts share the store's rate, so the pauses are random.
                var own = TimeSpan.FromMilliseconds(RandomNumberGenerator.GetInt32(least, 2 * least));
                var pause = asked > own ? asked : own;
                waited += pause;
                if (_hasGivenUp || attempt == Attempts || waited > _longestWait)
                {
                    _hasGivenUp = true;
                    throw;
                }

                await Task.Delay(pause, time, cancel);
            }
        }
    }
}
