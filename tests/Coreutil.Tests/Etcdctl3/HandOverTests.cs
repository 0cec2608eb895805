namespace Coreutil.Tests.Etcdctl3;

public sealed class HandOverTests : Etcdctl3Bench
{
    [Fact]
    public async Task Only_a_call_that_etcdctl_2_refuses_gets_the_meaning_of_etcdctl_3()
    {
        await StartAsync();

        Assert.Equal(new(0, "OK\n", ""), await RunAsync(Own, "etcdctl put /a 1"));
        Assert.Equal(new(0, "/a\n1\n", ""), await RunAsync(Own, "etcdctl get / --prefix"));
        Assert.Equal(new(0, "/a\n1\n", ""), await RunAsync(Own, $"etcdctl get /a --endpoints {Own}"));
        const string NoRange = "etcdctl: warning: get takes only <key>, and ignores the further words: quote a text with blanks\n";
        Assert.Equal(new(0, "1\n", NoRange), await RunAsync(Own, "etcdctl --timeout 1m --total-timeout 1m get /a /b"));
        Assert.Equal(new(0, "1\n", ""), await RunAsync(Own, "etcdctl --strict del /a"));
        Assert.StartsWith("Incorrect Usage", (await RunAsync(Own, "etcdctl get put --frob")).Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_command_of_etcdctl_2_that_cannot_connect_names_the_variables_that_it_ignores()
    {
        var run = await RunAsync(Own, "etcdctl --total-timeout 1m get /a", variables: new() { ["ETCDCTL_CACERT"] = "ca.pem" });

        AssertFails(run, 2, "ignores ETCDCTL_CACERT");
    }

    // The member is not started.
    [Theory]
    [InlineData("endpoint health --command-timeout 1ms", 1, "is unhealthy")]
    [InlineData("put k v --command-timeout 1ms", 1, "context deadline exceeded")]
    [InlineData("--cacert /missing.pem get a", 128, "/missing.pem")]
    [InlineData("--cacert x ls", 1, "unknown command \"ls\"")]
    [InlineData("--frob snapshot save b.db", 1, "frob")]
    [InlineData("snapshot safe b.db", 1, "unknown command \"safe\"")]
    [InlineData("snapshot", 1, "a command is missing")]
    [InlineData("member promote", 128, "promote takes ID")]
    [InlineData("compaction latest", 128, "bad revision")]
    [InlineData("elect name", 128, "either a proposal or --listen")]
    [InlineData("put k v --cert c.pem", 128, "give both")]
    [InlineData("check perf", 1, "no command check")]
    [InlineData("make-mirror target", 1, "etcdctl3 copy")]
    [InlineData("watch -i", 4, "no interactive watch")]
    public async Task A_call_of_etcdctl_3_that_does_nothing_fails(string line, int code, string reason) =>
        AssertFails(await RunAsync(Own, $"etcdctl {line}"), code, reason);
}
