using System.Text.Json.Nodes;
using Coreutil.Fleet.Ingress.Certificates;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Certificates;

// RFC 9773
public sealed class RenewalTests : IAsyncLifetime
{
    private readonly CertificateBench _bench = new();

    private FakeCa Ca => _bench.Ca;

    private IEnumerable<string> Replaced => Ca.Requests.Where(one => one.Step == "new").Select(one => $"{one.Payload!["replaces"]}");

    public ValueTask InitializeAsync() => new(_bench.StartAsync());

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Fact]
    public async Task A_certificate_outlasts_its_route_until_it_expires()
    {
        await _bench.UntilIssuedAsync();
        await _bench.Registry.DestroyJobAsync("web.service", TestContext.Current.CancellationToken);

        await _bench.PassAsync(TimeSpan.FromDays(89));
        await _bench.PassAsync(TimeSpan.FromSeconds(1));
        Assert.NotNull(_bench.Registry.Snapshot.CurrentSecret(CertificateBench.Secret));

        await _bench.PassAsync(TimeSpan.FromDays(2));
        Assert.Null(_bench.Registry.Snapshot.CurrentSecret(CertificateBench.Secret));
        Assert.Empty(_bench.Registry.Snapshot.Certificates);
    }

    [Fact]
    public async Task The_time_is_chosen_once_in_the_window_and_the_CA_is_asked_as_often_as_it_wants()
    {
        Suggest(70, 72);
        await _bench.UntilAsync(() => _bench.Record.Window is not null);
        var chosen = _bench.Record.RenewAt!.Value;
        Assert.InRange(chosen, Ca.Window!.Value.Start, Ca.Window.Value.End);

        await _bench.PassAsync(TimeSpan.FromMinutes(119));
        Assert.Equal(1, Ca.Count("renewal"));
        await _bench.PassAsync(TimeSpan.FromMinutes(1));
        Assert.Equal(2, Ca.Count("renewal"));
        await _bench.PassAsync(chosen.AddSeconds(-10) - _bench.Now);
        Assert.Equal((chosen, 1), (_bench.Record.RenewAt, Ca.Count("account")));

        await _bench.UntilIssuedAsync();
        Assert.Equal(["", FakeCa.CertificateId], Replaced);
    }

    [Fact]
    public async Task A_revoked_certificate_of_0_4_0_is_replaced_at_once()
    {
        await _bench.UntilIssuedAsync();
        var record = _bench.Record;
        var old = new JsonObject
        {
            ["secret"] = record.Secret,
            ["expires"] = record.Expires,
            ["issuer"] = record.Issuer,
            ["renewAt"] = record.RenewAt,
            ["attempts"] = 0,
        };
        await _bench.Keys.SetAsync(_bench.Paths.Certificate(CertificateBench.Host), $"{old}", new(), CancellationToken.None);
        Suggest(-2, -1);

        await _bench.UntilIssuedAsync();

        Assert.Equal(["", FakeCa.CertificateId], Replaced);
    }

    [Theory]
    [InlineData(409, "alreadyReplaced")]
    [InlineData(403, "unauthorized")]
    public async Task A_refused_replacement_becomes_a_plain_order(int status, string problem)
    {
        Suggest(1, 2);
        await _bench.UntilIssuedAsync();
        Ca.Fail("new", status, problem, times: 1);

        await _bench.PassAsync(TimeSpan.FromDays(2));
        await _bench.UntilIssuedAsync();

        Assert.Equal(["", FakeCa.CertificateId, ""], Replaced);
    }

    [Fact]
    public async Task Windows_in_the_past_cause_no_loop_of_orders()
    {
        Suggest(-2, -1);
        for (int round = 0; round < 3; round++)
        {
            await _bench.UntilIssuedAsync();
            Assert.Equal(_bench.Now.AddHours(1), _bench.Record.RenewAt);
            await _bench.PassAsync(TimeSpan.FromHours(1));
        }

        Assert.Equal(2, _bench.Registry.Snapshot.Secrets[CertificateBench.Secret].Times.Count);
    }

    [Theory]
    [InlineData(5, 5, 0, 6)]
    [InlineData(5, 6, 1, 6)]
    [InlineData(89, 99, 0, 2)]
    public async Task Without_a_usable_window_the_renewal_stays_at_two_thirds(int start, int end, int errors, int hoursToCheck)
    {
        Suggest(start, end);
        Ca.Fail("renewal", 404, times: errors);

        await _bench.UntilIssuedAsync();

        var record = _bench.Record;
        Assert.Equal((_bench.Now.AddDays(60), _bench.Now.AddHours(hoursToCheck), null), (record.RenewAt, record.CheckAt, record.Error));
    }

    [Fact]
    public async Task A_CA_without_renewal_information_is_told_of_no_replacement()
    {
        await _bench.UntilIssuedAsync();

        await _bench.PassAsync(TimeSpan.FromDays(60));
        await _bench.UntilIssuedAsync();

        Assert.Equal(["", ""], Replaced);
    }

    [Theory]
    [InlineData(-5, 1)]
    [InlineData(9999, 24 * 60)]
    public void The_pause_between_checks_is_a_minute_to_a_day(int asked, int minutes) =>
        Assert.Equal(_bench.Now.AddMinutes(minutes), RenewalRules.NextCheck(TimeSpan.FromMinutes(asked), _bench.Now));

    [Theory]
    [InlineData("directory", 1)]
    [InlineData("directory/other", 2)]
    public async Task A_valid_certificate_is_replaced_only_if_the_CA_has_changed(string path, int orders)
    {
        await _bench.UntilIssuedAsync();

        await _bench.RestartAsync(path: path);
        var end = _bench.Now.AddSeconds(30);
        await _bench.UntilAsync(() => _bench.Now >= end);

        Assert.Equal(orders, Ca.Count("finalize"));
        Assert.EndsWith(path, _bench.Record.Issuer, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_rate_limit_does_not_turn_a_replacement_into_a_plain_order()
    {
        Suggest(1, 2);
        await _bench.UntilIssuedAsync();
        Ca.Fail("new", 429, "rateLimited");

        await _bench.PassAsync(TimeSpan.FromDays(2));
        await _bench.UntilFailedAsync();

        Assert.Equal(["", FakeCa.CertificateId], Replaced);
    }

    [Fact]
    public async Task Removing_the_secret_asks_for_a_new_certificate()
    {
        Suggest(70, 72);
        await _bench.UntilIssuedAsync();

        await _bench.Registry.RemoveSecretAsync(CertificateBench.Secret, CancellationToken.None);
        await _bench.UntilIssuedAsync();

        Assert.Equal(["", ""], Replaced);
    }

    [Fact]
    public async Task The_cleanup_spares_a_version_that_has_become_the_current_one()
    {
        await _bench.UntilIssuedAsync();
        var store = _bench.NewStore();
        var current = Assert.Single(store.VersionsOf(CertificateBench.Secret));

        await store.RemoveAsync([current], kept: [], CancellationToken.None);

        Assert.Matches("BEGIN CERTIFICATE", await store.ReadAsync(current, CancellationToken.None));
    }

    [Fact]
    public void A_certificate_for_half_an_hour_is_still_renewed_before_its_end()
    {
        var now = _bench.Now;
        var record = new CertificateRecord { Received = now, RenewAt = now.AddMinutes(20), Expires = now.AddMinutes(30) };

        Assert.Equal(now.AddMinutes(10), RenewalRules.Follow(record, new(now, now.AddHours(1)), chance: 0, now).RenewAt);
    }

    [Theory]
    [InlineData("{}")]
    [InlineData("""{"suggestedWindow":{"start":"soon","end":"2026-01-01T00:00:00Z"}}""")]
    [InlineData("""{"suggestedWindow":{"start":"2026-01-01T00:00:00Z"}}""")]
    public void A_window_needs_both_of_its_times(string response) =>
        Assert.Null(RenewalRules.WindowOf(JsonNode.Parse(response)!.AsObject()));

    [Fact]
    public async Task A_failed_renewal_leaves_the_certificate_in_use_and_the_account_as_it_is()
    {
        await _bench.UntilIssuedAsync();
        var issued = _bench.Record;
        Ca.Fail("finalize", 403);

        await _bench.PassAsync(TimeSpan.FromDays(60));
        await _bench.UntilFailedAsync();

        Assert.Equal((issued.Secret, issued.Expires), (_bench.Record.Secret, _bench.Record.Expires));
        Assert.Equal(issued.Secret, $"{_bench.Registry.Snapshot.CurrentSecret(CertificateBench.Secret)}");
        Assert.Single(Ca.AccountKeys);
    }

    [Fact]
    public async Task Another_CA_is_told_of_no_replacement()
    {
        Suggest(70, 72);
        await _bench.UntilIssuedAsync();

        await _bench.RestartAsync(path: "directory/other");
        await _bench.UntilIssuedAsync();

        Assert.Equal(["", ""], Replaced);
    }

    [Fact]
    public async Task The_cleanup_spares_the_kept_versions_and_those_of_units()
    {
        var (store, cancel) = (_bench.NewStore(), TestContext.Current.CancellationToken);
        var (kept, used) = (await store.AddAsync("pem", "kept", cancel), await store.AddAsync("pem", "used", cancel));
        var unused = await store.AddAsync("pem", "unused", cancel);
        var mail = SketchedCluster.Unit("mail", $"[X-Fleet]\nCredential=pem\n{SecretPins.Setting}={used}\n");
        await _bench.Registry.CreateJobAsync(mail.Name, mail.Unit, mail.TargetState, cancel);
        await _bench.PassAsync(TimeSpan.Zero);

        await store.RemoveAsync([kept, used, unused], [$"{kept}"], cancel);

        Assert.Equal(("kept", "used"), (await store.ReadAsync(kept, cancel), await store.ReadAsync(used, cancel)));
        await Assert.ThrowsAsync<InvalidDataException>(() => store.ReadAsync(unused, cancel));
    }

    [Fact]
    public async Task A_failed_read_of_the_account_is_not_remembered()
    {
        var store = _bench.NewStore();
        _bench.Keys.WriteFailure = new IOException("the store is full");
        await Assert.ThrowsAsync<IOException>(() => store.ReadAccountAsync(CancellationToken.None));

        _bench.Keys.WriteFailure = null;

        Assert.Matches("PRIVATE KEY", await store.ReadAccountAsync(CancellationToken.None));
    }

    private void Suggest(int startDay, int endDay) => Ca.Window = (_bench.Now.AddDays(startDay), _bench.Now.AddDays(endDay));
}
