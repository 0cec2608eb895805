using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Etcd.Client;

namespace Coreutil.Tests.Fleet.Alerts;

// docs/reference/alerts.md, "Receivers".
public sealed class WebhookTests
{
    [Fact]
    public async Task A_redirect_is_no_delivery()
    {
        await using var chat = await LoopbackServer.StartAsync(http =>
        {
            http.Response.StatusCode = http.Request.Path == "/login" ? 200 : 302;
            http.Response.Headers.Location = "/login";
            return Task.CompletedTask;
        });

        Assert.Equal("ALERT_URL returns the HTTP status 302", await PostAsync(chat.Url));
    }

    [Fact]
    public async Task A_message_is_JSON_with_the_decoded_login_and_the_template_of_ntfy()
    {
        string[] seen = [];
        string[] names = ["Content-Type", "Authorization", "X-Template", "X-Message"];
        await using var chat = await LoopbackServer.StartAsync(http =>
        {
            seen = Array.ConvertAll(names, name => $"{http.Request.Headers[name]}");
            return Task.CompletedTask;
        });

        Assert.Null(await PostAsync(new($"http://ann:a%23b@{chat.Url.Authority}")));

        Assert.Equal(["application/json", $"Basic {Convert.ToBase64String("ann:a#b"u8)}", "yes", "{{.text}}"], seen);
    }

    [Fact]
    public async Task A_monitor_that_does_not_know_the_check_is_no_delivery()
    {
        await using var monitor = await LoopbackServer.StartAsync(http =>
        {
            byte[] body = [.. "OK (not found)"u8];
            http.Response.ContentLength = body.Length;
            return http.Response.Body.WriteAsync(body).AsTask();
        });

        Assert.Matches("does not know", await PostAsync(monitor.Url));
    }

    [Fact]
    public void Only_the_secret_of_the_alerts_needs_a_URL()
    {
        var snapshot = new RegistrySnapshot { AlertSetting = new("pager", default) };

        Assert.Null(SecretValues.WhyRefused("database", [.. "A=1"u8], snapshot));
        Assert.NotNull(SecretValues.WhyRefused("pager", [.. "A=1"u8], snapshot));
        Assert.Null(SecretValues.WhyRefused("pager", [.. "ALERT_URL=http://a.invalid\nALERT_URL=http://a.invalid"u8], snapshot));
    }

    private static Task<string?> PostAsync(Uri url) =>
        new Webhook(new SteppedTime()).PostAsync(new(url, heartbeat: null), AlertMessage.Test("n1"), CancellationToken.None).Soon();
}
