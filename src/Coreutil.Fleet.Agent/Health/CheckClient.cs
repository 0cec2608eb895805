using System.Net.Sockets;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Jobs.Routes;

namespace Coreutil.Fleet.Health;

internal enum CheckOutcome
{
    Passed,
    TimedOut,
    NoAnswer,
    BadStatus,
}

/// <param name="Text">The error, or the warning of a pass. It has no text of the service, because it is published.</param>
internal sealed record CheckResult(CheckOutcome Outcome, string? Text = null, bool IsRedirect = false)
{
    /// <summary>Nothing listens on the port.</summary>
    public bool IsRefused { get; init; }

    /// <summary>The status was 500. A program that is starting, or a proxy in front of it, answers with another one.</summary>
    public bool IsInternalError => Text == DescribeStatus(500);

    public static string DescribeStatus(int status) => $"status {status}";
}

/// <summary>Makes the requests of checks.</summary>
internal sealed class CheckClient(TimeProvider time) : IDisposable
{
    private readonly HttpMessageInvoker _http =
        new(new SocketsHttpHandler { UseProxy = false, UseCookies = false, AllowAutoRedirect = false });

    public async Task<CheckResult> AskAsync(CheckTarget target, CancellationToken cancel)
    {
        try
        {
            if (target.IsConnectOnly)
            {
                using var client = new TcpClient();
                var connected = client.ConnectAsync(target.Url.DnsSafeHost, target.Url.Port, cancel).AsTask();
                await connected.WaitAsync(target.Timeout, time, cancel);
                return new(CheckOutcome.Passed);
            }

            if (target.Trial is { } trial)
            {
                int status = await GetStatusAsync(target, trial with { Host = Route.SampleOf(trial.Host) }, cancel);
                return status < 500 ? new(CheckOutcome.Passed) : Judge(status);
            }

            if (target.Settings.CheckRoute is { } route)
            {
                return await VisitAsync(target, route, cancel);
            }

            return Judge(await GetStatusAsync(target, route: null, cancel));
        }
        catch (Exception failure) when (!cancel.IsCancellationRequested)
        {
            if (failure is TimeoutException or OperationCanceledException)
            {
                return new(CheckOutcome.TimedOut, "no answer in time");
            }

            var cause = failure.InnerException ?? failure;
            return new(CheckOutcome.NoAnswer, cause is SocketException ? cause.Message.ToLowerInvariant() : "no valid answer")
            {
                IsRefused = cause is SocketException { SocketErrorCode: SocketError.ConnectionRefused },
            };
        }
    }

    public void Dispose() => _http.Dispose();

    private static CheckResult Judge(int status) => status is >= 200 and < 400
        ? new(CheckOutcome.Passed, IsRedirect: status >= 300)
        : new(CheckOutcome.BadStatus, CheckResult.DescribeStatus(status));

    /// <summary>A program may hide the path of its check from visitors, so a 4xx passes if a request without their headers does.</summary>
    private async Task<CheckResult> VisitAsync(CheckTarget target, Route route, CancellationToken cancel)
    {
        int status = await GetStatusAsync(target, route, cancel);
        string answer = $"answers Check={target.Url.PathAndQuery} for {route.Host} with status {status}";
        if (status is >= 300 and < 400)
        {
            const string Advice = "name a path that answers 200, or let the program trust X-Forwarded-Proto";
            return new(CheckOutcome.Passed, $"{answer}, and a redirect passes even if the program is broken: {Advice}", IsRedirect: true);
        }

        if (status is >= 400 and < 500
            && Judge(await GetStatusAsync(target, route: null, cancel)) is { Outcome: CheckOutcome.Passed } bare)
        {
            const string Advice = "make sure that the program allows this host";
            return bare with { Text = $"{answer}, and passes only without the headers of a visitor: {Advice}" };
        }

        return Judge(status);
    }

    private async Task<int> GetStatusAsync(CheckTarget target, Route? route, CancellationToken cancel)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, target.Url) { Headers = { ConnectionClose = true } };
        if (route is not null)
        {
            request.Headers.Host = route.Host;
            request.Headers.Add("X-Forwarded-Host", route.Host);
            request.Headers.Add("X-Forwarded-Proto", route.IsSecure ? "https" : "http");
            request.Headers.Add("X-Forwarded-For", target.Url.IdnHost);
            request.Headers.Add("X-Real-IP", target.Url.IdnHost);
        }

        using var limit = new Deadline(target.Timeout, TimeProvider.System, cancel);
        using var response = await _http.SendAsync(request, limit.Token);
        return (int)response.StatusCode;
    }
}
