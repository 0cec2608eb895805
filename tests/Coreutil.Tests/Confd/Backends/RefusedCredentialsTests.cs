using Coreutil.Confd.Backends;
using Coreutil.Confd.Settings;
using Coreutil.Tests.Etcd.Client;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Confd.Backends;

// docs/reference/confd-stores.md, "Refused credentials".
public sealed class RefusedCredentialsTests : IDisposable
{
    private const string WrongPassword = """{"code":3,"message":"etcdserver: authentication failed, invalid user ID or password"}""";

    private static readonly TimeSpan _second = TimeSpan.FromSeconds(1);

    private readonly Workshop _workshop = new();
    private readonly SteppedTime _time = new();
    private int _requests;

    public void Dispose() => _workshop.Dispose();

    [Theory]
    [InlineData("vault", "app-role", 400, """{"errors":["invalid role or secret ID"]}""", 16 * 60)]
    [InlineData("vault", "app-role", 403, """{"errors":["permission denied"]}""", 10)]
    [InlineData("vault", "cert", 400, """{"errors":["invalid certificate"]}""", 10)]
    [InlineData("vault", "token", 403, """{"errors":["permission denied", "invalid token"]}""", 10)]
    [InlineData("consul", "", 403, "ACL not found", 10)]
    [InlineData("consul", "", 401, "Unauthorized", 10)]
    [InlineData("etcdv3", "", 400, WrongPassword, 10)]
    public async Task The_pause_after_a_refusal_doubles_twice(string store, string login, int status, string body, int seconds)
    {
        await using var server = await StartAsync(status, body);
        using var backend = Open(store, login, server);
        Assert.True(await AsksAsync(backend));

        foreach (int factor in (int[])[1, 2, 4, 4])
        {
            _time.Advance(TimeSpan.FromSeconds((factor * seconds) - 1));
            Assert.False(await AsksAsync(backend));
            _time.Advance(_second);
            Assert.True(await AsksAsync(backend));
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_refused_secret_ID_may_have_ended_and_only_a_daemon_promises_another_attempt(bool isOneTime)
    {
        await using var server = await StartAsync(400, """{"errors":["invalid role or secret ID"]}""");
        var login = new VaultSettings { AuthType = "app-role", RoleId = "role", SecretId = "words" };
        var settings = _workshop.Settings with { Backend = "vault", Nodes = [$"{server.Url}"], Vault = login, IsOneTime = isOneTime };
        using var backend = BackendFactory.Open(settings, _workshop, _time);

        var failure = await Assert.ThrowsAsync<ConfdException>(() => ReadAsync(backend));

        Assert.Contains("may be used up or expired", failure.Message, StringComparison.Ordinal);
        Assert.Equal(!isOneTime, failure.Message.Contains("again 16m0s after", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("vault", "app-role", 503, """{"errors":["Vault is sealed"]}""")]
    [InlineData("vault", "app-role", 403, "<html>The proxy forbids it</html>")]
    [InlineData("vault", "token", 403, """{"errors":["permission denied"]}""")]
    [InlineData("consul", "", 403, "Permission denied")]
    [InlineData("etcdv3", "", 403, """{"code":7,"message":"etcdserver: permission denied"}""")]
    public async Task A_sealed_server_or_a_missing_right_is_no_refusal(string store, string login, int status, string body)
    {
        await using var server = await StartAsync(status, body);
        using var backend = Open(store, login, server);

        Assert.True(await AsksAsync(backend));
        Assert.True(await AsksAsync(backend));
    }

    [Fact]
    public async Task A_watch_pauses_with_the_reads_until_the_file_of_the_token_changes()
    {
        await File.WriteAllTextAsync(_workshop["token"], "old", TestContext.Current.CancellationToken);
        await using var server = await StartAsync(403, "ACL not found");
        using var backend = Open("consul", "", server, (ConsulToken.FileVariable, _workshop["token"]));
        await using var watch = new WatchReader(backend, "/a", _time);
        await watch.NextAsync();
        _ = watch.Next;

        await _time.PassAsync(_second);
        await _time.UntilAwaitedAsync(_second);
        Assert.False(await AsksAsync(backend));
        Assert.Equal(1, _requests);

        await File.WriteAllTextAsync(_workshop["token"], "new", TestContext.Current.CancellationToken);
        _time.Advance(_second);
        await _time.PassAsync(TimeSpan.FromMilliseconds(100));
        await watch.NextAsync();
        Assert.Equal(2, _requests);
    }

    [Fact]
    public async Task A_password_that_redis_has_refused_is_tried_again_after_the_pause()
    {
        await using var redis = await RealRedis.StartAsync();
        using var backend = BackendFactory.Open(
            _workshop.Settings with { Backend = "redis", Nodes = [$"redis://ann:words@{redis.Address}"] }, _workshop, _time);
        await using (var watch = new WatchReader(backend, "/a", _time))
        {
            Assert.True((await watch.NextAsync()).RefusesCredentials);
        }

        await redis.AskAsync("ACL SETUSER ann on >words ~* +@all");
        await Assert.ThrowsAsync<ConfdException>(() => ReadAsync(backend));

        _time.Advance(10 * _second);
        Assert.Empty(await ReadAsync(backend));
    }

    private static Task<IReadOnlyList<KeyValuePair<string, string>>> ReadAsync(IBackend backend) =>
        backend.GetValuesAsync(new KeyRequest(["/a"]), TestContext.Current.CancellationToken).Soon();

    /// <summary>True if a read has reached the server.</summary>
    private async Task<bool> AsksAsync(IBackend backend)
    {
        int before = _requests;
        await Assert.ThrowsAsync<ConfdException>(() => ReadAsync(backend));
        return _requests > before;
    }

    /// <summary>It asks for a longer pause than a request may wait, so none is repeated.</summary>
    private Task<LoopbackServer> StartAsync(int status, string body) => LoopbackServer.StartAsync(context =>
    {
        Interlocked.Increment(ref _requests);
        (context.Response.StatusCode, context.Response.Headers.RetryAfter) = (status, "3600");
        return context.Response.WriteAsync(body);
    });

    private IBackend Open(string store, string login, LoopbackServer server, params (string Name, string Value)[] variables)
    {
        var settings = _workshop.Settings with
        {
            Backend = store,
            Nodes = [$"{server.Url}"],
            Vault = new() { AuthType = login, RoleId = "role", SecretId = "words", Token = "token" },
            Environment = [.. variables.Select(variable => KeyValuePair.Create(variable.Name, variable.Value))],
        };
        return BackendFactory.Open(settings, _workshop, _time);
    }
}
