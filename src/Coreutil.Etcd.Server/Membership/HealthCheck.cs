using System.Globalization;
using System.Text;
using System.Text.Json;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Membership;

/// <summary>
/// Finds out whether a member can serve writes. Each member judges only itself, and the others ask it over the peer port. A connection
/// proves nothing, because a member with a full or hanging disk stays connected. And the trouble of one member says nothing about another.
/// </summary>
/// <param name="patience">How long a quorum may take to confirm the leader.</param>
/// <param name="divergence">The words for a member that has diverged.</param>
internal sealed class HealthCheck(LocalMember member, CorruptionCheck corruption, TimeSpan patience, string divergence)
{
    private const string DiskIsFull = "no space left on the disk of the log: make room, and the member continues by itself";

    public string? Alarm
    {
        get
        {
            string?[] alarms = [member.Store.Quota.Alarm, corruption.Alarm];
            string text = string.Join("; ", alarms.OfType<string>());
            return text.Length > 0 ? text : null;
        }
    }

    /// <summary>Why this member answers no client any more, with the steps to take. Null unless it has diverged.</summary>
    public string? Divergence => member.Loop.Diverged.IsCancellationRequested ? divergence : null;

    /// <summary>Asks a quorum to confirm the leader. Upstream etcd instead waits until the log grows (etcd.md §8.4).</summary>
    public async Task<HealthReport> OfSelfAsync(CancellationToken cancel)
    {
        if (Divergence is { } reason)
        {
            return HealthReport.Unhealthy(reason, HealthReport.Diverged);
        }

        // This comes early, because a loop that waits for room neither follows the elections nor answers reads.
        if (member.Loop.IsDiskFull)
        {
            return HealthReport.Unhealthy(DiskIsFull, HealthReport.DiskFull);
        }

        if (member.Loop.LacksDescriptor)
        {
            return HealthReport.Unhealthy(LogStorage.NoDescriptor);
        }

        if (!member.Loop.Status.HasLeader)
        {
            return HealthReport.Unhealthy(DescribeHangingDisk() ?? "there is no leader: too few members reach each other");
        }

        if (!await IsConfirmedAsync(cancel))
        {
            return HealthReport.Unhealthy(DescribeHangingDisk() ?? DescribeLag() ?? "the leader does not answer, or has no quorum");
        }

        string? full = member.Store.Quota.Alarm is null ? null : HealthReport.StoreFull;
        string codes = $"{full} {(corruption.Alarm is null ? null : HealthReport.DataDiffers)}".Trim();
        return new(IsHealthy: true) { Alarm = Alarm, Codes = codes.Length > 0 ? codes : null };
    }

    /// <summary>Two followers that do not hear each other are both healthy, but make no quorum without their leader.</summary>
    public async Task<HealthReport> OfSelfWithLinksAsync(CancellationToken cancel)
    {
        var report = await OfSelfAsync(cancel);
        string unheard = string.Join(' ', member.Transport.Peers.Where(peer => peer.ActiveSince is null).Select(peer => peer.Id));
        return report with { Unheard = unheard.Length > 0 ? unheard : null };
    }

    public async Task<HealthReport> OfAsync(ulong id, CancellationToken cancel)
    {
        if (id == member.Self.Id)
        {
            return await OfSelfWithLinksAsync(cancel);
        }

        var silent =
            HealthReport.Unhealthy($"member {new NodeId(id)} does not answer member {member.Self.IdText}", HealthReport.Unreachable);
        if (member.Transport.Find(new NodeId(id)) is not { Answers: true } peer)
        {
            return silent;
        }

        return await peer.AskAsync(HttpMethod.Get, PeerHeaders.HealthPath, cancel) is { } body ? Read(body) ?? silent : silent;
    }

    private static HealthReport? Read(string body)
    {
        try
        {
            return HealthReport.Parse(Encoding.UTF8.GetBytes(body));
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private string? DescribeHangingDisk()
    {
        var wait = member.Loop.DiskWait;
        return wait > patience / 2
            ? string.Create(CultureInfo.InvariantCulture, $"the disk of the log has not completed a write for {wait.TotalSeconds:0.0} s")
            : null;
    }

    private string? DescribeLag()
    {
        var (applied, awaited) = (member.Loop.AppliedIndex, member.Loop.AwaitedIndex);
        if (awaited <= applied)
        {
            return null;
        }

        return member.SnapshotFailure
            ?? string.Create(CultureInfo.InvariantCulture, $"it does not keep up with the leader: it has {applied} of {awaited} entries");
    }

    private async Task<bool> IsConfirmedAsync(CancellationToken cancel)
    {
        using var limit = new Deadline(patience, TimeProvider.System, cancel);
        try
        {
            return await member.Store.ReadIndexAsync(limit.Token) is null;
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            return false;
        }
    }
}
