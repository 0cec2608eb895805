using System.IO.Pipelines;
using System.Security.Cryptography;
using System.Text;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Fetching.Uploads;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Settings;
using Coreutil.Fleet.Uploads;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Tests.Fleet.Simulation;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Uploads;

// docs/reference/fetch.md has the rules.
public sealed class OwnFilesTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("uploads-").FullName;
    private readonly SteppedTime _time = new();
    private readonly OwnFiles _first;
    private readonly OwnFiles _second;
    private FileUses? _uses = new([], []);

    public OwnFilesTests() => (_first, _second) = (Create("first", () => _second!), Create("second", () => _first!));

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private string[] Contents => [.. Directory.GetFiles($"{_root}/first/uploads").Select(File.ReadAllText).Order()];

    private ClusterFiles Cluster => new(_first, _ => Task.FromResult<IFileHolder[]>([_second]), _time, Cancel);

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("v", "broke off after 1 of 2 bytes")]
    [InlineData("v5", "does not have its checksum")]
    public async Task The_oldest_version_gives_way_at_the_limit_but_not_to_a_failed_upload(string sent, string cause)
    {
        await StoreAsync("v1", "v2", "v3");
        _uses = new([SumOf("v1")], [SumOf("v3"), SumOf("v2")]);
        _time.Advance(OwnFiles.Hold);

        await AssertRefusedAsync(_first.StoreAsync(SumOf("v4"), StreamOf(sent), 2, Cancel), cause);
        Assert.Equal(["v1", "v2", "v3"], Contents);

        await StoreAsync("v4");
        Assert.Equal(["v1", "v3", "v4"], Contents);
    }

    [Fact]
    public async Task The_last_push_of_a_preview_gives_way_before_the_history_of_production()
    {
        await StoreAsync("v1", "v2");
        _time.Advance(OwnFiles.Hold);
        await StoreAsync("p1");
        _uses = new([SumOf("v2")], [SumOf("v1"), SumOf("p1")]) { OfPreviews = [SumOf("p1")] };
        _time.Advance(TimeSpan.FromMinutes(1));

        await StoreAsync("p2");

        Assert.Equal(["p2", "v1", "v2"], Contents);
    }

    [Fact]
    public async Task A_file_that_a_deployment_has_just_asked_for_does_not_give_way()
    {
        await StoreAsync("v1", "v2", "v3");
        _uses = new([SumOf("v2"), SumOf("v3")], [SumOf("v1")]);
        _time.Advance(OwnFiles.Hold);
        await _first.KeepAsync(SumOf("v1"), Cancel);

        await AssertRefusedAsync(StoreAsync("v4"), "do not fit into the upload_limit of 6");
        Assert.Equal(["v1", "v2", "v3"], Contents);
    }

    // The check of so large a file gives its thread away, and the upload ends meanwhile.
    [Fact]
    public async Task An_upload_survives_the_check_of_the_damaged_file_that_it_replaces()
    {
        await StoreAsync("v1");
        await File.WriteAllBytesAsync(_first.Store.PathOf(SumOf("v1")), new byte[5 << 20], Cancel);
        _time.Advance(TimeSpan.FromMinutes(1));
        var (check, upload) = (Task.FromResult(false), Task.CompletedTask);

        new OneThread().Run(() =>
        {
            check = _first.Store.TryUseAsync(SumOf("v1"), Cancel);
            upload = _first.Store.AddAsync(SumOf("v1"), StreamOf("v1"), 2, Cancel);
        });

        await upload.Soon();
        Assert.True(await check.Soon());
        Assert.Equal(["v1"], Contents);
    }

    [Fact]
    public async Task An_upload_that_stands_still_ends_and_leaves_nothing()
    {
        var storing = _first.StoreAsync(SumOf("v1"), new Pipe().Reader.AsStream(), 2, Cancel);

        _time.Advance(TimeSpan.FromSeconds(60));

        await AssertRefusedAsync(storing, "stood still for 60 s");
        Assert.Empty(Contents);
    }

    [Fact]
    public async Task An_upload_leaves_room_for_etcd()
    {
        var store = new FileStore(_root, _time) { Space = new() { Measure = _ => new(1L << 40, DiskSpace.Reserve + 1) } };

        await AssertRefusedAsync(store.AddAsync(SumOf("v1"), StreamOf("v1"), 2, Cancel), "128M must stay");
    }

    [Fact]
    public async Task A_damaged_copy_is_passed_over_by_a_download_and_replaced_by_a_deployment()
    {
        await StoreAsync("v1");
        Assert.True(await Cluster.ReplicateAsync(SumOf("v1"), Cancel));
        Damage("v1");

        using var download = new MemoryStream();
        await Cluster.DownloadAsync(FetchItem.Parse($"cluster:app sha256:{SumOf("v1")}")!, download, Cancel);
        Assert.Equal("v1"u8.ToArray(), download.ToArray());

        Assert.True(await Cluster.ReplicateAsync(SumOf("v1"), Cancel));
        Assert.Equal(["v1"], Contents);
    }

    [Fact]
    public async Task A_file_whose_only_copy_is_damaged_must_be_uploaded_again()
    {
        await StoreAsync("v1");
        Damage("v1");

        Assert.False(await Cluster.ReplicateAsync(SumOf("v1"), Cancel));
    }

    [Fact]
    public async Task A_file_that_no_unit_file_names_goes_after_an_hour_but_not_while_etcd_is_away()
    {
        await StoreAsync("v1", "v2", "v3");
        File.WriteAllText($"{_root}/first/uploads/killed.part", "v");
        var uses = _uses = new([SumOf("v3")], [SumOf("v2")]);
        _ = new FileCare(_first, new FakeKeys(_time), new("/fleet"), _time, NullLogger.Instance).RunAsync(Cancel);
        await _time.UntilAwaitedAsync(FileCare.Patience);

        _uses = null;
        await _time.PassAsync(FileCare.Patience);
        await _time.UntilAwaitedAsync(TimeSpan.FromMinutes(1));
        Assert.Equal(["v1", "v2", "v3"], Contents);

        _uses = uses;
        await _time.PassAsync(TimeSpan.FromMinutes(1));
        await _time.UntilAwaitedAsync(FileCare.Patience);
        Assert.Equal(["v2", "v3"], Contents);
    }

    [Fact]
    public async Task A_slow_upload_may_take_longer_than_the_limit_of_a_standstill()
    {
        var pipe = new Pipe();
        var storing = _first.StoreAsync(SumOf("slow"), pipe.Reader.AsStream(), 4, Cancel);

        foreach (byte letter in "slow"u8.ToArray())
        {
            await _time.UntilAwaitedAsync(TimeSpan.FromSeconds(60));
            _time.Advance(TimeSpan.FromSeconds(59));
            await pipe.Writer.WriteAsync(new[] { letter }, Cancel);
        }

        await storing;
        Assert.Equal(["slow"], Contents);
    }

    [Fact]
    public async Task As_many_old_versions_give_way_as_a_large_one_needs()
    {
        await StoreAsync("v1", "v2", "v3");
        _uses = new([], [SumOf("v3"), SumOf("v2"), SumOf("v1")]);
        _time.Advance(OwnFiles.Hold);

        await StoreAsync("v400");

        Assert.Equal(["v3", "v400"], Contents);
    }

    [Fact]
    public async Task A_file_for_a_rollback_is_copied_only_into_free_room()
    {
        await StoreAsync("v1", "v2", "v3");
        await _second.StoreAsync(SumOf("v0"), StreamOf("v0"), 2, Cancel);
        _time.Advance(OwnFiles.Hold);

        await _first.KeepIfRoomAsync(SumOf("v0"), Cancel);

        Assert.Equal(["v1", "v2", "v3"], Contents);
    }

    [Theory]
    [InlineData(true, 60)]
    [InlineData(false, 64)]
    public async Task Only_the_lack_of_a_current_file_is_logged_and_tried_each_minute(bool lacksCurrent, int seconds)
    {
        await StoreAsync("v1");
        _uses = new([SumOf(lacksCurrent ? "v2" : "v1")], [SumOf("v0")]);
        var log = new RecordedLog();
        _ = new FileCare(_first, new FakeKeys(_time), new("/fleet"), _time, log).RunAsync(Cancel);

        foreach (int pause in (int[])[2, 4, 8, 16, 32])
        {
            await _time.PassAsync(TimeSpan.FromSeconds(pause));
        }

        await _time.UntilAwaitedAsync(TimeSpan.FromSeconds(seconds));
        Assert.Equal(lacksCurrent, log.Count("lacks the upload") > 0);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_changed_file_is_checked_again_at_once_and_after_a_restart(bool isRestarted)
    {
        await StoreAsync("v1");
        File.WriteAllText(_first.Store.PathOf(SumOf("v1")), "v0");
        File.SetLastWriteTimeUtc(_first.Store.PathOf(SumOf("v1")), DateTime.UnixEpoch);
        var store = isRestarted ? new FileStore($"{_root}/first", _time) : _first.Store;

        Assert.False(await store.TryUseAsync(SumOf("v1"), Cancel));
        Assert.Empty(Contents);
    }

    [Fact]
    public async Task A_unit_file_is_refused_until_a_majority_has_its_upload()
    {
        StoredUnit[] units = [new("00", TextNaming("v1"))];
        Assert.Matches("needs a fleetd", await EnforceAsync(files: null));
        Assert.Matches("never uploaded", await EnforceAsync(Cluster));

        await StoreAsync("v1");
        File.WriteAllText($"{_root}/second", "in the way");
        Assert.Matches("2 of the 2 members", await EnforceAsync(Cluster));

        File.Delete($"{_root}/second");
        Assert.Null(await EnforceAsync(Cluster));

        Task<string?> EnforceAsync(IFilesApi? files) =>
            UploadRule.EnforceAsync(files, units, _ => Task.FromResult(RegistrySnapshot.Empty), Cancel);
    }

    [Theory]
    [InlineData(true, "has not read the cluster's members")]
    [InlineData(false, "knows no members")]
    public async Task A_fleetd_that_does_not_know_the_members_is_no_majority(bool isMember, string cause)
    {
        await StoreAsync("v1");
        var roster = isMember ? new RosterWatch(new("/fleet", new("first", "127.0.0.1", 1, ""), IsClosed: true, Members: [])) : null;
        var config = new FleetConfig { StateDirectory = $"{_root}/first" };
        using var files = new MachineFiles(
            config, roster, new() { Endpoints = [] }, new FakeKeys(_time), _time, NullLogger.Instance, Cancel);

        var replicating = files.Cluster.ReplicateAsync(SumOf("v1"), Cancel);
        _time.Advance(TimeSpan.FromSeconds(5));

        await AssertRefusedAsync(replicating.Soon(), cause);
    }

    [Fact]
    public async Task A_file_that_no_rollback_needs_gives_way_first()
    {
        await StoreAsync("v1", "v2", "v3");
        _uses = new([], [SumOf("v3"), SumOf("v1")]);
        _time.Advance(OwnFiles.Hold);

        await StoreAsync("v4");

        Assert.Equal(["v1", "v3", "v4"], Contents);
    }

    [Fact]
    public async Task Nothing_gives_way_at_the_limit_while_etcd_is_away()
    {
        _uses = null;
        await StoreAsync("v1", "v2", "v3");
        _time.Advance(OwnFiles.Hold);

        await AssertRefusedAsync(StoreAsync("v4"), "cannot read from etcd");

        Assert.Equal(["v1", "v2", "v3"], Contents);
    }

    [Fact]
    public async Task A_second_upload_of_a_file_needs_no_room_and_renews_its_hold()
    {
        await StoreAsync("v1", "v2", "v3");
        _time.Advance(OwnFiles.Hold);

        await StoreAsync("v1");

        Assert.Equal(["v1", "v2", "v3"], Contents);
        Assert.Equal(2, (await _first.ListSpareAsync(Cancel)).Length);
    }

    [Fact]
    public async Task A_spare_file_stays_if_a_deployment_has_asked_for_it_meanwhile()
    {
        await StoreAsync("v1", "v2");
        _time.Advance(OwnFiles.Hold);
        var spare = await _first.ListSpareAsync(Cancel);

        await _first.KeepAsync(SumOf("v1"), Cancel);
        Array.ForEach(spare, file => file.Remove());

        Assert.Equal(["v1"], Contents);
    }

    [Fact]
    public async Task After_a_restart_each_finished_file_counts_as_new()
    {
        await StoreAsync("v1");
        File.WriteAllText($"{_root}/first/uploads/running.part", "v");
        _time.Advance(FileCare.Patience);

        Assert.Equal([new StoredFile(SumOf("v1"), 2, TimeSpan.Zero)], new FileStore($"{_root}/first", _time).List());
    }

    [Fact]
    public async Task No_other_user_can_read_an_upload()
    {
        await StoreAsync("v1");

        Assert.Equal(Disk.Private, File.GetUnixFileMode(_first.Store.Location));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(_first.Store.PathOf(SumOf("v1"))));
    }

    [Fact]
    public async Task Damage_that_keeps_the_date_is_found_after_a_minute()
    {
        await StoreAsync("v1");
        string path = _first.Store.PathOf(SumOf("v1"));
        var written = File.GetLastWriteTimeUtc(path);

        Damage("v1");
        File.SetLastWriteTimeUtc(path, written);

        Assert.False(await _first.Store.TryUseAsync(SumOf("v1"), Cancel));
    }

    [Theory]
    [InlineData(4, false, true)]
    [InlineData(5, false, false)]
    [InlineData(1, true, false)]
    public async Task The_check_of_a_large_file_lasts_longer_unless_somebody_reads_it(int minutes, bool isRead, bool isTrusted)
    {
        string large = new('a', 4 << 20);
        await _first.Store.AddAsync(SumOf(large), StreamOf(large), large.Length, Cancel);
        string path = _first.Store.PathOf(SumOf(large));
        var written = File.GetLastWriteTimeUtc(path);
        Damage(large);
        File.SetLastWriteTimeUtc(path, written);

        using var reader = isRead ? await _first.OpenAsync(SumOf(large), Cancel) : null;
        _time.Advance(TimeSpan.FromMinutes(minutes - 1));

        Assert.Equal(isTrusted, await _first.Store.TryUseAsync(SumOf(large), Cancel));
    }

    [Theory]
    [InlineData("v1", false, "v0 v1")]
    [InlineData("v1 v2", false, "v0 v1 v2")]
    [InlineData("v10000", false, "v10000")]
    [InlineData("v10000", true, "v0")]
    public async Task A_member_copies_what_it_lacks_and_makes_room_only_for_a_current_file(string own, bool isCurrent, string expected)
    {
        await StoreAsync(own.Split(' '));
        await _second.StoreAsync(SumOf("v0"), StreamOf("v0"), 2, Cancel);
        _uses = isCurrent ? new([SumOf("v0")], []) : new([], [SumOf("v0")]);
        _time.Advance(OwnFiles.Hold);

        _ = new FileCare(_first, new FakeKeys(_time), new("/fleet"), _time, NullLogger.Instance).RunAsync(Cancel);
        await _time.UntilAwaitedAsync(FileCare.Patience);

        Assert.Equal(expected.Split(' '), Contents);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_unit_file_lets_a_member_copy_its_missing_upload_at_once(bool isStoredBefore)
    {
        await StoreAsync("v1");
        await _second.StoreAsync(SumOf("v2"), StreamOf("v2"), 2, Cancel);
        var (keys, paths) = (new FakeKeys(_time), new RegistryKeys("/fleet"));
        var care = new FileCare(_first, keys, paths, _time, NullLogger.Instance);
        _ = care.RunAsync(Cancel);
        await _time.UntilAwaitedAsync(FileCare.Patience);
        _uses = new([SumOf("v1"), SumOf("v2")], []);
        string unit = RegistryJson.WriteUnit(new("00", TextNaming("v1", "v2")));

        await keys.SetAsync($"{paths.Units}/00", isStoredBefore ? unit : "", new(), Cancel);
        _ = care.WatchAsync(Cancel);
        await keys.SetAsync($"{paths.Units}/01", isStoredBefore ? "" : unit, new(), Cancel);
        await _time.PassAsync(TimeSpan.FromSeconds(2));
        await _time.UntilAwaitedAsync(FileCare.Patience);

        Assert.Equal(["v1", "v2"], Contents);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Each_upload_of_each_file_is_demanded_unless_a_stored_unit_has_it(bool hasUnit)
    {
        await StoreAsync("v1");
        var (job, empty) = (Fleets.Job("web.service"), RegistrySnapshot.Empty);
        var registry = empty with
        {
            Jobs = hasUnit ? empty.Jobs.Add(job.Name, job) : empty.Jobs,
            UnitFiles = empty.UnitFiles.Add(job.Unit.Hash, RegistryJson.WriteUnit(new(job.Unit.Hash, TextNaming("lost")))),
        };
        StoredUnit[] units = [new("01", TextNaming("v1")), new("02", TextNaming("v1", "lost"))];

        string? refusal = await UploadRule.EnforceAsync(Cluster, units, _ => Task.FromResult(registry), Cancel);

        Assert.Equal(hasUnit, refusal is null);
    }

    private static string TextNaming(params string[] contents) =>
        $"[X-Fleet]\n{string.Concat(contents.Select(content => $"Fetch=cluster:{content} sha256:{SumOf(content)}\n"))}";

    private static string SumOf(string content) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(content)));

    private static MemoryStream StreamOf(string content) => new(Encoding.UTF8.GetBytes(content));

    private static async Task AssertRefusedAsync(Task work, string cause) =>
        Assert.Contains(cause, (await Assert.ThrowsAsync<UploadException>(() => work)).Message, StringComparison.Ordinal);

    private OwnFiles Create(string name, Func<OwnFiles> other) => new(
        name, new($"{_root}/{name}", _time), limit: 6, _ => Task.FromResult<IFileHolder[]>([other()]),
        _ => Task.FromResult(_uses ?? throw new TimeoutException("etcd is away")));

    private void Damage(string content)
    {
        File.WriteAllText(_first.Store.PathOf(SumOf(content)), "rot");
        _time.Advance(TimeSpan.FromMinutes(1));
    }

    private async Task StoreAsync(params string[] contents)
    {
        foreach (string content in contents)
        {
            await _first.StoreAsync(SumOf(content), StreamOf(content), content.Length, Cancel);
        }
    }
}
