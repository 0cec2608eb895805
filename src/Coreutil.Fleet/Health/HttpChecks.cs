using System.Collections.Concurrent;
using System.Net.Sockets;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Health;

/// <summary>Requests the <c>Check=</c> URLs of this machine's units once per second. It rests while no unit has one.</summary>
/// <param name="simulated">Answers in place of the network, with the failure or null.</param>
public sealed class HttpChecks(TimeProvider time, Func<Uri, string?>? simulated = null)
{
    private const int MostAtOnce = 64;

    /// <summary>One slow answer must not take a unit out of service.</summary>
    private const int FailuresInARow = 2;

    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(2);
    private readonly ConcurrentDictionary<string, Check> _checks = new(StringComparer.Ordinal);
    private readonly TaskCompletionSource _needed = Waiting.NewSignal();

    /// <summary>Checks the URL from now on. Returns why the check does not pass at present, or null.</summary>
    /// <param name="unit">The name of the unit.</param>
    /// <param name="url">The URL to request.</param>
    /// <param name="restarts">The unit's number of restarts. An answer of an earlier run does not count.</param>
    public UnitTrouble? Follow(string unit, Uri url, long restarts)
    {
        if (!_checks.TryGetValue(unit, out var check) || (check.Url, check.Restarts) != (url, restarts))
        {
            _checks[unit] = check = new(url, restarts);
            _needed.TrySetResult();
        }

        return check.Trouble;
    }

    public void Forget(string unit) => _checks.TryRemove(unit, out _);

    public async Task RunAsync(CancellationToken cancel)
    {
        await _needed.Task.WaitAsync(cancel);
        using var handler = new SocketsHttpHandler { UseProxy = false, UseCookies = false, AllowAutoRedirect = false };
        using var http = new HttpClient(handler) { Timeout = _patience, DefaultRequestHeaders = { ConnectionClose = true } };
        for (; ; )
        {
            var due = _checks.Values.Where(check => !check.IsFinished);
            await Waiting.EachAsync(due, MostAtOnce, async check => check.OnResult(await RequestAsync(http, check.Url, cancel)));
            await Task.Delay(_interval, time, cancel);
        }
    }

    /// <summary>Returns the failure or null. No text of the service gets into the result, because the result is published.</summary>
    private async Task<string?> RequestAsync(HttpClient http, Uri url, CancellationToken cancel)
    {
        if (simulated is not null)
        {
            return simulated(url);
        }

        try
        {
            if (url.Scheme == ServiceSettings.TcpScheme)
            {
                using var client = new TcpClient();
                await client.ConnectAsync(url.DnsSafeHost, url.Port, cancel).AsTask().WaitAsync(_patience, time, cancel);
                return null;
            }

            using var reply = await http.GetAsync(url, HttpCompletionOption.ResponseHeadersRead, cancel);
            return (int)reply.StatusCode is >= 200 and < 400 ? null : $"status {(int)reply.StatusCode}";
        }
        catch (Exception failure) when (failure is not OperationCanceledException)
        {
            var cause = failure.InnerException ?? failure;
            return cause is SocketException ? cause.Message.ToLowerInvariant() : "no valid answer";
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            return "no answer in time";
        }
    }

    private sealed class Check(Uri url, long restarts)
    {
        private int _failures;

        public Uri Url => url;

        public long Restarts => restarts;

        // An engine before revision 5 recognises this state by its text.
        public UnitTrouble? Trouble { get; private set; } = new(TroubleCode.CheckPending, "has not passed its check yet");

        /// <summary>A bare connection is not repeated, because MySQL, for one, blocks a host that keeps making them.</summary>
        public bool IsFinished => url.Scheme == ServiceSettings.TcpScheme && Trouble is null;

        public void OnResult(string? failure)
        {
            _failures = failure is null ? 0 : _failures + 1;
            bool passes = failure is null || (Trouble is null && _failures < FailuresInARow);
            Trouble = passes ? null : new(TroubleCode.CheckFailed, $"fails its check {url.AbsoluteUri}: {failure}");
        }
    }
}
