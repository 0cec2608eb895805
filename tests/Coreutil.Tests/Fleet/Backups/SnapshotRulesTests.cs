using System.Text;
using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Repositories;

namespace Coreutil.Tests.Fleet.Backups;

// docs/reference/data-backups.md, "The repository".
public sealed class SnapshotRulesTests
{
    [Theory]
    [InlineData("s3:https://store.test/bucket/", "db.service", "s3:https://store.test/bucket/db.service")]
    [InlineData("local:/mnt/backups", @"db@a\x2d:b.service", "/mnt/backups/db@a=5cx2d=3ab.service")]
    [InlineData("rclone:remote:", "cluster", "rclone:remote:cluster")]
    [InlineData("b2:bucket", "cluster", "b2:bucket:cluster")]
    public void Each_unit_has_a_repository_below_that_of_the_secret(string top, string name, string expected) =>
        Assert.Equal(expected, Access($"RESTIC_REPOSITORY={top}\nRESTIC_PASSWORD=p", name).Variables["RESTIC_REPOSITORY"]);

    [Theory]
    [InlineData("RESTIC_REPOSITORY=/mnt")]
    [InlineData("RESTIC_REPOSITORY=relative\nRESTIC_PASSWORD=p")]
    [InlineData("RESTIC_PASSWORD=p")]
    [InlineData("RESTIC_REPOSITORY=/mnt\nRESTIC_PASSWORD=")]
    [InlineData("RESTIC_REPOSITORY=https://store.test/bucket\nRESTIC_PASSWORD=p")]
    [InlineData("RESTIC_REPOSITORY=/mnt/${NAME}\nRESTIC_PASSWORD=p")]
    [InlineData("RESTIC_REPOSITORY=/mnt\nRESTIC_PASSWORD=$(cat password)")]
    public void A_secret_without_a_place_or_a_password_is_refused(string text) => Assert.Throws<InvalidDataException>(() => Access(text));

    [Fact]
    public void An_error_repeats_no_login()
    {
        var access = Access("RESTIC_REPOSITORY=rest:http://ann:first@store.test/\nRESTIC_PASSWORD=second\nAWS_SECRET_ACCESS_KEY=third");
        Assert.Equal("http://***@store.test/ *** ***", access.Redact("http://ann:first@store.test/ second third"));
    }

    [Fact]
    public void A_late_snapshot_of_a_superseded_copy_is_not_the_newest_and_a_foreign_one_does_not_count()
    {
        DataSnapshot[] own = [Snapshot(generation: 2, day: 1) with { Holes = 1 }, Snapshot(generation: 1, day: 2)];
        var listed = own.Reverse()
            .Select(one => $$"""{"id":"{{one.Id}}","tags":["{{string.Join("\",\"", SnapshotList.TagsOf(one).Split(','))}}"]}""");
        Assert.Equal(own, SnapshotList.Parse($$"""[{{string.Join(',', listed)}},{"id":"byhand"}]"""));
    }

    [Theory]
    [InlineData("12 11 10 9 8 7 6 5 4 3", "6 5 4 3")]
    [InlineData("377 11 10 9 8 7 6 5 4 3", "5 4 3")]
    [InlineData("379 378 377 11 10 9 8 7 6", "7 6")]
    [InlineData("13 12 377 11 10 9 8 7 6", "6")]
    [InlineData("18 17 16 15 14 13 12 377 11", "12 377 11")]
    public void A_date_that_has_jumped_ahead_ages_no_snapshot(string daysNewestFirst, string expired)
    {
        DataSnapshot[] all = [.. daysNewestFirst.Split(' ').Select(day => Snapshot(1, int.Parse(day, null)))];

        var found = SnapshotList.FindExpired(all, all[0].Time, keep: TimeSpan.FromDays(4.5), longestGap: TimeSpan.FromDays(2));

        var days = found.Select(one => (one.Time - DateTimeOffset.UnixEpoch).Days);
        Assert.Equal(expired, string.Join(' ', days));
    }

    [Fact]
    public void The_three_newest_snapshots_stay_and_the_others_until_their_successor_is_old_enough()
    {
        DataSnapshot[] all = [Snapshot(4, 43), Snapshot(4, 42), Snapshot(3, 41), Snapshot(2, 40), Snapshot(1, 2), Snapshot(1, 1)];
        Assert.Equal(all[3..], SnapshotList.FindExpired(all, DateTimeOffset.MaxValue, keep: TimeSpan.Zero));
        Assert.Equal([all[5]], SnapshotList.FindExpired(all, all[3].Time, keep: TimeSpan.Zero));
    }

    [Theory]
    [InlineData("RESTIC_PASSWORD=p", "RESTIC_PASSWORD='p'", true)]
    [InlineData("RESTIC_PASSWORD=p", "RESTIC_PASSWORD=q", false)]
    [InlineData("RESTIC_PASSWORD_FILE=/p", "RESTIC_PASSWORD_FILE=/q", false)]
    public void A_password_is_recognised_in_another_secret(string one, string other, bool expected) =>
        Assert.Equal(expected, Access($"RESTIC_REPOSITORY=/a\n{one}").SharesPassword(Access($"RESTIC_REPOSITORY=/b\n{other}")));

    [Theory]
    [InlineData("b a", "b a")]
    [InlineData("x y", "a b")]
    [InlineData("x a", "b a")]
    [InlineData("b", "b")]
    [InlineData("a x b", "a - b")]
    public void Directories_go_together_by_name_and_then_by_order(string unit, string expected)
    {
        var manifest = new Manifest("db.service", 1, "amd64", IsExact: true, [new("a", "a", 1, 1), new("b", "b", 1, 1)]);
        var task = new DataTask("1", DataAction.Download, "db.service", unit.Split(' '));
        Assert.Equal(expected, string.Join(' ', manifest.Match(task).Select(entry => entry?.Data ?? "-")));
        Assert.Throws<IOException>(() => manifest.Match(task with { Data = ["x"] }));
    }

    [Theory]
    [InlineData(2, "state:db", "17.250000000", "^$")]
    [InlineData(3, "state:db", "17.250000000", "^$")]
    [InlineData(1, "state:db", "17.250000000", "a later copy")]
    [InlineData(2, "state:db", "17", "^$")]
    [InlineData(2, "state:db", "17.25", "^$")]
    [InlineData(2, "state:db", "4096", "^$")]
    [InlineData(2, "state:db", "17.250000001", "deleted or replaced")]
    [InlineData(2, "state:db", "1", "deleted or replaced")]
    [InlineData(2, "state:db", "", "deleted or replaced")]
    [InlineData(2, "state:other", "17.250000000", "other files")]
    public void Only_the_latest_copy_continues_the_snapshots(int generation, string data, string identity, string reason)
    {
        var mark = new CopyMark(generation, new() { [data] = identity });
        var present = new Dictionary<string, PlaceIdentity?> { ["state:db"] = new("17.250000000", Inode: 4096), ["state:added"] = null };

        Assert.Matches(reason, CopyMark.WhyForeign(mark, present, Snapshot(generation: 2, day: 1)) ?? "");
    }

    [Theory]
    [InlineData("RCLONE_SFTP_PASS=word", "a ***")]
    [InlineData("OS_APPLICATION_CREDENTIAL_SECRET=word", "a ***")]
    [InlineData("AWS_SESSION_TOKEN=word", "a ***")]
    [InlineData("AZURE_ACCOUNT_SAS=word", "a ***")]
    [InlineData("AWS_SESSION_TOKEN=", "a word")]
    [InlineData("AWS_DEFAULT_REGION=word", "a word")]
    public void An_error_hides_the_login_of_each_kind_of_store(string line, string shown) =>
        Assert.Equal(shown, Access($"RESTIC_REPOSITORY=/mnt\nRESTIC_PASSWORD=p$X\n{line}").Redact("a word"));

    [Fact]
    public void A_young_snapshot_does_not_expire_behind_a_generation_whose_clock_was_late()
    {
        DataSnapshot[] all = [Snapshot(2, 3), Snapshot(2, 2), Snapshot(2, 1), Snapshot(1, 40)];

        Assert.Empty(SnapshotList.FindExpired(all, DateTimeOffset.UnixEpoch.AddDays(10), keep: TimeSpan.Zero));
    }

    private static ResticAccess Access(string text, string name = "db.service") => new("vault", Encoding.UTF8.GetBytes(text), name);

    private static DataSnapshot Snapshot(int generation, int day) =>
        new($"{day:x8}", DateTimeOffset.UnixEpoch.AddDays(day), generation, Files: 1, Bytes: 2, TimeSpan.FromSeconds(0.5));
}
