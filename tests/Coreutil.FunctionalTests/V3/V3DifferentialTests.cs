using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.FunctionalTests.V3;

/// <summary>Compares our v3 API with Debian's etcd. <c>./build.sh fuzz</c> makes the run longer, and gives it another seed.</summary>
public sealed class V3DifferentialTests(ITestOutputHelper output) : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    /// <summary>The revisions with a delete and a put. etcd 3.5.16 can crash after a compaction at one of them.</summary>
    private readonly HashSet<long> _mixed = [];
    private long _compacted;

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(EtcdVersion.V34)]
    [InlineData(EtcdVersion.V35)]
    public async Task Random_requests_get_the_answers_revisions_and_events_of_a_real_etcd(EtcdVersion version)
    {
        int operations = TestSetting.Of("COREUTIL_DIFFERENTIAL_OPERATIONS", 3000);
        int seed = TestSetting.Of("COREUTIL_FUZZ_SEED", 1);
        var (realDaemon, realUrl) = await Daemon.StartAsync(new DebianEtcd(version) { Flags = ["--unsafe-no-fsync"] }, _directory["real"]);
        await using var first = realDaemon;
        var (ownDaemon, ownUrl) = await Daemon.StartEtcdAsync(_directory["own"], arguments: ["--enable-v3"]);
        await using var second = ownDaemon;
        using var real = await Witness.OpenAsync(realUrl);
        using var own = await Witness.OpenAsync(ownUrl);
        var random = new RandomRequests(seed);
        int refused = 0;

        for (int number = 1; number <= operations; number++)
        {
            var request = Choose(random);
            string[] answers = await Task.WhenAll(AskAsync(real, realDaemon, request), AskAsync(own, ownDaemon, request));
            Assert.True(
                answers[0] == answers[1],
                $"seed {seed}, request {number}: {request.Descriptor.Name} {request}\n--- real\n{answers[0]}\n--- own\n{answers[1]}");
            bool isRefused = answers[0].StartsWith("rpc error", StringComparison.Ordinal);
            _compacted = request is CompactionRequest compaction && !isRefused ? compaction.Revision : _compacted;
            refused += isRefused ? 1 : 0;
            random.Revision = real.Revision;
            if (answers[0].Contains("responseDeleteRange", StringComparison.Ordinal)
                && answers[0].Contains("responsePut", StringComparison.Ordinal))
            {
                _mixed.Add(real.Revision);
            }
        }

        output.WriteLine($"{version}: {operations} equal answers, {refused} of them refusals, up to revision {real.Revision}");
        Assert.InRange(refused, operations / 50, operations / 2);
    }

    private static async Task<string> AskAsync(Witness witness, Daemon daemon, IMessage request)
    {
        try
        {
            return await witness.AskAsync(request);
        }
        catch (Exception lost) when (lost is HttpRequestException or IOException or OperationCanceledException)
        {
            return $"{lost.Message}\n{string.Join('\n', daemon.Log.Split('\n').TakeLast(40))}";
        }
    }

    private IMessage Choose(RandomRequests random) => random.Next(400) switch
    {
        < 100 => random.Range(),
        < 190 => random.Put(),
        < 215 => random.Delete(),
        < 350 => random.Txn(),
        < 355 when random.NearRevision() is var revision && !_mixed.Contains(revision) => new CompactionRequest { Revision = revision },
        < 373 => new LeaseGrantRequest { ID = random.Lease(), TTL = random.Next(20) == 0 ? long.MaxValue : 100_000 },
        < 381 => new LeaseRevokeRequest { ID = random.Lease() },
        < 386 => new LeaseKeepAliveRequest { ID = random.Lease() },
        < 394 => new LeaseTimeToLiveRequest { ID = random.Lease(), Keys = random.Next(2) == 0 },
        < 397 => new EmptyRequest(),
        _ => Watch(random),
    };

    /// <summary>At the compacted revision itself, upstream etcd has lost the previous values, and in 3.4 also the deletes.</summary>
    private WatchCreateRequest Watch(RandomRequests random)
    {
        var watch = random.Watch();
        watch.StartRevision += watch.StartRevision == _compacted ? 1 : 0;
        return watch;
    }
}
