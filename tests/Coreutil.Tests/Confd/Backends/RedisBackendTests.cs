using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Coreutil.Confd.Backends;
using Coreutil.Confd.Settings;

namespace Coreutil.Tests.Confd.Backends;

// confd.md §8.
public sealed class RedisBackendTests : IDisposable
{
    private readonly FakeRedis _redis = new();
    private readonly SteppedTime _time = new();

    public void Dispose() => _redis.Dispose();

    [Fact]
    public async Task A_key_may_be_a_value_a_hash_or_a_directory()
    {
        _redis.Values["/one"] = "1\r\n\u00ff";
        _redis.Values["/hash"] = new[] { "a", "2", "b", "3" };
        _redis.Values["/dir/a"] = "4";
        _redis.Values["/dir/empty"] = "";
        _redis.Values["/dir/list"] = 5;

        Assert.Equal([new("/one", "1\r\n\u00ff")], await ReadAsync("", "/one"));
        Assert.Equal([new("/hash/a", "2"), new("/hash/b", "3")], await ReadAsync("", "/hash"));
        Assert.Equal([new("/dir/a", "4"), new("/dir/empty", ""), new("/one", "1\r\n\u00ff")], await ReadAsync("", "/dir"));
        Assert.Contains("SCAN 0 MATCH /dir/* COUNT 1000", _redis.Asked);
        Assert.Contains("SCAN 7 MATCH /dir/* COUNT 1000", _redis.Asked);
    }

    [Fact]
    public async Task A_separator_replaces_the_slash()
    {
        _redis.Values["app:db"] = "1";

        Assert.Equal([new("/app/db", "1")], await ReadAsync(":", "/app/db"));
        Assert.Equal([new("/app/db", "1")], await ReadAsync(":", "/app"));
        Assert.Contains("SCAN 0 MATCH app:* COUNT 1000", _redis.Asked);
    }

    [Theory]
    [InlineData("/", "*")]
    [InlineData("/a*[b]?\\", "/a\\*\\[b\\]\\?\\\\/*")]
    public async Task Special_characters_of_a_key_are_escaped_in_a_pattern(string key, string pattern)
    {
        await ReadAsync("", key);

        Assert.Contains($"SCAN 0 MATCH {pattern} COUNT 1000", _redis.Asked);
    }

    [Fact]
    public async Task A_connection_sends_its_password_and_selects_its_database()
    {
        using var backend = Open("", $"redis://:secret@{_redis.Address}/3");

        await backend.GetValuesAsync(new KeyRequest(["/a"]), Cancel);

        Assert.Equal(["AUTH secret", "SELECT 3", "TYPE /a"], _redis.Asked.Take(3));
    }

    [Theory]
    [InlineData("a:1/2/3")]
    [InlineData("a:x")]
    [InlineData("a:1/x")]
    public void Another_address_is_refused(string node) =>
        Assert.Equal(
            "the node with the host a is not a redis address such as [[user:]password@]host:6379/0",
            Assert.Throws<ConfdException>(() => RedisAddress.Parse(node)).Message);

    [Fact]
    public async Task An_unreachable_node_is_skipped_and_a_refusal_is_reported()
    {
        using var away = new FakeRedis();
        string gone = away.Address;
        away.Dispose();
        using var backend = Open("", gone, _redis.Address);

        Assert.Empty(await backend.GetValuesAsync(new KeyRequest(["/a"]), Cancel));
        _redis.IsRefusing = true;
        var refused = await Assert.ThrowsAsync<ConfdException>(() => backend.GetValuesAsync(new KeyRequest(["/a"]), Cancel));
        Assert.Equal(("redis: NOAUTH Authentication required.", false), (refused.Message, refused.MayPass));
    }

    [Fact]
    public async Task A_request_to_a_silent_server_times_out_and_may_be_retried()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        using var backend = Open("", $"{silent.LocalEndpoint}");

        var reading = backend.GetValuesAsync(new KeyRequest(["/a"]), Cancel);
        await _time.PassAsync(TimeSpan.FromSeconds(10));

        Assert.True((await Assert.ThrowsAsync<ConfdException>(() => reading.Soon())).MayPass);
    }

    // With two requests for each key, a read of 6,000 keys over a network once exceeded the time limit of the whole read.
    [Fact]
    public async Task Many_keys_are_requested_together_and_only_silence_has_a_limit()
    {
        for (int key = 0; key < 500; key++)
        {
            _redis.Values[$"/many/{key}"] = $"{key}";
        }

        _redis.OnAsked = _ =>
        {
            _time.Advance(TimeSpan.FromSeconds(9));
            return Task.CompletedTask;
        };

        Assert.Equal(500, (await ReadAsync("", "/many")).Count);
        Assert.Equal(["TYPE", "HELLO", "SCAN", "MGET", "SCAN", "MGET"], _redis.Asked.Select(asked => asked.Split(' ')[0]));
    }

    [Fact]
    public async Task A_watch_checks_after_each_notification_and_every_few_seconds()
    {
        using var backend = Open("");
        await using var watch = new WatchReader(backend, "/", _time);
        Assert.Equal(new BackendChange(null), await watch.NextAsync());

        for (int round = 0; round < 2; round++)
        {
            _ = watch.Next;
            _redis.Notify();
            Assert.Equal(new BackendChange(null), await watch.NextAsync());
            _ = watch.Next;
            // One notification is reported once. Afterwards only the next periodic check ends the wait. The timer of the previous check is gone.
            await _time.UntilAwaitedAsync(TimeSpan.FromSeconds(5));
            Assert.Equal([TimeSpan.FromSeconds(5)], _time.Awaited);
            _time.Advance(TimeSpan.FromSeconds(5));
            Assert.Equal(new BackendChange(null), await watch.NextAsync());
        }
    }

    [Fact]
    public async Task A_watch_is_retried_after_growing_pauses_until_the_server_answers()
    {
        using var backend = Open("");
        await using var watch = new WatchReader(backend, "/", _time);
        _redis.IsRefusing = true;
        for (int round = 0; round < 2; round++)
        {
            await watch.FailsAsync(100, 200, 400, 800, 1600, 3200, 5000);
            Assert.Equal("redis: NOAUTH Authentication required.", (await watch.NextAsync()).Failure);
            _redis.IsRefusing = false;
            _ = watch.Next;
            await _time.PassAsync(TimeSpan.FromSeconds(5));
            Assert.Equal(new BackendChange(null), await watch.NextAsync());

            _redis.IsRefusing = true;
            _redis.HangUp();
        }
    }

    [Fact]
    public async Task A_silent_server_does_not_hold_a_watch()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        using var backend = Open("", $"{silent.LocalEndpoint}");
        await using var watch = new WatchReader(backend, "/", _time);

        _ = watch.Next;
        await _time.PassAsync(TimeSpan.FromSeconds(10));

        Assert.Equal("redis: no answer in time", (await watch.NextAsync()).Failure);
    }

    private async Task<IReadOnlyList<KeyValuePair<string, string>>> ReadAsync(string separator, string key)
    {
        using var backend = Open(separator);
        return await backend.GetValuesAsync(new KeyRequest([key]), Cancel);
    }

    private RedisBackend Open(string separator, params ImmutableArray<string> nodes)
    {
        var settings = new ConfdSettings { Environment = ImmutableDictionary<string, string>.Empty };
        return new(new RedisNodes(settings, nodes.IsEmpty ? [_redis.Address] : nodes, _ => { }, _ => { }), separator, _time);
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;
}
