using System.Globalization;
using System.Net;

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
                catch (Exception refused) when (refused is IOException or System.Net.Sockets.SocketException or Xunit.Sdk.XunitException)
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

        long kilobytes = long.Parse(
            File.ReadLines($"/proc/{daemon.ProcessId.ToString(CultureInfo.InvariantCulture)}/status").First(line => line.StartsWith("VmHWM:", StringComparison.Ordinal))
                .Split(' ', StringSplitOptions.RemoveEmptyEntries)[1],
            CultureInfo.InvariantCulture);
        Assert.InRange(kilobytes / 1024, 1, 600);
    }

    private static async Task<HttpStatusCode> PutAsync(string url, string key, int length)
    {
        using var form = new FormUrlEncodedContent([KeyValuePair.Create("value", new string('v', length))]);
        using var reply = await Daemon.Http.PutAsync(new Uri($"{url}/v2/keys/{key}"), form);
        return reply.StatusCode;
    }
}
