using Coreutil.Core.Tasks;
using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;
using static Coreutil.Tests.Fleet.Fetching.FetchBench;

namespace Coreutil.Tests.Fleet.Fetching;

public sealed class FetchCacheTests : IDisposable
{
    private readonly FetchBench _bench = new(limit: 100_000);
    private readonly TaskCompletionSource _gate = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public void Dispose() => _bench.Dispose();

    [Fact]
    public void The_directory_depends_on_sums_and_names_alone()
    {
        var a = new FetchItem(new Uri("http://one.example/v1/a"), new string('a', 64));
        var b = new FetchItem(new Uri("http://one.example/b"), new string('b', 64));
        var cache = new FetchCache("/cache", 1, _bench.Time);

        Assert.Equal("/cache/tree-8b23767adf82edc80a55fa89cf52eb7d/files", cache.DirectoryOf([a, b]));
        Assert.Equal(cache.DirectoryOf([a, b]), cache.DirectoryOf([b, a with { Url = new Uri("https://two.example/a?x") }]));
        Assert.NotEqual(cache.DirectoryOf([a]), cache.DirectoryOf([a with { Url = b.Url }]));
        Assert.NotEqual(cache.DirectoryOf([a]), cache.DirectoryOf([a with { Sha256 = b.Sha256 }]));
    }

    [Fact]
    public async Task After_a_restart_a_cached_tree_is_there_at_once()
    {
        var item = _bench.Serve("app", "program");
        await _bench.ProvideAsync(item);

        var again = new FetchCache(_bench.CacheDirectory, 1, _bench.Time).ProvideAsync([item], CancellationToken.None);

        Assert.True(again.IsCompletedSuccessfully);
        Assert.Single(_bench.Requests);
    }

    [Theory]
    [InlineData("rm app", false)]
    [InlineData(": >app", false)]
    [InlineData("rm app; mkdir -p app/below", false)]
    [InlineData("rm app; ln -s /etc/passwd app", false)]
    [InlineData("printf PROGRAM >app", true)]
    [InlineData("chmod -R u+w ../..; rm -r ../../*", false)]
    [InlineData("rm ../size", false)]
    public async Task A_damaged_tree_is_fetched_again(string damage, bool keepsLength)
    {
        var item = _bench.Serve("app", "program");
        string tree = await _bench.ProvideAsync(item);
        await DamageAsync(tree, damage);

        await _bench.Cache.MendAsync([item], readsContent: keepsLength, CancellationToken.None);
        await _bench.Cache.MendAsync([item], readsContent: true, CancellationToken.None);

        Assert.Equal(("program", 1), (File.ReadAllText($"{tree}/app"), _bench.Cache.CountRepairs([item])));
        Assert.Equal(Disk.Readable | Disk.Executable, File.GetUnixFileMode(tree));
    }

    [Theory]
    [InlineData("touch added")]
    [InlineData("rm ../manifest")]
    [InlineData("sed -i s/app/apq/ ../manifest")]
    [InlineData("echo garbage >../manifest")]
    public async Task A_whole_tree_stays_as_it_is_and_gets_its_manifest_back(string change)
    {
        var item = _bench.Serve("app", "program");
        string tree = await _bench.ProvideAsync(item);
        string manifest = File.ReadAllText($"{tree}/../manifest");
        await DamageAsync(tree, change);

        await _bench.Cache.MendAsync([item], readsContent: true, CancellationToken.None);

        Assert.Equal((0, manifest), (_bench.Cache.CountRepairs([item]), File.ReadAllText($"{tree}/../manifest")));
    }

    [Fact]
    public async Task A_repair_keeps_the_directory_that_running_units_have()
    {
        var item = _bench.Serve("app", "program");
        string tree = await _bench.ProvideAsync(item);
        await DamageAsync(tree, "rm app; touch added");

        await _bench.Cache.MendAsync([item], readsContent: false, CancellationToken.None);

        Assert.Equal(["added", "app"], Directory.GetFiles(tree).Select(Path.GetFileName).Order());
    }

    [Fact]
    public async Task Concurrent_calls_download_each_file_once_even_if_the_first_caller_leaves()
    {
        var shared = ServeInTwoParts();
        using var leave = new CancellationTokenSource();
        var first = _bench.Cache.ProvideAsync([shared], leave.Token);
        await UntilRequestedAsync();
        Task[] others = [_bench.ProvideAsync(shared), _bench.ProvideAsync(shared, _bench.Serve("own", "x"))];

        await leave.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first.Soon());
        _gate.SetResult();
        await Task.WhenAll(others);

        Assert.Equal(["/app", "/own"], _bench.Requests);
    }

    [Fact]
    public async Task A_caller_does_not_fail_for_the_url_of_another()
    {
        var good = _bench.Serve("good/app", "ab");
        var failing = _bench.ProvideAsync(_bench.Answer("bad/app", "ab"u8.ToArray(), async client =>
        {
            await _gate.Task;
            await SendAsync(client, "HTTP/1.1 404 Not Found\r\n\r\n");
        }));
        await UntilRequestedAsync();
        var providing = _bench.ProvideAsync(good);

        _gate.SetResult();

        await Assert.ThrowsAsync<FetchException>(() => failing);
        Assert.Equal("ab", File.ReadAllText($"{await providing}/app"));
    }

    [Fact]
    public async Task A_cancelled_download_leaves_nothing_and_the_next_one_succeeds()
    {
        var item = ServeInTwoParts();
        using var leave = new CancellationTokenSource();
        var providing = _bench.Cache.ProvideAsync([item], leave.Token);
        await UntilRequestedAsync();

        await leave.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => providing.Soon());
        Assert.Empty(_bench.Entries);
        _gate.SetResult();
        Assert.Equal("ab", File.ReadAllText($"{await _bench.ProvideAsync(item)}/app"));
    }

    [Fact]
    public async Task A_removed_tree_and_a_damaged_download_are_replaced()
    {
        var item = _bench.Serve("app", "program");
        Disk.Remove(new DirectoryInfo(await _bench.ProvideAsync(item)));
        File.WriteAllText(CacheEntry.DownloadOf(_bench.CacheDirectory, item).Content, "pro");

        Assert.Equal("program", File.ReadAllText($"{await _bench.ProvideAsync(item)}/app"));
    }

    [Fact]
    public async Task A_failure_of_the_disk_is_not_final()
    {
        File.WriteAllText(Path.Join(_bench.Root, "state"), "");

        var failure = await Assert.ThrowsAsync<FetchException>(() => _bench.ProvideAsync(_bench.Serve("app", "program")));

        Assert.False(failure.IsFinal);
        Assert.Contains($"/app: cannot write to {_bench.CacheDirectory}", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Cleaning_creates_no_directory()
    {
        await _bench.Cache.CleanAsync([[_bench.Serve("app", "program")]]);

        Assert.Empty(Directory.GetFileSystemEntries(_bench.Root));
    }

    [Fact]
    public async Task The_least_recently_used_tree_goes_unless_it_is_in_use()
    {
        FetchItem[] items = [.. "abcd".Select(letter => _bench.Serve($"{letter}", new string(letter, 30_000)))];
        foreach (var item in items.Append(items[1]))
        {
            await _bench.ProvideAsync(item);
            _bench.Time.Advance(TimeSpan.FromMinutes(1));
        }

        await _bench.Cache.CleanAsync([[items[0]]]);
        Assert.Equal([true, true, false, true], items.Select(_bench.Has));

        await new FetchCache(_bench.CacheDirectory, 1, _bench.Time).CleanAsync([[items[0]]]);
        Assert.Equal([true, false, false, false], items.Select(_bench.Has));
    }

    [Fact]
    public async Task An_entry_goes_30_days_after_its_unit()
    {
        var item = _bench.Serve("app", "program");
        await _bench.ProvideAsync(item);
        _bench.Time.Advance(TimeSpan.FromDays(100));
        await _bench.Cache.CleanAsync([[item]]);

        _bench.Time.Advance(TimeSpan.FromDays(29));
        await _bench.Cache.CleanAsync([]);
        Assert.True(_bench.Has(item));

        _bench.Time.Advance(TimeSpan.FromDays(1));
        await _bench.Cache.CleanAsync([]);
        Assert.Empty(_bench.Entries);
    }

    [Fact]
    public async Task Cleaning_removes_leftovers_but_nothing_foreign()
    {
        string foreign = Directory.CreateDirectory($"{_bench.CacheDirectory}/work-notes").FullName;
        string leftover = Directory.CreateDirectory(CacheEntry.NewWork(_bench.CacheDirectory).Content).FullName;
        File.WriteAllText($"{foreign}/file", "");
        File.CreateSymbolicLink($"{leftover}/link", foreign);
        File.SetUnixFileMode(leftover, Disk.Readable | Disk.Executable);

        await _bench.Cache.CleanAsync([]);

        Assert.Equal(["work-notes"], _bench.Entries);
        Assert.True(File.Exists($"{foreign}/file"));
    }

    [Fact]
    public async Task Cleaning_spares_what_is_being_provided()
    {
        var providing = _bench.ProvideAsync(_bench.Serve("first", "x"), ServeInTwoParts());
        await UntilRequestedAsync();
        _bench.Time.DateError = TimeSpan.FromDays(31);

        await _bench.Cache.CleanAsync([]);
        _gate.SetResult();

        Assert.Equal(2, Directory.GetFiles(await providing).Length);
    }

    [Fact]
    public async Task A_tree_that_is_asked_for_while_a_cleaning_runs_stays()
    {
        var item = _bench.Serve("app", "program");
        await _bench.ProvideAsync(item);
        var crowded = new FetchCache(_bench.CacheDirectory, 1, _bench.Time);

        // The second cleaning waits for its turn, so the request nearly always comes before it.
        var cleanings = Task.WhenAll(crowded.CleanAsync([[item]]), crowded.CleanAsync([]));
        var providing = crowded.ProvideAsync([item], TestContext.Current.CancellationToken);
        bool wasCached = providing.IsCompletedSuccessfully;
        await Task.WhenAll(cleanings, providing.EndAsync());

        Assert.Equal(wasCached, _bench.Has(item));
    }

    private static Task<string> DamageAsync(string tree, string commands) =>
        new FileTools(TimeProvider.System, CancellationToken.None).RunAsync("sh", "-ec", $"cd {tree}; chmod u+w . app; {commands}");

    private Task UntilRequestedAsync() => Eventually.IsTrueAsync(
        () => _bench.Requests.Any(path => path.EndsWith("/app", StringComparison.Ordinal)), "the server got no request");

    private FetchItem ServeInTwoParts() => _bench.Answer("app", "ab"u8.ToArray(), async client =>
    {
        await SendAsync(client, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\na");
        await _gate.Task;
        await SendAsync(client, "b");
    });
}
