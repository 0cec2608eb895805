using Coreutil.Fleet.Ingress.Certificates;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry.Records;
using static Coreutil.Tests.Fleet.Certificates.CertificateBench;

namespace Coreutil.Tests.Fleet.Certificates;

// docs/reference/certificates.md
public sealed class OrderTests : IAsyncDisposable
{
    private readonly CertificateBench _bench = new();

    public static MatrixTheoryData<string, int> Faults { get; } = new(
        ["nonce", "account", "new", "authorization", "challenge", "order", "finalize", "certificate"], [503, 404, FakeCa.LostAnswer]);

    private FakeCa Ca => _bench.Ca;

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Theory]
    [MemberData(nameof(Faults))]
    [InlineData("directory", 500)]
    public async Task A_failed_request_is_repeated_within_its_order(string step, int status)
    {
        await _bench.StartAsync();
        Ca.Fail(step, status, times: 2);

        await _bench.UntilIssuedAsync();

        Assert.Equal(step == "new" ? 3 : 1, Ca.Count("new"));
        Assert.Equal(step == "finalize" && status != FakeCa.LostAnswer ? 3 : 1, Ca.Count("finalize"));
        Assert.Single(_bench.Registry.Snapshot.Secrets[Secret].Times);
    }

    [Theory]
    [InlineData(503, 20)]
    [InlineData(429, 20)]
    [InlineData(429, 400)]
    public async Task A_request_waits_for_Retry_After(int status, int seconds)
    {
        await _bench.StartAsync();
        Ca.Fail("finalize", status, times: 1, retryAfter: seconds);

        await _bench.UntilIssuedAsync(seconds + 60);

        var sent = Ca.Requests.FindAll(request => request.Step == "finalize");
        Assert.Equal((seconds, 1), ((sent[1].Time - sent[0].Time).TotalSeconds, Ca.Count("new")));
    }

    [Theory]
    [InlineData(110)]
    [InlineData(1500)]
    public async Task A_slow_CA_gets_one_order(int seconds)
    {
        await _bench.StartAsync();
        Ca.IssuingTime = TimeSpan.FromSeconds(seconds);

        await _bench.UntilIssuedAsync(seconds + 30);

        AssertOneCertificate();
    }

    [Theory]
    [InlineData(500)]
    [InlineData(404)]
    [InlineData(200)]
    public async Task A_failed_download_is_made_up_for(int status)
    {
        await _bench.StartAsync();
        Ca.Fail("certificate", status);
        await _bench.UntilFailedAsync();

        Ca.Recover();
        await _bench.UntilIssuedAsync(seconds: 130);

        AssertOneCertificate();
    }

    [Theory]
    [InlineData("all")]
    [InlineData("secret")]
    [InlineData("record")]
    public async Task A_failed_write_loses_no_certificate(string failing)
    {
        await StartUntilFinalizedAsync();
        var failure = new IOException("the store is full");
        _bench.Keys.WriteFailure = failing == "all" ? failure : null;
        _bench.Keys.FailingKey = (failing == "secret" ? _bench.Paths.CurrentSecret(Secret) : _bench.Paths.Certificate(Host), failure);
        await _bench.UntilAsync(() => Ca.Count("certificate") == 1);
        await _bench.PassAsync(TimeSpan.FromMinutes(5));
        Assert.Null(_bench.Record.Secret);

        (_bench.Keys.WriteFailure, _bench.Keys.FailingKey) = (null, null);
        await _bench.UntilIssuedAsync(seconds: 130);

        AssertOneCertificate();
        Assert.Single(_bench.Registry.Snapshot.Secrets[Secret].Times);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_successor_fetches_the_certificate_without_a_pause(bool isRestart)
    {
        await StartUntilFinalizedAsync();

        await (isRestart ? _bench.RestartAsync() : _bench.AddIngressAsync("m1"));
        await _bench.UntilIssuedAsync();
        await _bench.PassAsync(TimeSpan.FromHours(1));
        await _bench.PassAsync(TimeSpan.FromHours(1));

        AssertOneCertificate();
    }

    [Fact]
    public async Task A_machine_that_was_replaced_does_not_finalize_its_order()
    {
        await _bench.StartAsync();
        Ca.Fail("challenge", 503, times: 1, retryAfter: 200);
        await _bench.UntilAsync(() => Ca.Count("challenge") == 1);

        await _bench.AddIngressAsync("m1");
        await _bench.UntilIssuedAsync(seconds: 130);
        await _bench.PassAsync(TimeSpan.FromMinutes(2));

        Assert.Equal((3, 1), (Ca.Count("challenge"), Ca.Count("finalize")));
    }

    [Theory]
    [InlineData(403, 1, 2)]
    [InlineData(500, 23, 1)]
    [InlineData(500, 25, 2)]
    public async Task Only_a_refused_order_or_one_that_is_stuck_for_a_day_is_replaced(int status, int hours, int orders)
    {
        await _bench.StartAsync();
        Ca.Fail("certificate", status);
        await _bench.UntilFailedAsync();

        await _bench.PassAsync(TimeSpan.FromHours(hours));
        await _bench.UntilAsync(() => _bench.Time.Awaited.Length == 0, seconds: 100);

        Assert.Equal(orders, Ca.Count("new"));
        Assert.Single(_bench.Registry.Snapshot.Secrets[Secret].Times);
    }

    [Fact]
    public async Task A_refused_order_does_not_shorten_the_pauses_of_later_ones()
    {
        await _bench.StartAsync();
        Ca.Fail("finalize", 403, "caa");
        await _bench.UntilFailedAsync();

        Ca.Fail("new", 429, "rateLimited");
        await _bench.UntilAsync(() => Ca.Count("new") == 2, seconds: 130);

        Assert.Equal(_bench.Now.AddMinutes(4), _bench.Record.RetryAt);
    }

    [Fact]
    public async Task Removing_the_secret_ends_the_pause_of_a_stored_order()
    {
        await _bench.StartAsync();
        Ca.Fail("finalize", 403, "caa", times: 1);
        await _bench.UntilFailedAsync();

        await _bench.Registry.RemoveSecretAsync(Secret, CancellationToken.None);
        await _bench.UntilIssuedAsync();

        Assert.Equal(2, Ca.Count("new"));
    }

    [Fact]
    public async Task Ten_hosts_at_a_time_share_one_account()
    {
        await _bench.StartAsync(string.Join(' ', Enumerable.Range(0, 25).Select(number => $"https://h{number}.test")));
        _bench.Keys.Writing = (_, cancel) => Task.Delay(1, cancel);
        Ca.IssuingTime = TimeSpan.FromSeconds(20);

        await _bench.UntilAsync(() => Ca.Count("certificate") > 0);
        Assert.Equal(10, Ca.Count("new"));
        await _bench.UntilAsync(() => _bench.Registry.Snapshot.Certificates.Values.Count(one => one.Secret is not null) == 25);

        Assert.Equal((25, 1), (Ca.Count("new"), Ca.AccountKeys.Count));
        Assert.Equal(4, Ca.Requests.Where(one => one.Step == "account").CountBy(one => one.Time).Max(second => second.Value));
    }

    [Theory]
    [InlineData("me@b.test", "directory")]
    [InlineData(null, "directory/other")]
    public async Task A_corrected_setting_ends_the_pause_and_a_restart_does_not(string? email, string path)
    {
        await _bench.StartAsync();
        Ca.Fail("account", 400, "invalidContact", times: 1);
        await _bench.UntilFailedAsync();
        await _bench.RestartAsync();
        await _bench.PassAsync(TimeSpan.FromSeconds(30));
        Assert.Equal((1, "invalidContact: planted: correct --acme-email"), (Ca.Count("account"), _bench.Record.Error));

        await _bench.RestartAsync(email, path);

        await _bench.UntilIssuedAsync(seconds: 10);
    }

    [Theory]
    [InlineData(false, "externalAccountRequired")]
    [InlineData(true, "unauthorized")]
    public async Task A_CA_that_needs_a_binding_is_explained_and_works_once_it_knows_the_key(bool isAnnounced, string problem)
    {
        await _bench.StartAsync();
        Ca.DemandsBinding = isAnnounced;
        Ca.Fail("account", 403, problem, times: 1);

        await _bench.UntilFailedAsync();

        Assert.StartsWith("the CA needs external account binding", _bench.Record.Error, StringComparison.Ordinal);
        await _bench.UntilIssuedAsync(seconds: 130);
    }

    [Fact]
    public async Task An_IP_address_is_not_ordered_and_the_status_says_why()
    {
        await _bench.StartAsync("https://127.0.0.1");

        await _bench.PassAsync(TimeSpan.Zero);

        Assert.Empty(Ca.Requests);
        Assert.Matches("^fleet orders no .* IP address.*=$", Assert.Single(RouteRows.Of(_bench.Registry.Snapshot)).Error);
    }

    [Fact]
    public async Task A_failed_validation_shows_the_reason_of_the_CA_and_is_tried_again_later()
    {
        await _bench.StartAsync();
        Ca.FailsValidation = true;

        await _bench.UntilFailedAsync(seconds: 10);

        Assert.Matches(@"^dns: no address \(next attempt", Assert.Single(RouteRows.Of(_bench.Registry.Snapshot)).Error);
        Ca.FailsValidation = false;
        await _bench.UntilIssuedAsync(seconds: 130);
    }

    [Fact]
    public async Task A_challenge_that_the_CA_is_validating_already_is_awaited()
    {
        await _bench.StartAsync();
        Ca.Fail("challenge", 409, "conflict", times: 1);

        await _bench.UntilIssuedAsync();

        Assert.Equal((1, 1), (Ca.Count("new"), Ca.Count("challenge")));
    }

    [Fact]
    public async Task A_bad_nonce_is_replaced_at_once_but_not_without_end()
    {
        await _bench.StartAsync();
        Ca.Fail("account", 400, "badNonce", times: 21);

        await _bench.PassAsync(TimeSpan.Zero);

        Assert.Equal(20, Ca.Count("account"));
        await _bench.UntilIssuedAsync(seconds: 10);
    }

    [Fact]
    public async Task No_CA_can_pause_a_host_for_more_than_a_week()
    {
        await _bench.StartAsync();
        Ca.Fail("account", 429, "rateLimited", retryAfter: 100_000_000);

        await _bench.UntilFailedAsync();

        Assert.Equal(_bench.Now.AddDays(7), _bench.Record.RetryAt);
    }

    [Fact]
    public async Task A_URL_that_is_no_directory_is_explained()
    {
        await _bench.StartAsync();
        Ca.Fail("directory", 200);

        await _bench.UntilFailedAsync();

        Assert.Matches("check acme_url", _bench.Record.Error);
    }

    [Fact]
    public async Task A_damaged_account_is_explained()
    {
        await _bench.StartAsync();
        await _bench.NewStore().WriteAsync(AcmeAccount.SecretName, "no key", CancellationToken.None);

        await _bench.UntilFailedAsync();

        Assert.Matches("acme-account is no EC key", _bench.Record.Error);
    }

    [Theory]
    [InlineData("new", 1)]
    [InlineData("finalize", 23)]
    public async Task A_pause_and_an_open_order_outlast_their_route_for_a_while(string failing, int hours)
    {
        await _bench.StartAsync();
        Ca.Fail(failing, 403);
        await _bench.UntilFailedAsync();
        await _bench.Registry.DestroyJobAsync("web.service", CancellationToken.None);

        await _bench.PassAsync(TimeSpan.FromHours(hours));
        Assert.NotNull(_bench.Record.RetryAt);

        await _bench.PassAsync(TimeSpan.FromHours(1));
        Assert.Empty(_bench.Registry.Snapshot.Certificates);
    }

    [Theory]
    [InlineData(true, false, 0)]
    [InlineData(true, true, 1)]
    [InlineData(false, false, 1)]
    public async Task An_ingress_leaves_the_orders_only_to_one_that_can_make_them(bool hasAcme, bool isLeaving, int attempts)
    {
        await _bench.StartAsync();
        var first = Fleets.Machine("m1") with { IsNative = true, Ingress = new(80, 443, hasAcme), LeavesWith = isLeaving ? [] : null };
        await _bench.Registry.RegisterMachineAsync(first, TimeSpan.FromDays(1), CancellationToken.None);

        await _bench.PassAsync(TimeSpan.Zero);

        Assert.Equal(attempts, _bench.Record.Attempts);
    }

    [Fact]
    public async Task The_CA_gets_the_contact_and_the_host_once_all_ingresses_can_answer()
    {
        await _bench.StartAsync();
        await _bench.RestartAsync("me@b.test");

        await _bench.UntilIssuedAsync();

        var (account, order) = (Ca.Requests.Single(one => one.Step == "account"), Ca.Requests.Single(one => one.Step == "new"));
        Assert.Equal("""{"termsOfServiceAgreed":true,"contact":["mailto:me@b.test"]}""", account.Payload!.ToJsonString());
        Assert.Equal("""{"identifiers":[{"type":"dns","value":"a.test"}]}""", order.Payload!.ToJsonString());
        Assert.Equal(TimeSpan.FromSeconds(3), order.Time - account.Time);
    }

    [Theory]
    [InlineData(403, 4)]
    [InlineData(429, 2)]
    public async Task The_pause_grows_only_if_the_next_attempt_needs_a_new_order(int status, int minutes)
    {
        await _bench.StartAsync();
        Ca.Fail("finalize", status);
        await _bench.UntilFailedAsync();

        await _bench.PassAsync(TimeSpan.FromMinutes(2));
        await _bench.UntilAsync(() => _bench.Time.Awaited is []);

        Assert.Equal((2, _bench.Now.AddMinutes(minutes)), (_bench.Record.Attempts, _bench.Record.RetryAt));
    }

    [Fact]
    public async Task A_new_host_goes_before_renewals_and_before_hosts_that_keep_failing()
    {
        string[] others = [.. Enumerable.Range(0, 8).Select(number => $"h{number}.test")];
        await _bench.StartAsync(string.Join(' ', others.Append(Host).Select(host => $"https://{host}")));
        foreach (var (index, host) in others.Index())
        {
            CertificateRecord record = index < 4 ? new() { Attempts = 9 } : new() { Expires = _bench.Now };
            await _bench.NewStore().SwapAsync(host, CertificateRecord.None, record, CancellationToken.None);
        }

        await _bench.PassAsync(TimeSpan.Zero);

        Assert.Equal(1, _bench.Record.Attempts);
    }

    [Fact]
    public async Task A_stored_order_without_a_usable_certificate_is_replaced()
    {
        await _bench.StartAsync();
        Ca.Fail("certificate", 200, times: 2);
        await _bench.UntilFailedAsync();

        await _bench.PassAsync(TimeSpan.FromMinutes(2));
        await _bench.UntilIssuedAsync();

        Assert.Equal(2, Ca.Count("new"));
    }

    private async Task StartUntilFinalizedAsync()
    {
        await _bench.StartAsync();
        Ca.IssuingTime = TimeSpan.FromSeconds(10);
        await _bench.UntilAsync(() => Ca.Count("finalize") == 1);
    }

    private void AssertOneCertificate()
    {
        Assert.Equal((1, 1), (Ca.Count("new"), Ca.Count("finalize")));
        Assert.True(_bench.Record is { Error: null, Order: null, Attempts: 0 }, $"{_bench.Record}");
    }
}
