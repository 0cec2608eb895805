using System.Diagnostics;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Confd.Backends;

/// <summary>confd with a real redis that has ACL users, TLS or shards.</summary>
public sealed class RealRedisTests : IDisposable
{
    private const string Password = "s3cret@:/%+";
    private const string EscapedPassword = "s3cret%40%3A%2f%25+";

    private readonly Workshop _workshop = new();

    public RealRedisTests() => RunningConfd.Prepare(_workshop, "/app");

    public void Dispose() => _workshop.Dispose();

    [Theory]
    [InlineData($"redis --node NODE --username reader --password {Password}")]
    [InlineData($"-backend redis -node NODE -username reader -password {Password}")]
    [InlineData($"-backend redis -node NODE -basic-auth -username reader -password {Password}")]
    [InlineData($"-backend redis -node NODE -username reader -client-key {Password}")]
    [InlineData($"redis --node redis://reader:{EscapedPassword}@NODE/0 --username other --password other")]
    [InlineData($"-backend redis -node redis://reader:{EscapedPassword}@NODE")]
    [InlineData("-backend redis -node redis://:s3cret-of-default@NODE")]
    [InlineData("-backend redis -node redis://s3cret-of-default@NODE")]
    [InlineData("-backend redis -node NODE -basic-auth -password s3cret-of-default")]
    [InlineData("redis --node NODE --username open")]
    public async Task A_user_logs_in_by_flags_or_by_the_address(string call)
    {
        await using var redis = await StartAsync();
        await redis.AskAsync("ACL SETUSER open on nopass ~/app/* +@read");

        var run = await RunAsync(call, redis);

        Assert.True(run.Code == 0, run.Error);
        Assert.Equal("1", _workshop.Read("out"));
    }

    [Theory]
    [InlineData("-basic-auth -password s3cret-of-default", "on")]
    [InlineData("-password other -client-key s3cret-of-default", "on")]
    [InlineData("-password other", "nopass")]
    public async Task The_default_user_stands_in_for_an_unknown_one_with_a_warning(string flags, string ruleOfDefault)
    {
        await using var redis = await StartAsync();
        await redis.AskAsync($"ACL SETUSER default {ruleOfDefault}");

        var run = await RunAsync($"-backend redis -node NODE -username unknown {flags}", redis);

        Assert.Contains("refuses the user unknown, so confd reads as the default user", run.Error, StringComparison.Ordinal);
        Assert.Equal((0, "1"), (run.Code, _workshop.Read("out")));
    }

    [Theory]
    [InlineData("redis --node NODE", "", "NOAUTH")]
    [InlineData("redis --node NODE --username unknown --password s3cret-of-default", "", "refuses the login of the user unknown")]
    [InlineData("-backend redis -node NODE -username reader -password wrong", "", "refuses the login of the user reader")]
    [InlineData("-backend redis -node NODE -password s3cret-of-default", "", "-password has no effect without -basic-auth")]
    [InlineData($"redis --node redis://reader:{EscapedPassword}@NODE", "-mget", "(user reader at 127.0.0.1:")]
    [InlineData($"redis --node redis://reader:{EscapedPassword}@NODE", "-scan", ", key /app)")]
    [InlineData("redis --node redis://reader:s3cret-but-wrong@NODE", "", "refuses the login of the user reader: WRONGPASS")]
    [InlineData($"redis --node redis://reader:{EscapedPassword}@NODE", "resetkeys ~/other/*", "NOPERM")]
    [InlineData($"redis --node redis://reader:{EscapedPassword}@NODE", "-scan", "NOPERM")]
    [InlineData($"redis --node redis://reader:{EscapedPassword}@NODE", "-mget", "NOPERM")]
    public async Task A_refused_user_leaves_the_file_as_it_is(string call, string rules, string reason)
    {
        await using var redis = await StartAsync();
        await redis.AskAsync($"ACL SETUSER reader {rules}".TrimEnd());

        AssertFails(await RunAsync(call, redis), reason);
    }

    [Fact]
    public async Task Finding_no_key_counts_only_for_a_user_who_may_read_them()
    {
        const string Call = $"redis --node NODE --username reader --password {Password}";
        await using var redis = await StartAsync();
        await redis.AskAsync("DEL /app/a");

        await redis.AskAsync("HSET /app a 1");
        AssertFails(await RunAsync(Call, redis), "may not read /app");
        await redis.AskAsync("DEL /app");
        await redis.AskAsync("ACL SETUSER reader resetkeys ~/other/*");
        AssertFails(await RunAsync(Call, redis), "may not read /app");

        await redis.AskAsync("ACL SETUSER reader ~/app/*");
        Assert.Equal((0, ""), ((await RunAsync(Call, redis)).Code, _workshop.Read("out")));
    }

    [Fact]
    public async Task A_server_that_repeats_the_password_does_not_bring_it_into_the_log()
    {
        await using var redis = await RealRedis.StartAsync(usesTls: false, "--rename-command", "AUTH", "");

        AssertFails(await RunAsync("redis --node NODE --password s3cret", redis), "unknown command");
    }

    [Fact]
    public async Task A_watch_that_may_not_subscribe_warns_once_and_polls()
    {
        await using var redis = await StartAsync();
        var time = new SteppedTime();
        var settings = _workshop.Settings with
        {
            Backend = "redis",
            Nodes = [$"redis://reader:{EscapedPassword}@{redis.Address}"],
            IsWatching = true,
        };
        await using var confd = new RunningConfd(_workshop, settings, time);
        await _workshop.UntilAsync("out", text => text == "1");

        await redis.AskAsync("SET /app/a 2");
        await time.UntilAwaitedAsync(TimeSpan.FromMilliseconds(100));
        await time.PassAsync(TimeSpan.FromSeconds(5));
        await _workshop.UntilAsync("out", text => text == "2");

        await redis.AskAsync("ACL SETUSER reader resetkeys");
        await time.UntilAwaitedAsync(TimeSpan.FromMilliseconds(100));
        await time.PassAsync(TimeSpan.FromSeconds(5));
        await _workshop.UntilLoggedAsync("out.toml failed");
        Assert.Equal("2", _workshop.Read("out"));
        Assert.Single(_workshop.Log, line => line.Contains("every 5 seconds: redis: NOPERM", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("no", "redis --node rediss://NODE --client-ca-keys DIR/ca", "")]
    [InlineData("no", "-backend redis -node NODE -client-ca-keys DIR/ca", "")]
    [InlineData("yes", "redis --node redis://NODE --client-ca-keys DIR/ca --client-cert DIR/cert --client-key DIR/key", "")]
    [InlineData("yes", "-backend redis -node NODE -client-ca-keys DIR/ca -client-cert DIR/cert -client-key DIR/key", "")]
    [InlineData("yes", "redis --node SOCKET --client-ca-keys DIR/ca", "")]
    [InlineData("yes", "redis --node NODE --client-ca-keys DIR/ca", "may need a client certificate")]
    [InlineData("no", "redis --node NODE --client-ca-keys DIR/other", "signed by an unknown authority")]
    [InlineData("no", "redis --node rediss://NODE", "signed by an unknown authority")]
    [InlineData("no", "-backend redis -node NODE -scheme https", "signed by an unknown authority")]
    [InlineData("no", "redis --node NODE", "may need TLS")]
    [InlineData("no", "redis --node NODE --client-cert DIR/cert --client-key s3cret", "client-key must name")]
    public async Task TLS_checks_the_server_and_shows_the_certificate(string checksClients, string call, string reason)
    {
        await using var redis = await StartWithTlsAsync(checksClients);

        var run = await RunAsync($"{call} --username reader --password {Password}", redis);

        if (reason.Length > 0)
        {
            AssertFails(run, reason);
        }
        else
        {
            Assert.True(run.Code == 0, run.Error);
            Assert.Equal("1", _workshop.Read("out"));
        }
    }

    // The clock moves only by the pause between two runs, so nothing but a notification can cause the second one.
    [Fact]
    public async Task A_user_gets_notifications_over_TLS()
    {
        await using var redis = await StartWithTlsAsync(checksClients: "no");
        await redis.AskAsync("CONFIG SET notify-keyspace-events EA");
        await redis.AskAsync("ACL SETUSER reader +psubscribe &__keyevent@*__:*");
        var time = new SteppedTime();
        var settings = _workshop.Settings with
        {
            Backend = "redis",
            Nodes = [$"rediss://reader:{EscapedPassword}@{redis.Address}"],
            CertificateAuthorities = _workshop["ca"],
            IsWatching = true,
        };
        await using var confd = new RunningConfd(_workshop, settings, time);
        await _workshop.UntilAsync("out", text => text == "1");
        await time.PassAsync(TimeSpan.FromMilliseconds(100));

        await redis.AskAsync("SET /app/a 2");

        await _workshop.UntilAsync("out", text => text == "2");
    }

    // The first node has only the slot of the name /app, so it answers for that name and has none of the keys below it.
    [Fact]
    public async Task A_node_of_a_cluster_does_not_pass_for_the_whole_store()
    {
        int bus = FreePorts.Next();
        string[] flags = ["--cluster-enabled", "yes", "--cluster-port"];
        await using var first = await RealRedis.StartAsync(usesTls: false, [.. flags, $"{FreePorts.Next()}"]);
        await using var second = await RealRedis.StartAsync(usesTls: false, [.. flags, $"{bus}"]);
        long slot = Assert.IsType<long>(await first.AskAsync("CLUSTER KEYSLOT /app"));
        await first.AskAsync($"CLUSTER ADDSLOTS {slot}");
        await second.AskAsync($"CLUSTER ADDSLOTSRANGE 0 {slot - 1} {slot + 1} 16383");
        await first.AskAsync($"CLUSTER MEET 127.0.0.1 {second.Port} {bus}");
        await UntilServingAsync(first);
        await UntilServingAsync(second);
        await second.AskAsync("SET /app/a 1");

        AssertFails(await RunAsync("redis --node NODE", first), "spread over a cluster");
    }

    private static async Task UntilServingAsync(RealRedis node)
    {
        var waited = Stopwatch.StartNew();
        while (!$"{await node.AskAsync("CLUSTER INFO")}".Contains("cluster_state:ok", StringComparison.Ordinal))
        {
            Assert.True(waited.Elapsed < TimeSpan.FromMinutes(1), "the cluster does not form");
            await Task.Delay(50, TestContext.Current.CancellationToken);
        }
    }

    private static async Task<RealRedis> StartAsync(bool usesTls = false, params string[] flags)
    {
        var redis = await RealRedis.StartAsync(usesTls, flags);
        await redis.AskAsync("MSET /app/a 1 /other/b 2");
        await redis.AskAsync($"ACL SETUSER reader on >{Password} ~/app/* resetchannels +@read");
        await redis.AskAsync("ACL SETUSER default >s3cret-of-default");
        return redis;
    }

    private Task<RealRedis> StartWithTlsAsync(string checksClients)
    {
        using var authority = new TestAuthority("authority");
        using var other = new TestAuthority("other");
        var (certificate, key) = authority.Issue("redis");
        File.WriteAllText(_workshop["ca"], authority.Pem);
        File.WriteAllText(_workshop["other"], other.Pem);
        File.WriteAllText(_workshop["cert"], certificate);
        File.WriteAllText(_workshop["key"], key);
        string[] files = ["--tls-cert-file", _workshop["cert"], "--tls-key-file", _workshop["key"], "--tls-ca-cert-file", _workshop["ca"]];
        return StartAsync(usesTls: true, [.. files, "--tls-auth-clients", checksClients]);
    }

    private async Task<ProgramRun> RunAsync(string call, RealRedis redis)
    {
        string words = $"confd {call} --onetime --log-level debug --config-file /dev/null --confdir DIR"
            .Replace("NODE", redis.Address, StringComparison.Ordinal)
            .Replace("SOCKET", redis.Socket, StringComparison.Ordinal)
            .Replace("DIR", _workshop.Settings.ConfigDirectory, StringComparison.Ordinal);
        var run = await ProgramRun.OfAsync(words).Soon();
        Assert.DoesNotContain("s3cret", run.Error, StringComparison.Ordinal);
        return run;
    }

    private void AssertFails(ProgramRun run, string reason)
    {
        Assert.True(run.Error.Contains(reason, StringComparison.Ordinal), run.Error);
        Assert.Equal((1, "good"), (run.Code, _workshop.Read("out")));
    }
}
