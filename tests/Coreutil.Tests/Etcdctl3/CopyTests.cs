using System.Net;
using Coreutil.Core.Terminals;
using Coreutil.Etcd.Client.Copying;
using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Etcd.Server;
using Coreutil.Tests.Shared;
using Google.Protobuf;

namespace Coreutil.Tests.Etcdctl3;

public sealed class CopyTests : Etcdctl3Bench
{
    [Fact]
    public async Task Keys_and_leases_go_in_with_their_revisions_survive_a_restart_and_go_back()
    {
        await using RealEtcd source = await StartUpstreamAsync(), back = await StartUpstreamAsync();
        await StartAsync();
        using V3Client old = ClientOf(source.Url), last = ClientOf(back.Url);
        await old.GrantAsync(600, id: 7);
        await Task.WhenAll(Enumerable.Range(0, 300).Select(number => old.PutAsync($"/many/{number % 200}")));
        await old.PutAsync(new() { Key = ByteString.CopyFrom(0xff, 0), Value = ByteString.CopyFrom(new byte[1 << 20]) });
        await CtlAsync(source.Url, "put /many 1", "put /many/ 2", "put lock/z first --lease 7", "put lock/a second --lease 7");
        var before = await old.RangeAsync(ByteRange.All.ToRead());
        using var early = await Client.WatchAsync(ByteRange.All.ToWatch(0));
        await early.ReadAsync();

        Assert.Contains("Keys: 205, leases: 1", await CtlAsync(source.Url, $"copy {Own}"), StringComparison.Ordinal);

        Assert.True((await early.ReadAsync()).Canceled);
        AssertFails(await RunAsync(source.Url, $"etcdctl3 copy {Own}"), 1, "it is not empty");
        await Member.StopAsync();
        await StartAsync();
        using var restarted = Connect();
        var after = await restarted.RangeAsync(ByteRange.All.ToRead());
        Assert.Equal(before.Kvs, after.Kvs);
        Assert.True(after.Header.Revision > before.Header.Revision + 1_000_000_000);
        Assert.Matches(@"TTL\(600s\), remaining\(5\d\ds\)", await CtlAsync(Own, "lease timetolive 7"));
        AssertFails(await RunAsync(Own, $"etcdctl3 watch /many --rev {before.Header.Revision + 1}"), 5, "compacted");

        await CtlAsync(Own, $"copy {back.Url}");

        Assert.Equal(before.Kvs.Select(ContentOf), (await last.RangeAsync(ByteRange.All.ToRead())).Kvs.Select(ContentOf));
        Assert.Equal("first\nsecond\n", await CtlAsync(back.Url, "get lock/ --prefix --sort-by create --print-value-only"));

        static KeyValue ContentOf(KeyValue key) => new() { Key = key.Key, Value = key.Value, Lease = key.Lease };
    }

    [Theory]
    [InlineData(EtcdVersion.V34)]
    [InlineData(EtcdVersion.V35)]
    public async Task A_store_with_logins_stays_closed_in_both_directions_despite_a_role_named_guest(EtcdVersion version)
    {
        await using RealEtcd source = await StartUpstreamAsync(version), back = await StartUpstreamAsync(version);
        await StartAsync();
        await CtlAsync(
            source.Url, "put /a 1", "user add root:secret", "user add ann:hers", "role add guest",
            "role grant-permission guest read / --prefix", "user grant-role ann guest", "auth enable");
        AssertFails(await RunAsync(source.Url, $"etcdctl3 copy {Own}"), 1, "a copy needs root");

        string report = await CtlAsync(source.Url, $"--user root:secret copy {Own}");
        await CtlAsync(Own, $"--user root:secret copy {back.Url}");

        Assert.Matches("(?s)guest is now guest-users.*the passwords of ann\\.", report);
        Assert.Equal(HttpStatusCode.Unauthorized, (await SendAsync("GET", "/v2/keys/a")).Status);
        foreach (var target in (Uri[])[Own, back.Url])
        {
            AssertFails(await RunAsync(target, "etcdctl3 get /a"), 1, "user name is empty");
            AssertFails(await RunAsync(target, "etcdctl3 --user ann: get /a"), 2, "authentication failed");
            await RunAsync(target, "etcdctl3 --user root:secret user passwd ann --interactive=false", "new\n");
            Assert.Equal("/a\n1\n", await CtlAsync(target, "--user ann:new get /a"));
        }
    }

    [Fact]
    public async Task A_target_without_the_protected_keys_needs_consent_and_a_TTL_becomes_a_lease()
    {
        await Member.StartAsync(Config with { ProtectedKeys = ["/fleet"] });
        await SendAsync("PUT", "/v2/keys/d?dir=true&ttl=600");
        await Member.SetAsync("/d/k", "v");
        await using var target = await StartUpstreamAsync();
        using var client = ClientOf(target.Url);

        AssertFails(await RunAsync(Own, $"etcdctl3 copy {target.Url}"), 1, "only the source protects /fleet");
        await CtlAsync(Own, $"copy {target.Url} --allow-open");

        Assert.Matches(@"remaining\(5\d\ds\)", await CtlAsync(target.Url, $"lease timetolive {(await client.GetAsync("/d/k"))!.Lease:x}"));
        Assert.Equal(RpcCode.PermissionDenied, (await RefusalOfAsync(Client.CallAsync("coreutil.Copy/Import", new ImportRequest()))).Code);
    }

    [Fact]
    public async Task A_reserved_key_is_refused_before_the_first_write_and_similar_names_stay_apart()
    {
        await using var source = await StartUpstreamAsync();
        await StartAsync();
        await CtlAsync(source.Url, "put /_etcd/registry/token 1", "role add a/b", "role add a%2Fb", "role add a\uFFFFb");

        AssertFails(await RunAsync(source.Url, $"etcdctl3 copy {Own}"), 1, "it reserves /_etcd/registry/");
        await CtlAsync(source.Url, "del /_etcd/registry/token", $"copy {Own}");

        Assert.Equal(await CtlAsync(source.Url, "role list"), await CtlAsync(Own, "role list"));
    }

    [Fact]
    public async Task A_source_that_demands_certificates_is_not_copied_into_an_open_target()
    {
        await StartAsync();
        var files = new EtcdCertificates(PathOf(""));
        var secured = new DebianEtcd { Url = DebianEtcd.FreeUrl("https"), Flags = files.ServerFlags };
        await using var source = await RealEtcd.StartAsync(secured);
        string tls = $"--cacert {files["ca.pem"]} --cert {files["server.pem"]} --key {files["server.key"]}";

        AssertFails(await RunAsync(source.Url, $"etcdctl3 {tls} copy {Own}"), 1, "only the source demands a client certificate");
        await CtlAsync(Own, "user add root:secret", "auth enable");
        await CtlAsync(source.Url, $"{tls} copy {Own} --dest-user root:secret");
    }

    [Theory]
    [InlineData(true, 6, "Too late for the copy: PUT \"late\" at revision 3")]
    [InlineData(false, 1, "the target differs from the source")]
    public async Task A_write_during_the_copy_is_reported(bool isInSource, int code, string message)
    {
        await using var target = new LoneMember();
        await Task.WhenAll(StartAsync(), target.StartAsync(target.Config with { EnablesV3 = true }));
        await Client.PutAsync("a");
        using var writer = ClientOf(isInSource ? Own : target.Url);
        string errors = "";

        var run = await RunAsync(Own, $"etcdctl3 --debug copy {target.Url}", error: RelayWriter.To(WriteAtImport));

        AssertFails(run with { Error = run.Output + errors }, code, message);
        Assert.Equal(isInSource ? "" : "late\nv\n", await CtlAsync(target.Url, "get late"));

        void WriteAtImport(string text)
        {
            errors += text;
            if (text.Contains("Copy/Import", StringComparison.Ordinal))
            {
                Task.Run(() => writer.PutAsync("late")).Wait();
            }
        }
    }

    [Fact]
    [SlowTest]
    public async Task A_lease_that_expires_during_the_copy_is_no_difference()
    {
        await using var target = await StartUpstreamAsync();
        await StartAsync();
        await Client.PutAsync("kept");
        await Member.Keys.SetAsync("/short", "v", new(TimeSpan.FromSeconds(2)), Cancel);

        var run = await RunAsync(Own, $"etcdctl3 --debug copy {target.Url}", error: RelayWriter.To(WaitAtPut));

        Assert.Equal(0, run.Code);
        Assert.Contains("Keys: 1, leases: 0", run.Output, StringComparison.Ordinal);

        void WaitAtPut(string text)
        {
            if (text.Contains("KV/Put", StringComparison.Ordinal))
            {
                Task.Run(() => UntilAsync(HasEndedInBothAsync)).Wait();
            }
        }

        async Task<bool> HasEndedInBothAsync() =>
            await Client.GetAsync("/short") is null && await CtlAsync(target.Url, "lease list") == "found 0 leases\n";
    }

    [Fact]
    public async Task An_import_keeps_the_remaining_time_and_neither_replaces_a_key_nor_takes_one_of_the_future()
    {
        await StartAsync();
        var key = new KeyValue { Key = V3Client.Bytes("k"), CreateRevision = 5, ModRevision = 9, Version = 2, Lease = 7 };
        var orphan = new KeyValue(key) { Key = V3Client.Bytes("orphan"), Lease = 8 };
        var lease = new LeaseTimeToLiveResponse { ID = 7, TTL = 299, GrantedTTL = 900 };

        Assert.Equal(RpcCode.InvalidArgument, (await RefusalOfAsync(ImportAsync(new() { Revision = 8, Kvs = { key } }))).Code);
        await ImportAsync(new() { Revision = 9, Leases = { lease }, Kvs = { key, orphan } });
        Assert.Equal(RpcCode.FailedPrecondition, (await RefusalOfAsync(ImportAsync(new() { Revision = 9, Kvs = { key } }))).Code);

        Assert.Matches(@"TTL\(900s\), remaining\(2\d\ds\)", await CtlAsync(Own, "lease timetolive 7"));
        await Client.RevokeAsync(7);
        Assert.Empty((await Client.RangeAsync(ByteRange.All.ToRead())).Kvs);

        Task ImportAsync(ImportRequest request) => Client.CallAsync("coreutil.Copy/Import", request);
    }

    [Theory]
    [InlineData("del plain", "DELETE \"plain\"")]
    [InlineData("lease revoke 7", "DELETE \"leased\"")]
    [InlineData("role add late", "a change of")]
    public async Task A_deletion_or_a_new_role_during_the_copy_is_reported(string command, string message)
    {
        await using var target = new LoneMember();
        await Task.WhenAll(StartAsync(), target.StartAsync(target.Config with { EnablesV3 = true }));
        await Client.GrantAsync(600, id: 7);
        await CtlAsync(Own, "put plain v", "put leased v --lease 7");
        Task? change = null;
        string errors = "";

        var run = await RunAsync(Own, $"etcdctl3 --debug copy {target.Url}", error: RelayWriter.To(ChangeAfterLeases));

        AssertFails(run with { Error = run.Output + errors }, 6, message);

        void ChangeAfterLeases(string text)
        {
            errors += text;
            if (errors.Contains("LeaseTimeToLive", StringComparison.Ordinal) && text.Contains("Copy/Import", StringComparison.Ordinal))
            {
                change ??= Task.Run(() => CtlAsync(Own, command));
                change.Wait();
            }
        }
    }

    [Fact]
    public async Task Logins_replace_the_protected_keys_only_without_guests()
    {
        await using var target = new LoneMember();
        await target.StartAsync(target.Config with { EnablesV3 = true });
        await StartAsync();
        await CtlAsync(Own, "user add root:secret", "role add guest", "auth enable");
        await Member.StartAsync(Config with { ProtectedKeys = ["/fleet"] });
        string copy = $"--user root:secret copy {target.Url}";

        AssertFails(await RunAsync(Own, $"etcdctl3 {copy}"), 1, "only the source protects /fleet");

        await CtlAsync(Own, "--user root:secret role delete guest", copy);
    }

    [Fact]
    public async Task A_target_may_have_only_the_user_root_and_only_with_authentication()
    {
        await using var target = await StartBothAsync();
        await CtlAsync(Own, "put a 1", "user add root:old", "user add ann:hers", "user grant-role ann root", "auth enable");
        string copy = $"--user root:old copy {target.Url} --dest-user root:new";
        AssertFails(await RunAsync(Own, $"etcdctl3 --user ann:hers copy {target.Url}"), 1, "the target needs a password");

        await CtlAsync(target.Url, "user add root:new", "user add bob:his");
        AssertFails(await RunAsync(Own, $"etcdctl3 {copy}"), 1, "it has the user bob");
        await CtlAsync(target.Url, "user delete bob");
        AssertFails(await RunAsync(Own, $"etcdctl3 {copy}"), 1, "authentication is off");
        await CtlAsync(target.Url, "auth enable");
        await CtlAsync(Own, copy);

        Assert.Equal("a\n1\n", await CtlAsync(target.Url, "--user root:new get a"));
    }

    [Fact]
    public async Task Guests_of_coreutil_keep_their_rights_in_coreutil()
    {
        await using var target = await StartBothAsync();
        await CtlAsync(Own, "put /a 1", "user add root:pw", "role add guest", "role grant-permission guest read /a", "auth enable");

        await CtlAsync(Own, $"--user root:pw copy {target.Url}");

        Assert.Equal("/a\n1\n", await CtlAsync(target.Url, "get /a"));
    }

    [Fact]
    public async Task A_lease_that_the_target_loses_early_fails_the_copy()
    {
        await using var target = await StartBothAsync();
        await Client.GrantAsync(600, id: 7);
        await Client.PutAsync("leased", lease: 7);
        using var rival = ClientOf(target.Url);
        string errors = "";

        var run = await RunAsync(Own, $"etcdctl3 --debug copy {target.Url}", error: RelayWriter.To(RevokeBeforeVerification));

        AssertFails(run with { Error = errors }, 1, "the target differs from the source");
        Assert.Matches("The target is incomplete", errors);

        void RevokeBeforeVerification(string text)
        {
            errors += text;
            if (errors.Contains("LeaseTimeToLive", StringComparison.Ordinal) && text.Contains("LeaseLeases", StringComparison.Ordinal))
            {
                Task.Run(() => rival.RevokeAsync(7)).Wait();
            }
        }
    }

    [Fact]
    public async Task An_import_obeys_the_rules_and_limits_of_the_store()
    {
        await Member.StartAsync(Config with { MaximumKeyBytes = 100, MaximumV3RequestBytes = 200_000, QuotaBytes = 100_000 });
        await Client.GrantAsync(600, id: 7);
        var key = new KeyValue { Key = V3Client.Bytes("k"), CreateRevision = 5, ModRevision = 5, Version = 1 };
        var lease = new LeaseTimeToLiveResponse { ID = 9, TTL = 1, GrantedTTL = 1 };

        Assert.Matches("no store can have", await RefuseAsync(new() { Revision = long.MaxValue }));
        Assert.Matches("no store can have", await RefuseKeyAsync(new(key) { Version = 0 }));
        Assert.Matches("no store can have", await RefuseKeyAsync(new(key) { CreateRevision = 6 }));
        Assert.Matches("no store can have", await RefuseLeaseAsync(new() { ID = 0, TTL = 1, GrantedTTL = 1 }));
        Assert.Matches("no store can have", await RefuseLeaseAsync(new() { ID = 8, TTL = 2, GrantedTTL = 1 }));
        Assert.Matches("no store can have", await RefuseLeaseAsync(new() { ID = 8, TTL = 0, GrantedTTL = 1 }));
        Assert.Matches("no store can have", await RefuseLeaseAsync(new() { ID = 8, TTL = 1, GrantedTTL = long.MaxValue }));
        Assert.Matches("no store can have", await RefuseKeyAsync(new(key) { Key = ByteString.Empty }));
        Assert.Matches("no store can have", await RefuseKeyAsync(new(key) { CreateRevision = 0 }));
        Assert.Matches("only the v2 API", await RefuseKeyAsync(new(key) { Key = V3Client.Bytes("/_etcd/registry/token") }));
        Assert.Matches("lease already exists", await RefuseLeaseAsync(new() { ID = 7, TTL = 1, GrantedTTL = 1 }));
        Assert.Matches("--max-key-bytes", await RefuseKeyAsync(new(key) { Key = V3Client.Bytes(new('k', 101)) }));
        Assert.Matches("--max-request-bytes", await RefuseKeyAsync(new(key) { Value = V3Client.Bytes(new('v', 200_000)) }));
        await Client.PutAsync("large", new string('v', 120_000));
        Assert.Matches("the store is full", await RefuseKeyAsync(key));

        Task<string> RefuseKeyAsync(KeyValue wrong) => RefuseAsync(new() { Revision = 9, Kvs = { key, wrong } });
        Task<string> RefuseLeaseAsync(LeaseTimeToLiveResponse wrong) => RefuseAsync(new() { Leases = { lease, wrong } });
        async Task<string> RefuseAsync(ImportRequest request) =>
            (await RefusalOfAsync(Client.CallAsync("coreutil.Copy/Import", request))).Message;
    }

    [Fact]
    public void Accounts_differ_by_a_right_by_the_role_of_a_user_and_by_authentication()
    {
        var source = new Accounts(IsOn: true, new() { ["r"] = [] }, new() { ["ann"] = ["r"] });

        Assert.Equal("the role r", source.FindMissingIn(source with { Roles = new() { ["r"] = [new()] } }));
        Assert.Equal("the user ann", source.FindMissingIn(source with { Users = new() { ["ann"] = [] } }));
        Assert.Equal("authentication", source.FindMissingIn(source with { IsOn = false }));
        Assert.Null(source.FindMissingIn(source.WithRoleRenamed("guest", "other")));
    }

    [Fact]
    public async Task Guests_are_said_to_lose_their_access_in_upstream_etcd()
    {
        await using var target = await StartUpstreamAsync();
        await Member.StartAsync(Config);
        await CtlAsync(Own, "user add root:pw", "role add guest", "auth enable");

        Assert.Matches("(?s)Clients must log in now.*Restart all clients", await CtlAsync(Own, $"--user root:pw copy {target.Url}"));
    }

    [Fact]
    public async Task A_guest_neither_lists_the_expiring_keys_nor_raises_the_quota()
    {
        await Member.StartAsync(Config);
        await CtlAsync(Own, "user add root:pw", "role add guest", "role grant-permission guest read /a", "auth enable");

        await RefusalOfAsync(Client.CallAsync("coreutil.Copy/Describe", new EmptyRequest()));
        Assert.Equal(HttpStatusCode.Unauthorized, (await SendAsync("PUT", "/v2/import")).Status);
    }

    /// <summary>Returns the target.</summary>
    private async Task<LoneMember> StartBothAsync()
    {
        var target = new LoneMember();
        await Member.StartAsync(Config);
        await target.StartAsync(target.Config with { EnablesV3 = true });
        return target;
    }
}
