using System.Net;
using System.Text.Json;
using Coreutil.Fleet.Alerts;

namespace Coreutil.Tests.Fleet.Alerts;

/// <summary>Takes the place of the network behind a <see cref="Webhook"/>.</summary>
internal sealed class FakeReceiver(TimeProvider time)
{
    public const string Secret = "ALERT_URL=https://ann:hush@chat.invalid/hush\nHEARTBEAT_URL=https://monitor.invalid/hush\n";

    /// <summary>Null: a message gets no response.</summary>
    public HttpStatusCode? Status { get; set; } = HttpStatusCode.NoContent;

    public HttpStatusCode HeartbeatStatus { get; set; } = HttpStatusCode.OK;

    public bool IsAbsent { get; set; }

    /// <summary>The times of all messages with alerts, accepted or not.</summary>
    public List<DateTimeOffset> Attempts { get; } = [];

    /// <summary>The accepted entries, as <c>state name subject</c>.</summary>
    public List<string> Entries { get; } = [];

    public int Heartbeats { get; set; }

    public string? Login { get; private set; }

    public Webhook Webhook => new(time) { Connect = () => new Handler(this) };

    private async Task<HttpResponseMessage> AnswerAsync(HttpRequestMessage request, CancellationToken cancel)
    {
        if (request.Content is null)
        {
            Heartbeats++;
            return new(HeartbeatStatus);
        }

        using var body = JsonDocument.Parse(await request.Content.ReadAsByteArrayAsync(cancel));
        var alerts = body.RootElement.GetProperty("alerts").EnumerateArray();
        string[] entries = [.. alerts.Select(one => $"{one.GetProperty("state")} {one.GetProperty("name")} {one.GetProperty("subject")}")];
        Attempts.AddRange(entries is [] ? [] : [time.GetUtcNow()]);
        Login = request.Headers.Authorization?.Parameter;
        if (IsAbsent)
        {
            throw new HttpRequestException(HttpRequestError.ConnectionError, $"refused by {request.RequestUri}");
        }

        if (Status is not { } status)
        {
            var never = new TaskCompletionSource<HttpResponseMessage>();
            await using var registration = cancel.Register(() => never.SetCanceled(cancel));
            return await never.Task;
        }

        Entries.AddRange(status == HttpStatusCode.NoContent ? entries : []);
        return new(status);
    }

    private sealed class Handler(FakeReceiver receiver) : HttpMessageHandler
    {
        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken) =>
            receiver.AnswerAsync(request, cancellationToken);
    }
}
