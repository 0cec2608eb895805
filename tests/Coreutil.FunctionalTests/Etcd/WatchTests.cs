using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Text;

namespace Coreutil.FunctionalTests.Etcd;

/// <summary>Watches in situations that make upstream etcd fail: many watches, slow clients, long histories and revoked permissions (etcd.md §8).</summary>
public sealed class WatchTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    /// <summary>COREUTIL_WATCHERS sets another number. The limit of open files applies to it, in this process and in the daemon.</summary>
    [Fact]
    public async Task Thousands_of_watchers_are_all_notified()
    {
        string? asked = Environment.GetEnvironmentVariable("COREUTIL_WATCHERS");
        int count = int.TryParse(asked, NumberStyles.None, CultureInfo.InvariantCulture, out int number) ? number : 2000;
        var (daemon, url) = await Daemon.StartEtcdAsync(_directory["m"]);
        await using var owned = daemon;
        long before = Resident(daemon);
        var watches = new List<RawWatch>();
        try
        {
            var clock = Stopwatch.StartNew();
            for (int i = 0; i < count; i++)
            {
                watches.Add(await RawWatch.StartAsync(url, i % 2 == 0 ? "/v2/keys/w?wait=true&recursive=true" : $"/v2/keys/w/{i}?wait=true"));
            }

            TestContext.Current.TestOutputHelper?.WriteLine(
                $"{count} watchers in {clock.ElapsedMilliseconds} ms, {(Resident(daemon) - before) / count} bytes of memory each");
            clock.Restart();
            for (int i = 1; i < count; i += 2)
            {
                using var reply = await PutAsync($"{url}/v2/keys/w/{i}", "v");
                Assert.Equal(HttpStatusCode.Created, reply.StatusCode);
            }

            foreach (var (i, watch) in watches.Index())
            {
                // Recursive watches receive the very first write.
                await watch.UntilAsync($"\"key\":\"/w/{(i % 2 == 0 ? 1 : i)}\"");
                Assert.True(await watch.EndsCleanlyAsync());
            }

            TestContext.Current.TestOutputHelper?.WriteLine($"{count / 2} writes and {count} events in {clock.ElapsedMilliseconds} ms");
            string statistics = await Daemon.Http.GetStringAsync(new Uri($"{url}/v2/stats/store"));
            Assert.Contains("\"watchers\":0", statistics, StringComparison.Ordinal);
        }
        finally
        {
            watches.ForEach(watch => watch.Dispose());
        }
    }

    // A restart of a load balancer makes all watchers reconnect at once.
    [Fact]
    public async Task Writes_continue_while_ten_thousand_watchers_return_with_an_old_index()
    {
        Assert.SkipWhen(Environment.GetEnvironmentVariable("COREUTIL_SOAK") is null, "./build.sh soak runs this test");
        const int Count = 10_000;
        var (daemon, url) = await Daemon.StartEtcdAsync(_directory["m"], arguments: ["--event-window", "1000000"]);
        await using var owned = daemon;
        await Parallel.ForEachAsync(Enumerable.Range(0, 2 * Count), new ParallelOptions { MaxDegreeOfParallelism = 64 }, async (i, _) =>
        {
            using var reply = await PutAsync($"{url}/v2/keys/busy/{i}", "v");
        });
        var watches = new ConcurrentBag<RawWatch>();
        try
        {
            var clock = Stopwatch.StartNew();
            var returning = Parallel.ForEachAsync(Enumerable.Range(0, Count), new ParallelOptions { MaxDegreeOfParallelism = 64 }, async (i, _) =>
                watches.Add(await RawWatch.StartAsync(url, $"/v2/keys/quiet/{i}?wait=true&waitIndex=5")));
            var slowest = TimeSpan.Zero;
            int writes = 0;
            for (; !returning.IsCompleted; writes++)
            {
                long started = Stopwatch.GetTimestamp();
                using var reply = await PutAsync($"{url}/v2/keys/busy/1", "v");
                Assert.True(reply.IsSuccessStatusCode);
                var took = Stopwatch.GetElapsedTime(started);
                slowest = took > slowest ? took : slowest;
            }

            await returning;
            string outcome = $"{Count} watchers returned in {clock.ElapsedMilliseconds} ms; {writes} writes meanwhile, the slowest took {slowest.TotalMilliseconds} ms";
            TestContext.Current.TestOutputHelper?.WriteLine(outcome);
            Assert.True(clock.Elapsed < TimeSpan.FromMinutes(1) && writes >= 20 && slowest < TimeSpan.FromSeconds(3), outcome);
            Assert.Contains($"\"watchers\":{Count}", await Daemon.Http.GetStringAsync(new Uri($"{url}/v2/stats/store")), StringComparison.Ordinal);
        }
        finally
        {
            foreach (var watch in watches)
            {
                watch.Dispose();
            }
        }
    }

    // etcd.md §8.2: upstream etcd sends one event of the past and then nothing more.
    [Fact]
    public async Task A_stream_from_the_past_sends_all_events_and_continues()
    {
        var (daemon, url) = await Daemon.StartEtcdAsync(_directory["m"]);
        await using var owned = daemon;
        for (int i = 0; i < 300; i++)
        {
            using var reply = await PutAsync($"{url}/v2/keys/s/{i}", "past");
        }

        using var watch = await RawWatch.StartAsync(url, "/v2/keys/s?wait=true&recursive=true&stream=true&waitIndex=4");
        await watch.UntilAsync("\"key\":\"/s/299\"");
        using var later = await PutAsync($"{url}/v2/keys/s/now", "present");
        await watch.UntilAsync("\"key\":\"/s/now\"");

        Assert.Equal(301, watch.Text.ToString().Split("\"action\":\"set\"").Length - 1);
    }

    // etcd.md §8.2: upstream etcd leaves such a connection open, but sends nothing on it.
    [Fact]
    public async Task A_slow_reader_is_disconnected_and_counted()
    {
        var (daemon, url) = await Daemon.StartEtcdAsync(_directory["m"]);
        await using var owned = daemon;
        using var watch = await RawWatch.StartAsync(url, "/v2/keys/s?wait=true&stream=true", receiveBuffer: 4096);
        string value = new('v', 8 << 10);
        for (int i = 0; i < 1500; i++)
        {
            using var reply = await PutAsync($"{url}/v2/keys/s", value);
        }

        // The reader still receives the events that were queued for it.
        Assert.True(await watch.EndsCleanlyAsync());
        Assert.Equal(("1", "0"), (await MetricAsync(url, "etcd_store_slow_watchers_ended_total"), await MetricAsync(url, "etcd_store_watchers")));
    }

    // Upstream etcd checks permissions only at the start of a watch.
    [Fact]
    public async Task A_watch_ends_when_its_user_loses_the_permission()
    {
        var (daemon, url) = await Daemon.StartEtcdAsync(_directory["m"]);
        await using var owned = daemon;
        await JsonAsync(HttpMethod.Put, $"{url}/v2/auth/users/root", """{"user":"root","password":"r"}""");
        await JsonAsync(HttpMethod.Put, $"{url}/v2/auth/users/u", """{"user":"u","password":"p","roles":["reader"]}""");
        await JsonAsync(HttpMethod.Put, $"{url}/v2/auth/roles/reader", """{"role":"reader","permissions":{"kv":{"read":["/s*"],"write":[]}}}""");
        await JsonAsync(HttpMethod.Put, $"{url}/v2/auth/enable", "");
        using var watch = await RawWatch.StartAsync(
            url, "/v2/keys/s?wait=true&stream=true", headers: $"Authorization: Basic {Convert.ToBase64String("u:p"u8)}\r\n");
        using var first = await PutAsync($"{url}/v2/keys/s", "for all");
        await watch.UntilAsync("for all");

        await JsonAsync(HttpMethod.Put, $"{url}/v2/auth/roles/reader", """{"role":"reader","revoke":{"kv":{"read":["/s*"]}}}""");
        using var second = await PutAsync($"{url}/v2/keys/s", "not for u");

        Assert.True(await watch.EndsCleanlyAsync());
        Assert.DoesNotContain("not for u", watch.Text.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Watches_beyond_the_limit_are_refused_and_the_others_continue()
    {
        var (daemon, url) = await Daemon.StartEtcdAsync(_directory["m"], arguments: ["--max-watches", "2"]);
        await using var owned = daemon;
        using var one = await RawWatch.StartAsync(url, "/v2/keys/s?wait=true");
        using var two = await RawWatch.StartAsync(url, "/v2/keys/s?wait=true");

        using var refused = await Daemon.Http.GetAsync(new Uri($"{url}/v2/keys/s?wait=true"));
        Assert.Contains("too many watches", await refused.Content.ReadAsStringAsync(), StringComparison.Ordinal);

        using var reply = await PutAsync($"{url}/v2/keys/s", "v");
        await one.UntilAsync("\"value\":\"v\"");
        await two.UntilAsync("\"value\":\"v\"");
    }

    private static long Resident(Daemon daemon)
    {
        string line = File.ReadLines($"/proc/{daemon.ProcessId}/status").First(line => line.StartsWith("VmRSS:", StringComparison.Ordinal));
        return 1024 * long.Parse(line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[1], CultureInfo.InvariantCulture);
    }

    private static async Task<string> MetricAsync(string url, string name)
    {
        string metrics = await Daemon.Http.GetStringAsync(new Uri($"{url}/metrics"));
        return metrics.Split('\n').First(line => line.StartsWith(name + " ", StringComparison.Ordinal))[(name.Length + 1)..];
    }

    private static async Task<HttpResponseMessage> PutAsync(string url, string value)
    {
        using var form = new FormUrlEncodedContent([KeyValuePair.Create("value", value)]);
        using var request = new HttpRequestMessage(HttpMethod.Put, url) { Content = form };
        // The password of the root user. It has no effect while authentication is disabled.
        request.Headers.Authorization = new("Basic", Convert.ToBase64String("root:r"u8));
        return await Daemon.Http.SendAsync(request);
    }

    private static async Task JsonAsync(HttpMethod method, string url, string json)
    {
        using var request = new HttpRequestMessage(method, url) { Content = new StringContent(json, Encoding.UTF8) };
        request.Headers.Authorization = new("Basic", Convert.ToBase64String("root:r"u8));
        using var reply = await Daemon.Http.SendAsync(request);
        Assert.True(reply.IsSuccessStatusCode, await reply.Content.ReadAsStringAsync());
    }
}
