using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Coreutil.FunctionalTests.Etcd;

/// <summary>A daemon whose clients use more connections or memory than it has.</summary>
public sealed class ShortageTests : IDisposable
{
    private const int LargeValue = 1 << 20;
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    // The log opens a file for each 16 MiB. Without a free descriptor for it the daemon would end.
    [Fact]
    public async Task Clients_that_use_all_connections_do_not_stop_the_daemon()
    {
        string url = $"http://127.0.0.1:{FreePorts.Next()}";
        string peer = $"http://127.0.0.1:{FreePorts.Next()}";
        await using var daemon = await Daemon.StartAsync(
            "/bin/sh",
            [
                "-c", "ulimit -n 400; exec \"$@\"", "sh", Published.Link("etcd"), "--data-dir", _directory["m"], "--listen-client-urls", url,
                "--advertise-client-urls", url, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
            ],
            () => Daemon.SucceedsAsync($"{url}/health"));
        var watches = new List<RawWatch>();
        try
        {
            while (!daemon.Log.Contains("connections are open; more are refused", StringComparison.Ordinal))
            {
                Assert.True(watches.Count < 1000, "the daemon accepted all connections");
                try
                {
                    watches.Add(await RawWatch.StartAsync(url, "/v2/keys/w?wait=true"));
                }
                catch (Exception refused) when (refused is IOException or SocketException or Xunit.Sdk.XunitException)
                {
                    await Task.Delay(10, TestContext.Current.CancellationToken);
                }
            }

            // This connection was opened before the others.
            for (int number = 0; number < 40; number++)
            {
                Assert.True(await PutAsync(url, "k", LargeValue) is HttpStatusCode.Created or HttpStatusCode.OK);
            }
        }
        finally
        {
            watches.ForEach(watch => watch.Dispose());
        }

        await daemon.UntilAsync(() => Daemon.SucceedsAsync($"{url}/health"), TimeSpan.FromSeconds(30), "the daemon accepts no further connection");
    }

    [Fact]
    public async Task A_daemon_that_can_open_no_file_refuses_writes_and_continues_later()
    {
        string url = $"http://127.0.0.1:{FreePorts.Next()}";
        string peer = $"http://127.0.0.1:{FreePorts.Next()}";
        await using var daemon = await Daemon.StartAsync(
            Published.Link("etcd"),
            [
                "--data-dir", _directory["m"], "--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls", peer,
                "--initial-advertise-peer-urls", peer, "--snapshot-count", "5",
            ],
            () => Daemon.SucceedsAsync($"{url}/health"));
        await PutAsync(url, "k", LargeValue);

        await Published.ShellAsync($"prlimit --pid {daemon.ProcessId} --nofile=3:");
        for (int written = 0; await PutAsync(url, "k", LargeValue) != HttpStatusCode.InternalServerError; written++)
        {
            Assert.True(written < 20, "the log began a segment without a descriptor");
        }

        await Published.ShellAsync($"prlimit --pid {daemon.ProcessId} --nofile=1024:");
        Assert.Equal(HttpStatusCode.OK, await PutAsync(url, "k", LargeValue));
        Assert.Contains("raise the limit of open files", daemon.Log, StringComparison.Ordinal);
    }

    // 1,500 writes once used 6.1 GB of memory, because the log and the history were limited only by their number of entries.
    [Fact]
    public async Task Large_values_that_replace_each_other_use_little_memory()
    {
        var (daemon, url) = await Daemon.StartEtcdAsync(_directory["m"]);
        await using var owned = daemon;
        for (int number = 0; number < 700; number++)
        {
            Assert.True(await PutAsync(url, "k", LargeValue) is HttpStatusCode.Created or HttpStatusCode.OK);
        }

        Assert.InRange(Megabytes(daemon, "VmHWM:"), 1, 600);
    }

    [Fact]
    public async Task A_flood_on_the_peer_port_leaves_descriptors_to_the_log_and_places_to_clients()
    {
        var peer = new Uri($"http://127.0.0.1:{FreePorts.Next()}");
        string url = $"http://127.0.0.1:{FreePorts.Next()}";
        await using var daemon = await Daemon.StartAsync(
            "/bin/sh",
            [
                "-c", "ulimit -n 400; exec \"$@\"", "sh", Published.Link("etcd"), "--data-dir", _directory["m"],
                "--listen-client-urls", url, "--advertise-client-urls", url,
                "--listen-peer-urls", peer.OriginalString, "--initial-advertise-peer-urls", peer.OriginalString,
            ],
            () => Daemon.SucceedsAsync($"{url}/health"));
        var flood = Enumerable.Range(0, 500).Select(_ => new TcpClient()).ToList();
        try
        {
            foreach (var client in flood)
            {
                Assert.True(await Record.ExceptionAsync(() => client.ConnectAsync(peer.Host, peer.Port)) is null or SocketException);
            }

            await UntilLoggedAsync(daemon, "connections are open; more are refused");
            using var watch = await RawWatch.StartAsync(url, "/v2/keys/w?wait=true");
            for (int number = 0; number < 20; number++)
            {
                Assert.True(await PutAsync(url, "k", LargeValue) is HttpStatusCode.Created or HttpStatusCode.OK);
            }
        }
        finally
        {
            flood.ForEach(client => client.Dispose());
        }
    }

    [Fact]
    public async Task A_client_that_finds_no_descriptor_is_served_when_there_is_one_again()
    {
        var (daemon, url) = await Daemon.StartEtcdAsync(_directory["m"]);
        await using var owned = daemon;

        await Published.ShellAsync($"prlimit --pid {daemon.ProcessId} --nofile=3:");
        var watch = RawWatch.StartAsync(url, "/v2/keys/w?wait=true");
        await UntilLoggedAsync(daemon, "cannot accept a connection: too many open files");
        await Published.ShellAsync($"prlimit --pid {daemon.ProcessId} --nofile=1024:");

        using var served = await watch;
        Assert.StartsWith("HTTP/1.1 200 ", served.Text.ToString(), StringComparison.Ordinal);
    }

    // The watchers ask for a past event, so the memory of the write itself is not measured.
    [Theory]
    [InlineData("?wait=true&waitIndex=1")]
    [InlineData("")]
    public async Task A_hundred_stalled_readers_of_a_large_value_add_less_than_50_MB(string query)
    {
        var (daemon, url) = await Daemon.StartEtcdAsync(_directory["m"]);
        await using var owned = daemon;
        Assert.Equal(HttpStatusCode.Created, await PutAsync(url, "k", 5 * LargeValue));
        long before = Megabytes(daemon, "VmRSS:");

        var readers = await Task.WhenAll(
            Enumerable.Range(0, 100).Select(_ => RawWatch.StartAsync(url, $"/v2/keys/k{query}", receiveBuffer: 4096)));
        try
        {
            await Task.WhenAll(readers.Select(reader => reader.UntilAsync("vvvv")));
            byte[] whole = await Daemon.Http.GetByteArrayAsync(new Uri($"{url}/v2/keys/k"), Cancel);
            Assert.InRange(whole.Length, 5 * LargeValue, 6 * LargeValue);

            Assert.InRange(Megabytes(daemon, "VmRSS:") - before, long.MinValue, 47);
        }
        finally
        {
            Array.ForEach(readers, reader => reader.Dispose());
        }
    }

    // With a heap of 1 GiB the budget of bodies holds only three of the values.
    [Fact]
    public async Task Large_writes_wait_for_room_and_stalled_readers_do_not_hold_up_a_large_listing()
    {
        const int Values = 16;
        var (daemon, url) = await Daemon.StartEtcdAsync(
            _directory["m"], environment: new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = "40000000" });
        await using var owned = daemon;

        using var patient = new HttpClient();
        var written = await Task.WhenAll(Enumerable.Range(0, Values).Select(n => PutAsync(url, $"d/{n}", 3 * LargeValue, patient)));
        Assert.All(written, status => Assert.Equal(HttpStatusCode.Created, status));

        var stalled = new List<RawWatch>();
        try
        {
            // Each reader keeps another version of the store.
            while (stalled.Count < 5)
            {
                stalled.Add(await RawWatch.StartAsync(url, "/v2/keys/d?recursive=true", receiveBuffer: 4096));
                await PutAsync(url, "k", 1);
            }

            byte[] listing = await patient.GetByteArrayAsync(new Uri($"{url}/v2/keys/d?recursive=true"), Cancel);
            Assert.Equal(Values, System.Text.Json.JsonElement.Parse(listing).GetProperty("node").GetProperty("nodes").GetArrayLength());
        }
        finally
        {
            stalled.ForEach(reader => reader.Dispose());
        }
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private static Task UntilLoggedAsync(Daemon daemon, string text) => daemon.UntilAsync(
        () => Task.FromResult(daemon.Log.Contains(text, StringComparison.Ordinal)), TimeSpan.FromSeconds(30), $"«{text}» is not logged");

    private static long Megabytes(Daemon daemon, string label)
    {
        string line = File.ReadLines($"/proc/{daemon.ProcessId}/status").First(line => line.StartsWith(label, StringComparison.Ordinal));
        return long.Parse(line[label.Length..^"kB".Length], CultureInfo.InvariantCulture) / 1024;
    }

    private static async Task<HttpStatusCode> PutAsync(string url, string key, int length, HttpClient? http = null)
    {
        using var form = new FormUrlEncodedContent([KeyValuePair.Create("value", new string('v', length))]);
        using var reply = await (http ?? Daemon.Http).PutAsync(new Uri($"{url}/v2/keys/{key}"), form);
        return reply.StatusCode;
    }
}
