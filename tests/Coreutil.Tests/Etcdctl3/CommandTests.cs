using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Etcdctl3;

// The functional tests compare the output with that of upstream etcdctl.
public sealed class CommandTests : Etcdctl3Bench
{
    [Fact]
    public async Task A_transaction_from_Windows_runs_at_the_member_that_is_up_and_a_broken_one_does_not()
    {
        await StartAsync();
        string txn = $"etcdctl3 --endpoints {DebianEtcd.FreeUrl()},{Own} txn";

        AssertFails(await RunAsync(Own, txn, "\nput a 1\n"), 3, "EOF");
        AssertFails(await RunAsync(Own, txn, "\nput a \"1\n\n\n"), 3, "an open quote");
        var run = await RunAsync(Own, txn, "\uFEFFver(\"a\") = \"0\"\r\n\r\nput a \"\\xff é\"\r\n\r\n\r\n");

        Assert.Equal(new(0, "SUCCESS\n\nOK\n", ""), run);
        Assert.Equal([0xff, .. " é"u8], (await Client.GetAsync("a"))!.Value.ToByteArray());
    }

    [Fact]
    public async Task A_lost_lock_ends_its_command()
    {
        await StartAsync();
        await File.WriteAllTextAsync(PathOf("job"), $"touch {PathOf("began")}; exec sleep 600");
        var locked = RunAsync(Own, $"etcdctl3 lock --ttl 4 l sh {PathOf("job")}");
        await Eventually.IsTrueAsync(() => File.Exists(PathOf("began")), "the command does not begin");

        await Client.RevokeAsync((await Client.ListAsync("l/")).Kvs[0].Lease);

        AssertFails(await locked, 1, "l is lost");
        await CtlAsync(Own, "lock l true");
        Assert.Empty((await Client.ListAsync("l/")).Kvs);
    }

    [Fact]
    public async Task A_watch_gets_each_change_once_across_a_restart()
    {
        await StartAsync();
        long first = await Client.PutAsync("a");
        using var client = new RpcClient(new() { Endpoints = [Own] }, Eventually.Timeout, TimeProvider.System);
        var seen = new List<string>();

        await RpcWatch.RunAsync(client, ByteRange.All.ToWatch(first), TakeAsync, Cancel).Soon();

        Assert.Equal(["a", "b"], seen);

        async Task<bool> TakeAsync(WatchResponse message)
        {
            seen.AddRange(message.Events.Select(change => change.Kv.Key.ToStringUtf8()));
            if (seen is ["a"])
            {
                await Member.StopAsync();
                await StartAsync();
                await CtlAsync(Own, "put b v");
            }

            return seen is ["a"];
        }
    }

    [Fact]
    public async Task A_dump_names_the_keys_that_it_leaves_out_or_alters()
    {
        await StartAsync();
        await CtlAsync(Own, "put bare 1", "put /a 1", "put /a/b 1", "put /text/mark \uFFFD");
        await RunAsync(Own, "etcdctl3 txn", "\nput /bin \"\\xff\"\n\n\n");

        var all = await RunAsync(Own, "etcdctl --no-sync --etcd-api v2 dump");
        var complete = await RunAsync(Own, "etcdctl --no-sync --etcd-api v2 dump /text /_v3");

        Assert.Matches("leaves out: 2, such as \"/a\", \"bare\".*\n.*other bytes in the dump: 1, such as \"/bin\"", all.Error);
        Assert.Equal((0, 0, ""), (all.Code, complete.Code, complete.Error));
    }

    [Theory]
    [InlineData("v2")]
    [InlineData("v3")]
    public async Task A_dump_has_deadlines_and_is_refused_without_its_last_line(string api)
    {
        await StartAsync();
        string etcdctl = $"etcdctl --no-sync --timeout 1m --total-timeout 1m --etcd-api {api}";
        await RunAsync(Own, $"{etcdctl} set /lock me --ttl 600");
        string dump = (await RunAsync(Own, $"{etcdctl} dump")).Output;
        await CtlAsync(Own, "del /lock");

        var cut = await RunAsync(Own, $"{etcdctl} load", dump[..(dump.TrimEnd().LastIndexOf('\n') + 1)]);

        Assert.Contains("\"expiration\":", dump, StringComparison.Ordinal);
        AssertFails(cut, 1, "is cut off");
        Assert.Equal("", await CtlAsync(Own, "get /lock"));
    }

    [Theory]
    [InlineData("get")]
    [InlineData("watch")]
    public async Task A_command_that_only_prints_fails_with_an_unknown_format(string command)
    {
        await StartAsync();
        await CtlAsync(Own, "put /a 1");

        var run = await RunAsync(Own, $"etcdctl --no-sync --timeout 1m --total-timeout 1m -o jsno {command} /a");

        Assert.Equal(new(1, "", "Unsupported output format: jsno\n"), run);
    }

    [Fact]
    public async Task A_load_keeps_a_key_that_has_the_name_of_a_directory()
    {
        await StartAsync();
        const string Dump = """
            {"dump":2,"authentication":false}
            {"key":"/routes/","value":"init","ttl":600,"expiration":"2200-01-01T00:00:00Z"}
            {"key":"/routes/1","value":"one"}
            {"end":true,"records":2}
            """;

        Assert.Equal(new(0, "", ""), await RunAsync(Own, "etcdctl --no-sync --etcd-api v2 load", Dump));
        Assert.Equal("/routes/\ninit\n/routes/1\none\n", await CtlAsync(Own, "get / --prefix"));
        Assert.NotEqual(0, (await Client.GetAsync("/routes/"))!.Lease);
    }

    [Fact]
    public async Task A_put_takes_its_value_from_the_input_and_can_keep_the_value_or_a_TTL_of_v2()
    {
        await StartAsync();
        await Member.Keys.SetAsync("/k", "old", new(TimeSpan.FromMinutes(10)), Cancel);

        await RunAsync(Own, "etcdctl3 put /k --ignore-lease", "two\nlines\n");
        Assert.Matches("\"ttl\"", (await SendAsync("GET", "/v2/keys/k")).Body);
        await CtlAsync(Own, "put /k --ignore-value");

        Assert.DoesNotMatch("\"ttl\"", (await SendAsync("GET", "/v2/keys/k")).Body);
        Assert.Equal("two\nlines\n", (await Client.GetAsync("/k"))!.Value.ToStringUtf8());
    }

    [Fact]
    public async Task A_lease_that_has_ended_is_not_reported_as_renewed()
    {
        await StartAsync();
        string id = (await CtlAsync(Own, "lease grant 600")).Split(' ')[1];
        Assert.Matches(@"keepalived with TTL\(600\)", await CtlAsync(Own, $"lease keep-alive --once {id}"));

        await CtlAsync(Own, $"lease revoke {id}");

        AssertFails(await RunAsync(Own, $"etcdctl3 lease keep-alive --once {id}"), 2, "not found");
        AssertFails(await RunAsync(Own, $"etcdctl3 lease revoke {id}"), 1, "not found");
        Assert.Matches("already expired", await CtlAsync(Own, $"lease timetolive {id}"));
    }

    [Fact]
    public async Task A_watch_gives_each_change_to_its_command_until_that_fails()
    {
        await StartAsync();
        await CtlAsync(Own, "put a 1", "put z 2", "put b 3");
        string script = $"echo $ETCD_WATCH_KEY=$ETCD_WATCH_VALUE >>{PathOf("seen")}; [ $ETCD_WATCH_KEY = '\"a\"' ]";
        await File.WriteAllTextAsync(PathOf("job"), script, Cancel);

        AssertFails(await RunAsync(Own, $"etcdctl3 watch --rev 2 a c -- sh {PathOf("job")}"), 1, "exit status 1");

        Assert.Equal("\"a\"=\"1\"\n\"b\"=\"3\"\n", await File.ReadAllTextAsync(PathOf("seen"), Cancel));
    }

    [Fact]
    public async Task One_failing_endpoint_fails_a_command_for_all_and_the_others_are_still_asked()
    {
        await StartAsync();
        await using var broken = await ScriptedRpc.StartAsync((_, _) => throw new RpcException(new(RpcCode.Internal, "broken")));

        foreach (string command in (string[])["endpoint health", "endpoint hashkv", "defrag"])
        {
            var run = await RunAsync(Own, $"etcdctl3 {command} --endpoints {broken.Url},{Own}");

            AssertFails(run, 1, "broken");
            Assert.Matches(Own.Authority, run.Output);
            await CtlAsync(Own, $"{command} --cluster");
        }
    }

    [Fact]
    public async Task A_full_member_is_unhealthy()
    {
        await Member.StartAsync(Config with { QuotaBytes = 100_000 });
        Assert.Matches(", true, false, ", await CtlAsync(Own, "endpoint status"));

        await Client.PutAsync("large", new string('v', 120_000));

        AssertFails(await RunAsync(Own, "etcdctl3 endpoint health"), 1, "Active Alarm(s): NOSPACE");
    }

    [Fact]
    public async Task The_limit_of_learners_does_not_hold_for_an_ordinary_new_member()
    {
        Uri[] peers = [new(DebianEtcd.FreeUrl())];
        await Member.StartAsync(Config with { ListenPeerUrls = [.. peers], InitialAdvertisePeerUrls = [.. peers], MaximumLearners = 1 });
        string url = DebianEtcd.FreeUrl();
        await CtlAsync(Own, $"member add b --learner --peer-urls {DebianEtcd.FreeUrl()}");
        AssertFails(await RunAsync(Own, $"etcdctl3 member add c --learner --peer-urls {url}"), 1, "too many learner");

        string settings = await CtlAsync(Own, $"member add c --peer-urls {url}");

        Assert.Matches($"(?s)INITIAL_CLUSTER=.*c={url}.*STATE=\"existing\"", settings);
    }

    [Fact]
    public async Task A_call_waits_for_a_member_that_starts()
    {
        var time = new SteppedTime();
        using var client = new RpcClient(new() { Endpoints = [Own] }, Eventually.Timeout, time);
        var read = client.RangeAsync(ByteRange.All.ToRead(), Cancel);
        await time.UntilAwaitedAsync(TimeSpan.FromMilliseconds(200));

        await StartAsync();
        await Client.PutAsync("a");
        time.Advance(TimeSpan.FromMilliseconds(200));

        Assert.Single((await read.Soon()).Kvs);
    }

    [Fact]
    public async Task A_flag_for_TLS_turns_a_bare_address_into_https()
    {
        var files = new EtcdCertificates(Member.Root);
        var url = new Uri($"https://{Own.Authority}");
        var tls = Config.ClientTls with { CertificateFile = files["server.pem"], KeyFile = files["server.key"] };
        await Member.StartAsync(Config with { ListenClientUrls = [url], AdvertiseClientUrls = [url], ClientTls = tls });
        string put = $"put k v --endpoints :{Own.Port}";

        Assert.Equal("OK\nOK\n", await CtlAsync(Own, $"{put} --cacert {files["ca.pem"]}", $"{put} --insecure-skip-tls-verify"));
        AssertFails(await RunAsync(url, "etcdctl3 put k v --command-timeout 150ms"), 1, "context deadline exceeded");
    }
}
