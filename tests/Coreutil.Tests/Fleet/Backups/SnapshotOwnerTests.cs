using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Jobs.Backups;
using static Coreutil.Tests.Fleet.Backups.ScriptedRestic;

namespace Coreutil.Tests.Fleet.Backups;

// docs/reference/data-backups.md, "Whose snapshots". A letter is the cluster of one day's snapshot, and a dash an untagged one.
public sealed class SnapshotOwnerTests
{
    [Theory]
    [InlineData("abab", "a", "3 1")]
    [InlineData("abab", "c", "")]
    [InlineData("abaca", "b a", "2 5 3 1")]
    [InlineData("--a", "c", "2 1")]
    [InlineData("-ba-", "b a", "2 3 4 1")]
    public void A_cluster_lists_its_own_snapshots_then_its_ancestors_and_then_the_untagged(string days, string lineage, string expected) =>
        Assert.Equal(expected, DaysOf(Owner(lineage).SelectReadable(Snapshots(days))));

    [Theory]
    [InlineData("aaaabbbb", "b", "5")]
    [InlineData("aaaabbbb", "b a", "5")]
    [InlineData("--aaaa-", "a", "3")]
    [InlineData("-----", "c", "")]
    public async Task A_cluster_expires_only_its_own(string days, string lineage, string expected)
    {
        using var store = new ScriptedRestic(owner: Owner(lineage));
        store.Lists(Snapshots(days));
        await store.Restic.OpenAsync(mayCreate: false);
        var before = store.Restic.All!;

        await store.Restic.ExpireAsync(TimeSpan.FromDays(1));

        Assert.Equal(expected, DaysOf(before.Except(store.Restic.All!)));
    }

    [Fact]
    public void The_generation_of_a_guest_is_read()
    {
        const string Tags = """["guest-generation=4","time=2026-01-01T00:00:00Z","files=1","bytes=7","pause=00:00:00","cluster=a"]""";

        Assert.Equal(4, Assert.Single(SnapshotList.Parse($$"""[{"id":"0123abcd","tags":{{Tags}}}]""")).Generation);
    }

    [Fact]
    public async Task A_snapshot_names_its_generation_and_its_cluster()
    {
        using var store = new ScriptedRestic(owner: Owner("a"));
        store.Lists(Snapshots("-"));
        await store.Restic.OpenAsync(mayCreate: false);

        await store.Restic.SaveAsync(Snapshot(2) with { Keep = BackupSettings.Forever }, store.Data, ["."], rereads: true);

        Assert.Matches("--tag=generation=1,.*,cluster=a,keep=infinity ", store.Calls);
    }

    [Theory]
    [InlineData(365, 2, false, "")]
    [InlineData(2, 365, false, "")]
    [InlineData(2, 2, false, "2 1")]
    [InlineData(365, 2, true, "2 1")]
    public void The_longer_time_to_keep_counts_unless_a_user_overrides_it(int then, int now, bool overrides, string expected)
    {
        DataSnapshot[] all = [.. Snapshots("aaaaa").Reverse().Select(one => one with { Keep = TimeSpan.FromDays(then) })];

        Assert.Equal(expected, DaysOf(SnapshotList.FindExpired(all, Snapshot(100).Time, TimeSpan.FromDays(now), overrides)));
        Assert.Empty(SnapshotList.FindExpired(all, DateTimeOffset.MaxValue, BackupSettings.Forever, overrides));
    }

    private static SnapshotOwner Owner(string lineage) => new(lineage.Split(' '));

    private static DataSnapshot[] Snapshots(string days) =>
        [.. days.Select((letter, index) => Snapshot(index + 1) with { Cluster = letter == '-' ? null : $"{letter}" })];

    private static string DaysOf(IEnumerable<DataSnapshot> snapshots) => string.Join(' ', snapshots.Select(one => one.Id.TrimStart('0')));
}
