using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Jobs.Backups;
using static Coreutil.Tests.Fleet.Backups.ScriptedRestic;

namespace Coreutil.Tests.Fleet.Backups;

// docs/reference/data-backups.md, "Whose snapshots". A letter is the cluster of one day's snapshot, and a dash one of release 0.5.0.
public sealed class SnapshotOwnerTests
{
    [Theory]
    [InlineData("abab", "a", null, "3 1")]
    [InlineData("abab", "c", null, "")]
    [InlineData("abaca", "b a", null, "2 5 3 1")]
    [InlineData("--", "c", null, "2 1")]
    [InlineData("--a", "c", null, "")]
    [InlineData("--a-", "a", 2, "3 2 1")]
    [InlineData("--b-", "c a", 1, "4 2 1")]
    [InlineData("-b-", "b a", 1, "2 1")]
    public void A_cluster_reads_its_own_snapshots_and_then_its_ancestors(string days, string lineage, int? untagged, string expected) =>
        Assert.Equal(expected, DaysOf(Owner(lineage, untagged).SelectReadable(Snapshots(days))));

    [Theory]
    [InlineData("aaaabbbb", "b", null, "5")]
    [InlineData("aaaabbbb", "b a", null, "5")]
    [InlineData("--aaa-", "a", 2, "2 1")]
    [InlineData("--bbb", "b a", 2, "")]
    [InlineData("-----", "c", null, "")]
    public async Task A_cluster_expires_only_its_own(string days, string lineage, int? untagged, string expected)
    {
        using var store = new ScriptedRestic(owner: Owner(lineage, untagged));
        store.Lists(Snapshots(days));
        await store.Restic.OpenAsync(mayCreate: false);
        var before = store.Restic.All!;

        await store.Restic.ExpireAsync(TimeSpan.FromDays(1));

        Assert.Equal(expected, DaysOf(before.Except(store.Restic.All!)));
    }

    [Theory]
    [InlineData(1, "--tag=generation=")]
    [InlineData(null, "--tag=guest-generation=")]
    public async Task A_snapshot_is_hidden_only_from_another_cluster_with_the_earlier_release(int? untagged, string tag)
    {
        using var store = new ScriptedRestic(owner: Owner("a", untagged));
        store.Lists(Snapshots("-"));
        await store.Restic.OpenAsync(mayCreate: false);

        await store.Restic.SaveAsync(Snapshot(2) with { Keep = BackupSettings.Forever }, store.Data, ["."], rereads: true);

        Assert.Matches($"{tag}1,.*,cluster=a,keep=infinity ", store.Calls);
    }

    [Theory]
    [InlineData(365, 2, false, "")]
    [InlineData(2, 365, false, "")]
    [InlineData(2, 2, false, "2 1")]
    [InlineData(365, 2, true, "2 1")]
    public void The_longer_time_to_keep_counts_unless_a_user_overrides_it(int then, int now, bool overrides, string expected)
    {
        DataSnapshot[] all = [Snapshot(5), Snapshot(4), Snapshot(3), Snapshot(2) with { Keep = TimeSpan.FromDays(then) }, Snapshot(1)];

        Assert.Equal(expected, DaysOf(SnapshotList.FindExpired(all, Snapshot(100).Time, TimeSpan.FromDays(now), overrides)));
        Assert.Empty(SnapshotList.FindExpired(all, DateTimeOffset.MaxValue, BackupSettings.Forever, overrides));
    }

    private static SnapshotOwner Owner(string lineage, int? day) => new(lineage.Split(' '), day is null ? null : Snapshot(day.Value).Time);

    private static DataSnapshot[] Snapshots(string days) =>
        [.. days.Select((letter, index) => Snapshot(index + 1) with { Cluster = letter == '-' ? null : $"{letter}" })];

    private static string DaysOf(IEnumerable<DataSnapshot> snapshots) => string.Join(' ', snapshots.Select(one => one.Id.TrimStart('0')));
}
