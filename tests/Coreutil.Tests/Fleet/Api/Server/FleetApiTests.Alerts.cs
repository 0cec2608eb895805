using System.Net;
using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Ingress.Certificates;
using Coreutil.Fleet.Secrets;
using Coreutil.Tests.Applets.Fleetctl;
using Coreutil.Tests.Fleet.Alerts;
using Coreutil.Tests.Fleet.Simulation;

namespace Coreutil.Tests.Fleet.Api.Server;

// fleetctl alerts enable and disable, docs/reference/alerts.md.
public sealed partial class FleetApiTests
{
    private readonly FakeReceiver _receiver = new(new SteppedTime());

    [Theory]
    [InlineData(FakeReceiver.Secret, "HEARTBEAT_URL gets a request")]
    [InlineData("ALERT_URL=https://chat.invalid/\nHEARTBEAT_URL=\n", "Without HEARTBEAT_URL")]
    public async Task Alerts_are_enabled_with_or_without_a_heartbeat_and_disabled_again(string secret, string receipt)
    {
        await SetPagerAsync(secret);

        Assert.Matches(receipt, await RunAlertsAsync("enable pager", exit: 0));
        Assert.Equal("pager", _machine.Registry.Snapshot.AlertSetting?.Secret);

        await RunAlertsAsync("disable", exit: 0);
        Assert.Null(_machine.Registry.Snapshot.AlertSetting);
    }

    [Theory]
    [InlineData("pager", 1, "HTTP status 404")]
    [InlineData("https://chat.invalid/hush", 1, "give the name of a secret")]
    [InlineData("pager other", 2, "one secret")]
    public async Task Alerts_stay_off_after_a_refusal_which_repeats_no_URL(string words, int exit, string reason)
    {
        await SetPagerAsync(FakeReceiver.Secret);
        _receiver.Status = HttpStatusCode.NotFound;

        string text = await RunAlertsAsync($"enable {words}", exit);

        Assert.Matches(reason, text);
        Assert.DoesNotMatch("hush", text);
        Assert.Null(_machine.Keys[_machine.Layout.AlertSetting]);
    }

    private AlertSetup NewAlertSetup()
    {
        var secrets = new StoredSecrets(new(SimulatedMachine.ClusterKey), _machine.Registry);
        return new(new(_machine.Registry, _machine.Keys, _machine.Layout, secrets, _receiver.Webhook, "m1", _machine.Time));
    }

    private async Task SetPagerAsync(string value)
    {
        var key = new SecretKeys(SimulatedMachine.ClusterKey);
        await new CertificateStore(_machine.Registry, _machine.Keys, _machine.Layout, key, _machine.Time)
            .WriteAsync("pager", value, Cancel);
        await Eventually.IsTrueAsync(() => _machine.Registry.Snapshot.CurrentSecret("pager") is not null, "the secret does not arrive");
    }

    private async Task<string> RunAlertsAsync(string words, int exit)
    {
        using var client = new FleetApiClient(_config.Listen[0]);
        var screen = new Screen();
        Assert.Equal(exit, await client.TypeAsync($"alerts {words}", screen.Context, Cancel));
        return screen.Output + screen.Error;
    }
}
