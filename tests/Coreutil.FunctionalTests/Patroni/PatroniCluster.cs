using System.Diagnostics;
using System.Text.Json;
using Coreutil.FunctionalTests.Cluster;

namespace Coreutil.FunctionalTests.Patroni;

/// <summary>
/// Three machines, each with a member of etcd, a Patroni and the PostgreSQL that it manages. A client for each PostgreSQL tries to write all the time.
/// </summary>
internal sealed class PatroniCluster : IAsyncDisposable
{
    private const int Size = 3;
    private static readonly string _example = Path.Combine(Published.Root, "tests/Coreutil.FunctionalTests/Patroni/patroni.yml");
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(60);

    private readonly TemporaryDirectory _directory = new();
    private readonly CancellationTokenSource _end = new();
    private readonly Daemon?[] _patronis = new Daemon?[Size];
    private readonly List<Daemon> _replaced = [];
    private readonly string _programs;
    private RowClient[] _clients = [];
    private Task _writing = Task.CompletedTask;

    private PatroniCluster(TestCluster etcd, string programs)
    {
        Etcd = etcd;
        _programs = programs;
        // PostgreSQL refuses to run as root, and its user must reach its files.
        File.SetUnixFileMode(_directory.Path, File.GetUnixFileMode(_directory.Path) | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute);
    }

    public TestCluster Etcd { get; }

    public IReadOnlyCollection<AcknowledgedRow> Acknowledged => [.. _clients.SelectMany(client => client.Acknowledged)];

    public TimeSpan LongerThanTheLock => TimeSpan.FromSeconds(LockSeconds + 1);

    private int LockSeconds { get; init; }

    public int Promotions => Acknowledged.Max(row => row.Timeline) - 1;

    /// <summary>Returns when the standbys follow the primary and the clients write.</summary>
    public static async Task<PatroniCluster> StartAsync(int lockSeconds = 8)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/patroni"), "Debian's patroni is not installed here, and apt-get could not bring it");
        string? programs = !Directory.Exists("/usr/lib/postgresql") ? null : Directory.EnumerateDirectories("/usr/lib/postgresql")
            .Order(StringComparer.Ordinal)
            .Select(version => Path.Combine(version, "bin"))
            .LastOrDefault(bin => File.Exists(Path.Combine(bin, "postgres")));
        Assert.SkipWhen(programs is null, "Debian's postgresql is not installed here, and apt-get could not bring it");
        var cluster = new PatroniCluster(await TestCluster.StartAsync(Size), programs) { LockSeconds = lockSeconds };
        try
        {
            await Task.WhenAll(Enumerable.Range(0, Size).Select(cluster.StartPatroniAsync));
            int primary = await cluster.PrimaryAsync();
            Assert.NotNull(await cluster.QueryAsync(primary, "create table rows (id text primary key)"));
            cluster._clients =
                [.. Enumerable.Range(0, Size).Select(machine => new RowClient(cluster.Name(machine), cluster.Psql, cluster.Connection(machine)))];
            cluster._writing = Task.WhenAll(cluster._clients.Select(client => client.RunAsync(cluster._end.Token)));
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    /// <summary>Kills everything on a machine at once.</summary>
    public async Task KillAsync(int machine)
    {
        await Etcd.Network.SignalAsync(machine, "KILL");
        await Etcd.Members[machine].UntilEndedAsync();
        await _patronis[machine]!.DisposeAsync();
        _patronis[machine] = null;
    }

    public async Task StartAgainAsync(int machine)
    {
        Etcd.Members[machine].Start();
        await StartPatroniAsync(machine);
    }

    /// <summary>Replaces the section <c>etcd</c> by <c>etcd3</c>. Only Patroni is restarted, and its PostgreSQL goes on.</summary>
    public async Task MoveToV3Async(int machine)
    {
        // PostgreSQL keeps the output of the old process open, so that process is disposed only at the end.
        await _patronis[machine]!.SignalAsync("KILL");
        _replaced.Add(_patronis[machine]!);
        await StartPatroniAsync(machine, "etcd3");
    }

    /// <summary>
    /// Waits until one machine has the primary and both others follow it, one of them synchronously. Patroni may replace the primary only by a standby that
    /// the key `sync` names.
    /// </summary>
    public async Task<int> PrimaryAsync()
    {
        int? primary = null;
        await UntilAsync(async () =>
        {
            for (int machine = 0; machine < Size && primary is null; machine++)
            {
                string? followers = await QueryAsync(machine, "select count(*) from pg_stat_replication where state = 'streaming' and not pg_is_in_recovery()");
                primary = followers == "2" && await HasSynchronousStandbyAsync(machine) ? machine : null;
            }

            return primary is not null;
        }, "there is no primary with two standbys");
        return primary!.Value;
    }

    /// <summary>Waits for a row that the machine acknowledges from now on.</summary>
    public Task UntilWrittenAsync(Func<int, bool> isExpected)
    {
        int[] before = [.. _clients.Select(client => client.Acknowledged.Count)];
        return UntilAsync(
            () => Task.FromResult(Enumerable.Range(0, Size).Any(machine => isExpected(machine) && _clients[machine].Acknowledged.Count > before[machine])),
            "the expected machine acknowledges no row");
    }

    /// <summary>Ends the clients. The test fails if there was a second primary, or if an acknowledged row is missing.</summary>
    public async Task CheckRowsAsync()
    {
        int primary = await PrimaryAsync();
        await _end.CancelAsync();
        await _writing;
        string? second = AcknowledgedRow.FindSecondPrimary(Acknowledged);
        Assert.True(second is null, $"{second}\n{Logs}");
        var kept = (await QueryAsync(primary, "select id from rows"))!.Split('\n').ToHashSet();
        string[] lost = [.. Acknowledged.Select(row => row.Id).Where(id => !kept.Contains(id))];
        Assert.True(lost.Length == 0, $"{lost.Length} of {Acknowledged.Count} acknowledged rows are lost: {string.Join(' ', lost.Take(20))}\n{Logs}");
    }

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await _writing;
        for (int machine = 0; machine < Size; machine++)
        {
            await Etcd.Network.SignalAsync(machine, "KILL");
            await (_patronis[machine]?.DisposeAsync() ?? ValueTask.CompletedTask);
        }

        await Task.WhenAll(_replaced.Select(patroni => patroni.DisposeAsync().AsTask()));
        await Etcd.DisposeAsync();
        _directory.Dispose();
        _end.Dispose();
    }

    private string Logs =>
        string.Concat(Enumerable.Range(0, Size).Select(machine => $"--- Patroni of {Name(machine)}\n{_patronis[machine]?.Log}\n")) + Etcd.Logs;

    private string Psql => Path.Combine(_programs, "psql");

    private string Name(int machine) => Etcd.Members[machine].Name;

    private string Connection(int machine) => $"host={Etcd.Network.Address(machine)} user=postgres password=choose-one connect_timeout=2";

    private Task StartPatroniAsync(int machine) => StartPatroniAsync(machine, "etcd");

    private async Task StartPatroniAsync(int machine, string section)
    {
        string home = _directory[Name(machine)];
        string address = Etcd.Network.Address(machine);
        string settings = $"{home}.yml";
        await Published.RunAsync("install", ["--directory", "--owner=postgres", "--group=postgres", home]);
        string text = await SettingsAsync(machine, home);
        await File.WriteAllTextAsync(settings, text.Replace("\netcd:\n", $"\n{section}:\n", StringComparison.Ordinal));
        _patronis[machine] = await Daemon.StartAsync(
            "ip",
            ["netns", "exec", Etcd.Network.Namespace(machine), "setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "patroni", settings],
            () => Daemon.SucceedsAsync($"http://{address}:8008/liveness"),
            new Dictionary<string, string> { ["HOME"] = home },
            home);
    }

    /// <summary>The settings of patroni.yml, with the directories of this machine and with shorter times.</summary>
    private async Task<string> SettingsAsync(int machine, string home)
    {
        string example = await File.ReadAllTextAsync(_example);
        string members = string.Join(',', Etcd.Members.Select(member => new Uri(member.ClientUrl).Authority));
        // The last section is `postgresql`. All machines have the same /var/run here.
        return (example + $"  parameters: {{ unix_socket_directories: '{home}' }}\n")
            .Replace("10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379", members, StringComparison.Ordinal)
            .Replace("10.0.0.1", Etcd.Network.Address(machine), StringComparison.Ordinal)
            .Replace("name: pg1", $"name: {Name(machine)}", StringComparison.Ordinal)
            .Replace("/usr/lib/postgresql/15/bin", _programs, StringComparison.Ordinal)
            .Replace("/var/lib/postgresql/15/patroni", $"{home}/data", StringComparison.Ordinal)
            .Replace("ttl: 30", $"ttl: {LockSeconds}", StringComparison.Ordinal)
            .Replace("loop_wait: 10", "loop_wait: 2", StringComparison.Ordinal)
            .Replace("retry_timeout: 10", "retry_timeout: 3", StringComparison.Ordinal);
    }

    private async Task<bool> HasSynchronousStandbyAsync(int primary)
    {
        // On a machine that has just thawed, both PostgreSQL and the local member still show the state before the failover.
        using var answer = await TestCluster.GetAsync($"{Etcd.Members[primary].ClientUrl}/v2/keys/service/main/sync?quorum=true");
        if (answer is null)
        {
            return false;
        }

        using var state = JsonDocument.Parse(answer.RootElement.GetProperty("node").GetProperty("value").GetString()!);
        return state.RootElement.GetProperty("leader").GetString() == Name(primary)
            && !string.IsNullOrEmpty(state.RootElement.GetProperty("sync_standby").GetString());
    }

    /// <summary>Returns null if PostgreSQL does not answer.</summary>
    private async Task<string?> QueryAsync(int machine, string query)
    {
        var outcome = await Published.RunAsync(Psql, ["--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--command", query, Connection(machine)]);
        return outcome.ExitCode == 0 ? outcome.Output.Trim() : null;
    }

    private async Task UntilAsync(Func<Task<bool>> condition, string failure)
    {
        var waited = Stopwatch.StartNew();
        while (!await condition())
        {
            Assert.True(waited.Elapsed < _patience, $"{failure} (waited {_patience})\n{Logs}");
            await Polling.PauseAsync(waited.Elapsed);
        }
    }
}
