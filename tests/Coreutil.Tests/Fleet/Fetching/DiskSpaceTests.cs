using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Fetching.Uploads;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Tests.Fleet.Fetching;

// docs/reference/fetch.md, "A full disk". Each version has one block, and takes three: its upload, its download and its tree.
public sealed class DiskSpaceTests : IDisposable
{
    private const int Block = 4096;

    private readonly FetchBench _bench;
    private readonly DiskSpace _space;
    private readonly OwnFiles _uploads;
    private FileUses? _uses = new([], []);
    private long _capacity = 1L << 40;
    private bool _hasTwoDisks;

    public DiskSpaceTests()
    {
        _space = new() { Measure = Measure };
        _bench = new(space: _space);
        _uploads = new(
            "own", new(_bench.Root, _bench.Time) { Space = _space }, ulong.MaxValue, _ => Task.FromResult<IFileHolder[]>([]),
            _ => Task.FromResult(_uses ?? throw new TimeoutException("etcd is away")));
        _space.Add(_uploads.Store.Location, _uploads.ListSpareAsync);
        _space.Add(_bench.CacheDirectory, _ => Task.FromResult(_bench.Cache.ListSpare()));
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    /// <summary>The versions that are left as downloads, trees and uploads.</summary>
    private string Left => $"{VersionsIn("/download-")}|{VersionsIn("/tree-")}|{VersionsIn("/uploads/")}";

    private IEnumerable<FileInfo> Files =>
        new DirectoryInfo(_bench.Root).GetFiles("*", SearchOption.AllDirectories).Where(file => file.Length >= Block);

    public void Dispose() => _bench.Dispose();

    [Theory]
    [InlineData(3, "|123|1234")]
    [InlineData(4, "|23|1234")]
    [InlineData(6, "|3|234")]
    [InlineData(7, "|3|34")]
    public async Task An_upload_takes_the_room_of_downloads_then_of_old_trees_and_then_of_old_uploads(int blocks, string left)
    {
        await FillAsync();

        await UploadAsync('4', blocks);

        Assert.Equal(left, Left);
    }

    [Fact]
    public async Task An_upload_that_cannot_fit_removes_nothing()
    {
        await FillAsync();

        await Assert.ThrowsAsync<UploadException>(() => UploadAsync('4', blocks: 20));

        Assert.Equal("123|123|123", Left);
    }

    [Fact]
    public async Task A_download_makes_room_and_its_tree_stays_before_its_unit_is_loaded()
    {
        await FillAsync();

        await _bench.ProvideAsync(Serve('4'));
        await _bench.ProvideAsync(Serve('5'));

        Assert.Equal("5|345|3", Left);
    }

    [Fact]
    public async Task Files_give_way_to_other_programs_but_uploads_only_while_etcd_answers()
    {
        await FillAsync();
        var uses = _uses;
        (_capacity, _uses) = (DiskSpace.Reserve, null);
        _ = _space.RunAsync(_bench.Time, Cancel);

        await PassIntervalAsync();
        Assert.Equal("|3|123", Left);

        _uses = uses;
        await PassIntervalAsync();
        Assert.Equal("|3|3", Left);
    }

    [Fact]
    public async Task Files_on_another_disk_stay()
    {
        await FillAsync();
        _hasTwoDisks = true;

        await UploadAsync('4');

        Assert.Equal("123|123|234", Left);
    }

    [Fact]
    public async Task A_new_upload_stays_and_so_do_all_trees_until_the_agent_has_named_its_units()
    {
        await UploadAsync('1');
        await _bench.ProvideAsync(Serve('1'));
        _capacity = DiskSpace.Reserve;

        await _bench.ProvideAsync(Serve('2'));

        Assert.Equal("12|12|1", Left);
    }

    [Fact]
    public async Task A_long_transfer_makes_room_again_when_the_disk_has_filled()
    {
        await FillAsync();
        _capacity = 1L << 40;
        var announce = _space.BeginTransfer($"{_bench.CacheDirectory}/not/yet", Cancel);
        await announce(Block);
        await announce(DiskSpace.Step);
        Assert.Equal("123|123|123", Left);

        _capacity = DiskSpace.Reserve;
        await announce(Block);

        Assert.Equal("|3|3", Left);
    }

    [Fact]
    public async Task A_download_that_cannot_fit_removes_nothing()
    {
        await FillAsync();

        await _space.BeginTransfer(_bench.CacheDirectory, Cancel)(2 * _capacity);

        Assert.Equal("123|123|123", Left);
    }

    [Fact]
    public async Task Each_of_two_disks_gets_its_reserve_back()
    {
        await FillAsync();
        (_capacity, _hasTwoDisks) = (DiskSpace.Reserve, true);
        _ = _space.RunAsync(_bench.Time, Cancel);

        await PassIntervalAsync();

        Assert.Equal("|3|3", Left);
    }

    [Fact]
    public async Task A_broken_disk_does_not_end_the_watch()
    {
        await FillAsync();
        _capacity = DiskSpace.Reserve;
        _space.Add(_bench.Root, _ => throw new IOException("broken"));
        var watching = _space.RunAsync(_bench.Time, Cancel);

        await PassIntervalAsync();

        Assert.False(watching.IsCompleted);
    }

    private DiskSize Measure(string directory) =>
        new(_hasTwoDisks && directory == _bench.CacheDirectory ? 1 : _capacity, _capacity - Files.Sum(file => file.Length));

    private string VersionsIn(string place) => string.Concat(Files.Select(file => file.FullName)
        .Where(path => path.Contains(place, StringComparison.Ordinal)).Select(path => File.ReadAllText(path)[0]).Order());

    private FetchItem Serve(char version, int blocks = 1) => _bench.Serve($"v{version}", new string(version, blocks * Block));

    private Task UploadAsync(char version, int blocks = 1) => _uploads.StoreAsync(
        Serve(version, blocks).Sha256, new MemoryStream([.. Enumerable.Repeat((byte)version, blocks * Block)]), blocks * Block, Cancel);

    private async Task PassIntervalAsync()
    {
        await _bench.Time.PassAsync(DiskSpace.Interval);
        await _bench.Time.UntilAwaitedAsync(DiskSpace.Interval);
    }

    /// <summary>Deploys three versions, after which only the reserve is free.</summary>
    private async Task FillAsync()
    {
        foreach (char version in "123")
        {
            await UploadAsync(version);
            await _bench.ProvideAsync(Serve(version));
            await _bench.Cache.CleanAsync([[Serve(version)]]);
            _uses = new([Serve(version).Sha256], [.. _uses!.Current, .. _uses.Earlier]);
            _bench.Time.Advance(OwnFiles.Hold);
        }

        _capacity = DiskSpace.Reserve + (9 * Block);
    }
}
