using Coreutil.Etcd.Server.Import;
using Coreutil.Etcd.Server.Settings;
using static Coreutil.Tests.Etcd.Server.Import.UpstreamFiles;

namespace Coreutil.Tests.Etcd.Server.Import;

/// <summary>The rules come from upstream etcd's source: wal/decoder.go, wal/wal.go and etcdserver/server.go.</summary>
public sealed class UpstreamMemberTests : IDisposable
{
    private const long Second = 1_000_000_000;
    private const long Now = 1_800_000_000 * Second;
    private readonly string _directory = Directory.CreateTempSubdirectory("etcd-import-").FullName;

    private string Source => $"{_directory}/old";

    private string Target => $"{_directory}/new";

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void Replaced_entries_do_not_count_and_uncommitted_writes_are_reported()
    {
        var files = Begin().Request("PUT", "/1/replaced").Request("PUT", "/1/dropped");
        files.Index -= 2;
        files.Request("PUT", "/1/kept").Commit().Request("SYNC", "").Request("PUT", "/1/open");

        var member = Read();

        Assert.Equal(["kept"], member.View.Keys.Children!.Names);
        Assert.Contains("not imported: 1, the first to /open", Assert.Single(member.Warnings), StringComparison.Ordinal);
    }

    [Fact]
    public void A_change_of_the_members_uses_as_many_indexes_as_in_upstream_etcd()
    {
        const string Learner = """{"peerURLs":["http://m2"],"isLearner":true}""";
        const string Promotion = """{"peerURLs":null,"isPromote":true}""";
        var files = Begin("3.4.0");
        (Action Append, ulong Indexes)[] steps =
        [
            (() => files.Change(3, 2, Learner), 1),
            (() => files.Change(3, 3, Learner.Replace("m2", "m3", StringComparison.Ordinal)), 0),
            (() => files.Change(0, 2, Promotion), 1),
            (() => files.Change(0, 2, Promotion), 0),
            (() => files.Change(0, 3, """{"peerURLs":["http://m1"]}"""), 0),
            (() => files.Change(2, 2, """{"peerURLs":["http://m2","http://moved"]}"""), 1),
            (() => files.Entry(0, Message((1301, Message((1, 2))))), 1),
            (() => files.Change(1, 2), 2),
            (() => files.Request("PUT", "/0/members/2/attributes", "{}"), 0),
            (() => files.Change(0, 2, """{"peerURLs":["http://m2"]}"""), 0),
            (() => files.Change(1, 1), 2),
        ];
        ulong expected = 2;

        Assert.All(steps, step =>
        {
            step.Append();
            files.Commit();
            Assert.Equal(expected += step.Indexes, Read().View.Index);
        });
    }

    // Three members have used the indexes 1 to 6, and the version has used 7.
    [Fact]
    public void The_writes_in_a_backup_of_etcd_3_tell_how_many_indexes_it_lacks()
    {
        new UpstreamFiles(Source, isPadded: true).BeginEmpty().Request("PUT", "/0/version", "3.4.0")
            .Request("PUT", "/1/k", "old").Request("PUT", "/1/k", "new", (7, 8)).Commit();

        var member = Read();

        Assert.Equal(("new", 9UL), (member.View.Keys.Find(["k"])!.Value, member.View.Index));
        Assert.Contains("perhaps for this reason: 0.", Assert.Single(member.Warnings), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("3.4.0", true)]
    [InlineData("3.5.0", false)]
    public void Only_etcd_before_3_5_changes_the_TTL_of_a_directory(string version, bool isChanged)
    {
        Begin(version).Request("PUT", "/1/d/k").Request("PUT", "/1/d", "", (8, 1), (9, Now)).Commit();

        Assert.Equal(isChanged, Read().View.Keys.Find(["d"])!.Deadline is not null);
    }

    [Theory]
    [InlineData(50, 2)]
    [InlineData(51, 0)]
    public void Keys_expire_at_the_same_nanosecond_as_in_upstream_etcd(int nanoseconds, int left)
    {
        var files = Begin().Commit();
        files.Snapshot(3, """{"old":{"ExpireTime":"2027-01-15T09:00:01.000000051+01:00","Children":null}}""");
        files.Request("PUT", "/1/new", "", (9, Now + 51)).Request("SYNC", "", "", (15, Now + nanoseconds)).Commit();
        int afterFirst = Read().View.Keys.Find(["new"]) is null ? 0 : 1;
        files.Request("SYNC", "", "", (15, Now + Second + nanoseconds)).Commit();

        Assert.Equal(left, afterFirst + (Read().View.Keys.Find(["old"]) is null ? 0 : 1));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void No_changed_byte_of_the_log_gives_another_store(bool isPadded)
    {
        var files = Begin(isPadded: isPadded).Request("PUT", "/1/a", "1").Commit().Request("PUT", "/1/b", "2").Commit();
        byte[] whole = [.. File.ReadAllBytes(files.Segment), .. new byte[isPadded ? 1024 : 0]];
        var (length, refused) = (files.Length, 0);

        foreach (var (offset, bit) in Enumerable.Range(0, length).SelectMany(offset => new[] { (offset, 1), (offset, 64) }))
        {
            File.WriteAllBytes(files.Segment, [.. whole[..offset], (byte)(whole[offset] ^ bit), .. whole[(offset + 1)..]]);
            try
            {
                var member = Read();
                bool isSame = member.View is { Index: 4, Keys.Children.Count: 2 } && member.View.Keys.Find(["b"])?.Value == "2";
                Assert.True(isSame || !member.Warnings.IsEmpty, $"byte {offset}");
            }
            catch (IOException refusal)
            {
                Assert.Contains(files.Segment, refusal.Message, StringComparison.Ordinal);
                refused++;
            }
        }

        Assert.True(refused > length);
    }

    [Fact]
    public void Damage_is_refused_with_its_file_and_place_and_leaves_no_target()
    {
        var files = Begin();
        int start = files.Length;
        files.Request("PUT", "/1/a", "value").Commit();
        byte[] bytes = File.ReadAllBytes(files.Segment);
        bytes[bytes.AsSpan().IndexOf("value"u8)]++;
        File.WriteAllBytes(files.Segment, bytes);

        Assert.Contains($"{files.Segment} is damaged in the record at byte {start}: its checksum", Refusal(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_record_that_a_crash_has_cut_is_left_out_and_reported(bool isPadded)
    {
        var files = Begin(isPadded: isPadded).Request("PUT", "/1/a").Commit();
        int start = files.Length;
        files.Request("PUT", "/1/b", new string('x', 1000));
        File.WriteAllBytes(files.Segment, [.. File.ReadAllBytes(files.Segment)[..1024], .. new byte[isPadded ? 4096 : 0]]);

        var member = Read();

        Assert.Equal(["a"], member.View.Keys.Children!.Names);
        Assert.Contains($"ends inside the record at byte {start}", Assert.Single(member.Warnings), StringComparison.Ordinal);
    }

    [Fact]
    public void Only_the_segments_after_the_snapshot_are_needed_and_none_of_them_may_be_missing()
    {
        var files = Begin().Commit();
        string covered = files.Segment;
        files.Cut().Request("PUT", "/1/a").Commit();
        string snapshot = files.Snapshot(3, """{"a":{"Value":"\ufffd","Children":null},"real":{"Value":"�\\ufffd","Children":null}}""");
        string middle = files.Cut().Request("PUT", "/1/b").Commit().Segment;
        files.Cut().Request("PUT", "/1/c").Commit();
        File.WriteAllText(covered, "damaged");

        var member = Read();
        Assert.Equal(["a", "b", "c", "real"], member.View.Keys.Children!.Names);
        Assert.StartsWith("values with bytes that are not UTF-8: 1.", Assert.Single(member.Warnings), StringComparison.Ordinal);

        File.Delete(middle);
        Assert.Contains($"the segment before {files.Segment} is missing", Refusal(), StringComparison.Ordinal);
        File.AppendAllText(snapshot, "x");
        Assert.Contains($"{snapshot} is damaged", Refusal(), StringComparison.Ordinal);
        File.Delete(snapshot);
        File.Delete(covered);
        Assert.Contains("no snapshot covers the entries before it", Refusal(), StringComparison.Ordinal);
    }

    [Fact]
    public void A_log_that_ends_before_the_snapshot_is_refused()
    {
        var files = Begin().Commit().Cut().Request("PUT", "/1/a").Commit();
        files.Snapshot(3, "{}");
        File.Delete(files.Segment);

        Assert.Contains("does not reach the snapshot of entry 4", Refusal(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("2.1.0", 1, "upgrade it to etcd 2.3")]
    [InlineData("2.3.0", 256, "has more than 255 components")]
    [InlineData("2.3.0", 100_000, "has more than 1000 components")]
    public void A_store_that_would_be_wrong_afterwards_is_refused(string version, int depth, string reason)
    {
        Begin(version).Request("PUT", "/1" + string.Concat(Enumerable.Repeat("/k", depth))).Commit();

        Assert.Contains(reason, Refusal(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_report_counts_the_keys_and_names_a_limit_that_one_of_them_passes()
    {
        Begin().Request("PUT", "/1/_d/k", "", (9, Now * 2)).Request("PUT", "/1/due", "", (9, 1_000_000_000 * Second))
            .Request("PUT", "/1/" + new string('k', 40_000)).Commit();
        const string Expected = """
            {"version":"2.3","index":5,"keys":3,"hidden":1,"directories":1,"deadlines":2,"overdue":1,"users":0,"roles":0,
            "authentication":false,"warnings":["a key has 40001 bytes, so requests for it need a higher --max-key-bytes"]}
            """;

        var run = await ProgramRun.OfAsync($"etcdctl -o json import-data {Source} {Target}");

        Assert.Equal((0, Expected.ReplaceLineEndings("") + "\n"), (run.Code, run.Output));
    }

    [Fact]
    public void The_flock_of_a_running_etcd_2_is_noticed()
    {
        using var running = File.OpenHandle(Begin().Commit().Segment, share: FileShare.None);

        Assert.Contains("a running etcd has locked", Refusal(), StringComparison.Ordinal);
    }

    [Fact]
    public void The_target_must_be_new_and_the_source_must_be_upstreams()
    {
        Assert.Contains("holds no log", Refusal(), StringComparison.Ordinal);
        Begin().Commit();
        Assert.Contains("is part of the source", RefusalOf(Source, $"{Source}/inside"), StringComparison.Ordinal);

        DataDirectoryImport.Run(Source, "", Target, default);

        Assert.Contains("is not empty", RefusalOf(Source, Target), StringComparison.Ordinal);
        Assert.Contains("needs no import", RefusalOf(Target, $"{Target}2"), StringComparison.Ordinal);
    }

    private static string RefusalOf(string source, string target) =>
        Assert.Throws<EtcdStartException>(() => DataDirectoryImport.Run(source, "", target, default)).Message;

    private UpstreamFiles Begin(string version = "2.3.0", bool isPadded = false) => new UpstreamFiles(Source, isPadded).Begin(version);

    private UpstreamMember Read() => UpstreamMember.Read(Source, "");

    private string Refusal()
    {
        string message = RefusalOf(Source, Target);
        Assert.False(Directory.Exists(Target));
        return message;
    }
}
