using System.Diagnostics;
using System.Net.Security;
using System.Net.Sockets;

namespace Coreutil.FunctionalTests.Ingress;

/// <summary>
/// The same random visits through the ingress, nginx and Caddy (docs/reference/ingress-http.md). <c>./build.sh fuzz --target ingress</c>
/// goes on with the following seeds.
/// </summary>
public sealed class IngressDifferentialTests(ITestOutputHelper output)
{
    private const int Examples = 5;

    [Fact]
    [Repetitions]
    public async Task Each_visit_arrives_once_alone_and_as_through_nginx_and_Caddy()
    {
        PeerFiles.Command("nginx");
        string caddyProgram = PeerFiles.Cached("caddy/bin/caddy");
        int seed = TestSetting.Of("COREUTIL_FUZZ_SEED", 1);
        var duration = TimeSpan.FromSeconds(TestSetting.Of("COREUTIL_FUZZ_SECONDS", 0));
        Repetition.LeaveToLongRun(when: duration == TimeSpan.Zero);
        var watch = Stopwatch.StartNew();
        do
        {
            output.WriteLine($"seed {seed}");
            var visits = new RandomVisits(seed++).Create();
            Visit[] compared = [.. visits.Where(IsForPeers)];
            var recordings = await Task.WhenAll(
                RecordIngressAsync(visits, hasSettings: false),
                RecordAsync(compared, proxy => proxy.Nginx(workers: 1), AcceptsAsync),
                RecordAsync(compared, proxy => proxy.Caddy(caddyProgram), AcceptsAsync));
            Array.ForEach(recordings[1..], AssertPeerWorks);
            Judge(ours: recordings[0], peers: recordings[1..]);

            output.WriteLine("with the settings of a site");
            var site = await RecordIngressAsync(SiteVisits.Prepare(visits), hasSettings: true);
            Assert.InRange(site.Observations.Values.Count(seen => seen.IsCompressed), visits.Length / 10, visits.Length);
            Judge(site, peers: recordings[1..]);
        }
        while (watch.Elapsed < duration);
    }

    private static Task<Recording> RecordIngressAsync(Visit[] visits, bool hasSettings) =>
        RecordAsync(visits, proxy => proxy.Ingress(Published.Binary), proxy => Task.FromResult(proxy.TrySendTable()), hasSettings);

    private static async Task<Recording> RecordAsync(
        Visit[] visits, Func<ProxyCommands, string[]> commandOf, Func<ProxyCommands, Task<bool>> isReady, bool hasSettings = false)
    {
        var recording = new Recording(visits, hasSettings);
        using var directory = new TemporaryDirectory();
        await using var backend = new RawServer(recording.AnswerAsync);
        var proxy = hasSettings
            ? SiteVisits.Configure(directory.Path, backend.Port)
            : new(directory.Path, backend.Port, [Visit.RoutedHost]);
        using var authority = new TestAuthority("ingress");
        var (certificate, key) = authority.Issue("localhost");
        await File.WriteAllTextAsync(proxy.Pem, certificate + key);
        string[] command = commandOf(proxy);
        await using var daemon = await Daemon.StartAsync(command[0], command[1..], () => isReady(proxy));
        await recording.VisitAsync(proxy.Port);
        return recording;
    }

    private static async Task<bool> AcceptsAsync(ProxyCommands proxy)
    {
        try
        {
            await using var connection = await RawSockets.ConnectAsync(proxy.Port, SslApplicationProtocol.Http11);
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    /// <summary>A mishap could spoil a peer's other visits. After a CR in the status line, nginx waits for the backend to close.</summary>
    private static bool IsForPeers(Visit visit) => visit is { Mishap: Mishap.None } and not { Part: Part.ReasonPhrase, Probe: "\r" };

    /// <summary>A peer that fails ordinary visits would demand nothing of the ingress.</summary>
    private static void AssertPeerWorks(Recording peer)
    {
        Observation[] ordinary = [.. peer.Observations.Values.Where(seen => seen.Visit.Part == Part.Body)];
        string[] failed = [.. ordinary.Where(seen => Verdicts.Of(seen) != Verdict.Passed).Select(Verdicts.Describe)];
        Assert.True(failed.Length < ordinary.Length / 10, $"a peer fails too often:\n{string.Join('\n', failed.Take(Examples))}");
    }

    private static bool MustPass(Visit visit, Recording[] peers) => visit.Mishap switch
    {
        Mishap.None => visit.Part == Part.Body || PeersPass(visit.Marker, peers),
        Mishap.ClientAborts or Mishap.BackendCloses or Mishap.BackendStopsInBody => false,
        _ => true,
    };

    private static bool PeersPass(string marker, Recording[] peers) =>
        peers.All(peer => peer.Observations.TryGetValue(marker, out var seen) && Verdicts.Of(seen) == Verdict.Passed);

    private void Judge(Recording ours, Recording[] peers)
    {
        var faults = ours.Strays.Select(stray => (Kind: "Without a marker", Text: Verdicts.Printable(stray.Head))).ToList();
        var reasons = new List<string>();
        foreach (var seen in ours.Observations.Values.Where(seen => seen.IsSent))
        {
            var verdict = Verdicts.Of(seen);
            if (verdict == Verdict.Passed || (verdict < Verdict.Changed && !MustPass(seen.Visit, peers)))
            {
                continue;
            }

            if (KnownDifferences.ReasonFor(seen.Visit, verdict) is { } reason)
            {
                reasons.Add(reason);
            }
            else
            {
                faults.Add(($"{verdict} in {seen.Visit.Part}", Verdicts.Describe(seen)));
            }
        }

        int passed = peers[0].Observations.Keys.Count(marker => PeersPass(marker, peers));
        output.WriteLine($"{ours.Observations.Count} visits, of which both peers pass {passed}");
        foreach (var (reason, count) in reasons.CountBy(reason => reason))
        {
            output.WriteLine($"{count} known: {reason}");
        }

        var report = faults.GroupBy(fault => fault.Kind, fault => fault.Text)
            .Select(kind => $"{kind.Key}, {kind.Count()} times:\n{string.Join('\n', kind.Take(Examples))}");
        Assert.True(faults.Count == 0, string.Join('\n', report));
    }
}
