using Coreutil.Fleet.Api;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Requests.Operations;
using static Coreutil.Tests.Fleet.Certificates.CertificateBench;

namespace Coreutil.Tests.Fleet.Certificates;

// docs/reference/certificates.md, "Orders". Each pause is longer than the time for which a test waits.
public sealed class RetryTests : IAsyncDisposable
{
    private readonly CertificateBench _bench = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    /// <summary>It has no key, as with --driver=etcd.</summary>
    private RegistrySecrets Secrets => new(_bench.Registry, _ => Task.FromResult(_bench.Registry.Snapshot), key: null, _bench.Time);

    private RouteRow Row => Assert.Single(RouteRows.Of(_bench.Registry.Snapshot));

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Fact]
    public async Task A_host_without_a_certificate_gets_one_by_the_command_that_the_status_names()
    {
        await _bench.StartAsync();
        await FailAsync();
        Assert.Contains($"'fleetctl retry-certificate {Host}'", Row.Error, StringComparison.Ordinal);
        _bench.Ca.FailsValidation = false;

        await Secrets.RetryCertificateAsync(Host, Cancel);

        await _bench.UntilIssuedAsync(seconds: 10);
    }

    [Fact]
    public async Task The_present_certificate_stays_through_a_retry_that_fails()
    {
        await FailRenewalAsync();
        var before = _bench.Record;

        await Secrets.RetryCertificateAsync(Host, Cancel);
        await _bench.UntilAsync(() => _bench.Ca.Count("new") == 3 && _bench.Record.RetryAt > _bench.Now.AddMinutes(3), seconds: 10);

        Assert.Equal((before.Secret, before.Expires), ($"{_bench.Registry.Snapshot.CurrentSecret(Secret)}", Row.Expires));
        await _bench.PassAsync(TimeSpan.FromSeconds(1));
        _bench.Ca.FailsValidation = false;
        await Secrets.RetryCertificateAsync(Host, Cancel);
        await _bench.UntilIssuedAsync(seconds: 10);
    }

    [Fact]
    public async Task A_lost_certificate_ends_the_pause_once_and_leaves_the_status()
    {
        await FailRenewalAsync();

        await _bench.Registry.RemoveSecretAsync(Secret, Cancel);
        var end = _bench.Now.AddSeconds(30);
        await _bench.UntilAsync(() => _bench.Now >= end);

        Assert.Equal((3, null), (_bench.Ca.Count("new"), Row.Expires));
    }

    [Fact]
    public async Task The_removal_of_a_missing_secret_ends_no_pause()
    {
        await _bench.StartAsync();
        await FailAsync();
        var before = _bench.Record;

        await Assert.ThrowsAsync<FleetApiException>(() => Secrets.RemoveSecretAsync(Secret, Cancel));

        Assert.Equal(before, _bench.Record);
    }

    [Theory]
    [InlineData("https://a.test", "b.test", "no route with https")]
    [InlineData("https://a.test", "a.test", "nothing to retry")]
    [InlineData("https://127.0.0.1", "127.0.0.1", "IP address")]
    [InlineData("https://a.test\nRouteCertificate=tls", "a.test", "secret set tls")]
    public async Task A_retry_that_would_order_nothing_is_refused(string route, string host, string reason)
    {
        await _bench.StartAsync(route);
        await _bench.PassAsync(TimeSpan.Zero);

        var refused = await Assert.ThrowsAsync<FleetApiException>(() => Secrets.RetryCertificateAsync(host, Cancel));

        Assert.Contains(reason, refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_retry_is_refused_while_no_ingress_has_a_CA()
    {
        await _bench.StartAsync();
        await FailAsync();
        var plain = _bench.Registry.Snapshot with { Machines = _bench.Registry.Snapshot.Machines.Clear() };
        var secrets = new RegistrySecrets(_bench.Registry, _ => Task.FromResult(plain), key: null, _bench.Time);

        var refused = await Assert.ThrowsAsync<FleetApiException>(() => secrets.RetryCertificateAsync(Host, Cancel));

        Assert.Contains("--acme-email", refused.Message, StringComparison.Ordinal);
    }

    private Task FailAsync()
    {
        _bench.Ca.FailsValidation = true;
        return _bench.UntilFailedAsync();
    }

    private async Task FailRenewalAsync()
    {
        await _bench.StartAsync();
        await _bench.UntilIssuedAsync();
        await _bench.PassAsync(TimeSpan.FromDays(61));
        await FailAsync();
    }
}
