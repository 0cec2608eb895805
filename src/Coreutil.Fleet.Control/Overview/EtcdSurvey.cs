using System.Text.Json;
using Coreutil.Etcd.Client.Health;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Overview;

/// <summary>
/// Asks etcd for the health of its members, but only when somebody wants to know. All callers share one check and its result for a few
/// seconds, so the requests do not grow with the number of open pages.
/// </summary>
/// <param name="check">Finds out the health. It may fail like any request to etcd.</param>
/// <param name="time">The clock.</param>
public sealed class EtcdSurvey(Func<CancellationToken, Task<EtcdHealth>> check, TimeProvider time)
{
    public static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(3);
    public static readonly TimeSpan LongestCheck = TimeSpan.FromSeconds(10);
    private readonly Lock _lock = new();
    private Task<EtcdHealth>? _check;
    private EtcdHealth? _last;
    private long _checkedAt;

    public EtcdSurvey(ClusterHealth cluster, MemberHosts hosts, TimeProvider time)
        : this(cancel => CheckAsync(cluster, hosts, cancel), time)
    {
    }

    /// <summary>Returns a result that is at most <see cref="Lifetime"/> old.</summary>
    public Task<EtcdHealth> ReadAsync(CancellationToken cancel) => Refresh().WaitAsync(cancel);

    /// <summary>Returns the last result at once, and begins a new check if one is due. Null until the first check has ended.</summary>
    public EtcdHealth? Peek()
    {
        _ = Refresh();
        return Volatile.Read(ref _last);
    }

    private static async Task<EtcdHealth> CheckAsync(ClusterHealth cluster, MemberHosts hosts, CancellationToken cancel)
    {
        var machines = await hosts.ReadAsync(cancel);
        var members = await cluster.CheckAsync(cancel);
        return EtcdHealth.Of(members.Select(found => MemberRow.Of(found, machines.GetValueOrDefault(found.Member.IdText, ""))));
    }

    private Task<EtcdHealth> Refresh()
    {
        lock (_lock)
        {
            if (_check is null || (_check.IsCompleted && time.GetElapsedTime(_checkedAt) >= Lifetime))
            {
                _check = RunCheckAsync();
            }

            return _check;
        }
    }

    /// <summary>No caller can cancel the check, because others may wait for it too.</summary>
    private async Task<EtcdHealth> RunCheckAsync()
    {
        using var limit = new CancellationTokenSource(LongestCheck, time);
        EtcdHealth health;
        try
        {
            health = await check(limit.Token);
        }
        catch (OperationCanceledException)
        {
            health = EtcdHealth.Unknown($"the members were not checked within {LongestCheck.TotalSeconds:0} s");
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure) || failure is JsonException)
        {
            health = EtcdHealth.Unknown($"the members cannot be checked: {failure.Message}");
        }

        _checkedAt = time.GetTimestamp();
        Volatile.Write(ref _last, health);
        return health;
    }
}
