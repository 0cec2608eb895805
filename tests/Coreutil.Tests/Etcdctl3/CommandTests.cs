using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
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

    [Fact]
    public async Task A_load_keeps_a_key_that_has_the_name_of_a_directory()
    {
        await StartAsync();
        const string Dump = """
            {"key":"/routes/","value":"init"}
            {"key":"/routes/1","value":"one"}
            """;

        Assert.Equal(new(0, "", ""), await RunAsync(Own, "etcdctl --no-sync --etcd-api v2 load", Dump));
        Assert.Equal("/routes/\ninit\n/routes/1\none\n", await CtlAsync(Own, "get / --prefix"));
    }
}
