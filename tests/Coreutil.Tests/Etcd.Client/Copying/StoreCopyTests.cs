using Coreutil.Core.Tls;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Copying;
using Coreutil.Etcd.Client.Grpc;
using Coreutil.Tests.Etcd.Server;
using Coreutil.Tests.Etcdctl3;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Etcd.Client.Copying;

// Copies between two members of coreutil. The copy's own clock stands still unless a test moves it.
public sealed class StoreCopyTests : Etcdctl3Bench, IAsyncLifetime
{
    private const string LastStep = "look for later writes in the source of the finished copy";

    private readonly LoneMember _target = new();
    private readonly CopyReport _report = new();
    private readonly SteppedTime _time = new();

    /// <summary>What happens before the first request of a step.</summary>
    private readonly Dictionary<string, Func<Task>> _before = [];

    public async ValueTask InitializeAsync() => await Task.WhenAll(
        Member.StartAsync(Config),
        _target.StartAsync(_target.Config with { EnablesV3 = true }));

    async ValueTask IAsyncDisposable.DisposeAsync()
    {
        await _target.DisposeAsync();
        await DisposeAsync();
    }

    [Fact]
    public async Task A_dormant_role_guest_gets_a_free_name_and_does_not_open_the_target()
    {
        await CtlAsync(Own, "put /a 1", "role add guest", "role add guest-users", "role grant-permission guest read /a");
        await CtlAsync(_target.Url, "user add root:new", "auth enable");

        await CopyAsync();

        AssertFails(await RunAsync(_target.Url, "etcdctl3 get /a"), 1, "user name is empty");
        Assert.Matches("guest is now guest-users-users", _report.Notes[0]);
    }

    [Fact]
    public async Task A_role_that_the_v2_API_has_deleted_is_left_out()
    {
        await CtlAsync(Own, "role add gone", "user add ann:hers", "user grant-role ann gone", "user grant-role ann root");
        await SendAsync("DELETE", "/v2/auth/roles/gone");

        await CopyAsync();

        Assert.Equal("User: ann\nRoles: root\n", await CtlAsync(_target.Url, "user get ann"));
    }

    [Theory]
    [InlineData("root", "ann")]
    [InlineData("ann", null)]
    public async Task Both_logins_keep_their_passwords_and_that_for_the_target_has_priority(string user, string? lockedOut)
    {
        await CtlAsync(Own, "user add root:old", "user add ann:old", "user grant-role ann root", "auth enable");

        await CopyAsync(user);

        await CtlAsync(_target.Url, "--user root:new get a");
        Assert.Matches(lockedOut is null ? "past revisions" : $"passwords of {lockedOut}\\.", _report.Notes[0]);
    }

    [Theory]
    [InlineData("put a 1", "the key")]
    [InlineData("lease grant 600", "the lease")]
    [InlineData("role add r", "the role")]
    public async Task A_target_with_any_content_is_refused_and_not_called_incomplete(string command, string content)
    {
        await CtlAsync(_target.Url, command);

        Assert.Matches($"because it has {content}", await FailureAsync());
        Assert.False(_report.IsPartial);
    }

    [Fact]
    public async Task A_key_gets_the_rest_of_its_shortest_TTL_or_keeps_its_lease()
    {
        await SendAsync("PUT", "/v2/keys/d?dir=true&ttl=690");
        await SendAsync("PUT", "/v2/keys/d/short?value=v&ttl=390");
        await SendAsync("PUT", "/v2/keys/d/long?value=v&ttl=990");
        await SendAsync("PUT", "/v2/keys/empty?dir=true&ttl=2000");
        await Client.GrantAsync(890, id: 7);
        await CtlAsync(Own, "put /leased v --lease 7", "put /d2 v");
        _before["copy the leases"] = () => Task.Run(() => _time.Advance(TimeSpan.FromSeconds(100)), Cancel);

        await CopyAsync();

        var keys = await Task.WhenAll(((string[])["/d/short", "/d/long", "/leased", "/d2"]).Select(ReadAsync));
        Assert.Equal([2, 5, 8, 0], keys.Select(key => key.Node.TtlSeconds / 100));
        Assert.Matches("in place of their TTL of the v2 API: 2", _report.Notes[0]);

        Task<KeyResponse> ReadAsync(string key) => _target.Keys.GetAsync(key, new(), Cancel);
    }

    [Theory]
    [InlineData("lease revoke 7")]
    [InlineData("put plain v")]
    [InlineData("del leased")]
    public async Task A_target_that_differs_in_one_lease_revision_or_key_fails_the_copy(string command)
    {
        await Task.WhenAll(Client.GrantAsync(600, id: 7), Client.GrantAsync(600, id: 8));
        await CtlAsync(Own, "put plain v", "put leased v --lease 8", "put z v");
        _before["verify the copy"] = () => CtlAsync(_target.Url, command);

        Assert.Matches("the target differs", await FailureAsync());
    }

    [Fact]
    public async Task A_key_whose_time_is_up_in_both_stores_is_only_noted()
    {
        await Client.GrantAsync(600, id: 7);
        await Client.PutAsync("leased", lease: 7);
        _before["verify the copy"] = () =>
        {
            _time.Advance(TimeSpan.FromSeconds(600));
            return Task.WhenAll(Client.RevokeAsync(7), CtlAsync(_target.Url, "lease revoke 7"));
        };

        await CopyAsync();

        Assert.Matches("ended during the copy: 1", _report.Notes[0]);
        Assert.Empty(_report.LaterChanges);
    }

    [Theory]
    [InlineData("a change of the user ann", "user delete ann")]
    [InlineData("the revisions 2 to 4", "put a 1", "put a 2", "put a 3", "compaction 4")]
    public async Task A_removed_user_and_writes_without_a_history_are_later_changes(string change, params string[] commands)
    {
        await CtlAsync(Own, "user add ann:hers");
        _before[LastStep] = () => CtlAsync(Own, commands);

        await CopyAsync();

        Assert.Equal([change], _report.LaterChanges);
        Assert.False(_report.IsPartial);
    }

    [Fact]
    public async Task A_source_without_keys_passes_its_revision_on()
    {
        await CopyAsync();

        Assert.True(_report.TargetRevision > 1_000_000_000);
    }

    [Theory]
    [InlineData(true, false, true)]
    [InlineData(false, false, false)]
    [InlineData(true, true, false)]
    public async Task A_target_must_demand_certificates_at_each_endpoint_if_the_source_does(bool demands, bool hasPlainPort, bool copies)
    {
        var files = new EtcdCertificates(PathOf(""));
        var tls = new TlsSettings(files["server.pem"], files["server.key"], files["ca.pem"], RequiresClientCertificate: true);
        Uri source = new(DebianEtcd.FreeUrl("https")), target = new(DebianEtcd.FreeUrl("https"));
        await Member.StartAsync(Config with { ListenClientUrls = [source], ClientTls = tls });
        await _target.StartAsync(_target.Config with
        {
            ListenClientUrls = [target, _target.Url],
            ClientTls = demands ? tls : tls with { TrustedCaFile = "", RequiresClientCertificate = false },
        });
        var options = new EtcdClientOptions
        {
            Endpoints = [source],
            EndpointTimeout = Eventually.Timeout,
            CaFile = tls.TrustedCaFile,
            CertFile = tls.CertificateFile,
            KeyFile = tls.KeyFile,
        };
        using var client = new RpcClient(options, Eventually.Timeout, TimeProvider.System);

        var to = options with { Endpoints = hasPlainPort ? [target, _target.Url] : [target] };
        var failure = await Record.ExceptionAsync(() => StoreCopy.RunAsync(client, to, allowsOpen: false, _report, Cancel));

        Assert.Matches(copies ? "^$" : "only the source demands", failure?.Message ?? "");
    }

    private async Task<string> FailureAsync() => (await Assert.ThrowsAsync<CopyException>(() => CopyAsync())).Message;

    private async Task CopyAsync(string? user = null)
    {
        var options = new EtcdClientOptions { Endpoints = [Own], Username = user, Password = "old", OnRequest = (_, _) => Interfere() };
        var to = options with { Endpoints = [_target.Url], Username = "root", Password = "new" };
        using var source = new RpcClient(options, TimeSpan.FromHours(1), _time);
        await StoreCopy.RunAsync(source, to, allowsOpen: false, _report, Cancel).Soon();
    }

    private void Interfere()
    {
        if (_before.Remove(_report.Step, out var work))
        {
            Task.Run(work).Wait();
        }
    }
}
