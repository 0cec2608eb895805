using System.Globalization;
using System.Net;
using System.Text.Json;

namespace Coreutil.FunctionalTests.Etcd;

/// <summary>Kills etcd repeatedly with SIGKILL under load, always with the same data directory. COREUTIL_CRASH_ROUNDS makes the run longer.</summary>
public sealed class EtcdCrashTests : IDisposable
{
    private const int DefaultRounds = 5;
    private const int Writers = 8;
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    /// <param name="hasV3">Every second writer uses the v3 API, and the revision must count all writes.</param>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task No_acknowledged_write_is_lost_by_repeated_kills(bool hasV3)
    {
        string? asked = Environment.GetEnvironmentVariable("COREUTIL_CRASH_ROUNDS");
        int rounds = int.TryParse(asked, NumberStyles.None, CultureInfo.InvariantCulture, out int number) ? number : DefaultRounds;
        int[] acknowledged = new int[Writers];
        int[] sent = new int[Writers];
        for (int round = 0; round <= rounds; round++)
        {
            // Snapshots are frequent, so that some kills happen during a snapshot or the deletion of a segment.
            var (daemon, url) =
                await Daemon.StartEtcdAsync(_directory["m"], arguments: ["--snapshot-count", "100", $"--enable-v3={hasV3}"]);
            using var v3 = hasV3 ? new V3Client(url) : null;
            await using (daemon)
            {
                for (int writer = 0; writer < Writers; writer++)
                {
                    int stored = await ReadAsync($"{url}/v2/keys/w{writer}");
                    Assert.True(
                        acknowledged[writer] <= stored && stored <= sent[writer],
                        $"round {round}, writer {writer}: {acknowledged[writer]} was acknowledged, {sent[writer]} sent, {stored} is there\n{daemon.Log}");
                    acknowledged[writer] = sent[writer] = stored;
                }

                if (v3 is not null)
                {
                    var all = await v3.ListAsync("/w");
                    Assert.Equal((acknowledged.Sum() + 1, acknowledged.Sum()), (all.Header.Revision, all.Kvs.Sum(entry => entry.Version)));
                }

                if (round == rounds)
                {
                    return;
                }

                int goal = acknowledged.Sum() + 400;
                var writing = Enumerable.Range(0, Writers)
                    .Select(writer => WriteAsync(url, writer % 2 == 0 ? v3 : null, writer, acknowledged, sent)).ToArray();
                await daemon.UntilAsync(() => Task.FromResult(acknowledged.Sum() >= goal), TimeSpan.FromSeconds(60), "the daemon accepts no writes");
                Assert.Equal(137, await daemon.EndAsync("KILL"));
                await Task.WhenAll(writing);
            }
        }
    }

    /// <summary>Increases the value of one key until the connection breaks.</summary>
    private static async Task WriteAsync(string url, V3Client? v3, int writer, int[] acknowledged, int[] sent)
    {
        try
        {
            for (; ; )
            {
                int next = acknowledged[writer] + 1;
                sent[writer] = next;
                await (v3?.PutAsync($"/w{writer}", $"{next}") ?? SetAsync($"{url}/v2/keys/w{writer}", $"{next}"));
                acknowledged[writer] = next;
            }
        }
        catch (Exception killed) when (killed is HttpRequestException or IOException)
        {
            // The daemon was killed.
        }
    }

    private static async Task SetAsync(string url, string value)
    {
        using var form = new FormUrlEncodedContent([KeyValuePair.Create("value", value)]);
        using var reply = await Daemon.Http.PutAsync(new Uri(url), form);
        Assert.True(reply.IsSuccessStatusCode, $"{reply.StatusCode}");
    }

    private static async Task<int> ReadAsync(string url)
    {
        using var reply = await Daemon.Http.GetAsync(new Uri(url));
        if (reply.StatusCode == HttpStatusCode.NotFound)
        {
            return 0;
        }

        using var body = JsonDocument.Parse(await reply.Content.ReadAsStringAsync());
        return int.Parse(body.RootElement.GetProperty("node").GetProperty("value").GetString()!, CultureInfo.InvariantCulture);
    }
}
