using Coreutil.Confd.Backends;
using Coreutil.Confd.Settings;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Confd.Backends;

public sealed class FileBackendTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("keys").FullName;
    private readonly SteppedTime _time = new();
    private readonly List<string> _warnings = [];

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task Later_files_override_earlier_ones_and_a_directory_stands_for_its_filtered_files()
    {
        Write("a.yml", "x: 1\nw: 1");
        Write("d/a.yml", "x: 2\nz: 2");
        Write("d/deep/b.yml", "z: 3");
        Write("d/c.txt", "x: 9");
        using var backend = Open("?.yml", "a.yml", "d");

        Assert.Equal("/w=1 /x=2 /z=3", await ReadAsync(backend, "/"));
        Assert.Equal("/w=1", await ReadAsync(backend, "/w"));
    }

    [Fact]
    public async Task A_missing_or_invalid_file_fails_the_resource()
    {
        Write("list.yml", "- 1");
        using var missing = Open("*", "none.yml");
        using var malformed = Open("*", "list.yml");

        Assert.Equal($"stat {_directory}/none.yml: no such file or directory", (await Assert.ThrowsAsync<ConfdException>(() => ReadAsync(missing, "/"))).Message);
        Assert.Equal(
            $"{_directory}/list.yml: yaml: line 1: the top level is no map of keys",
            (await Assert.ThrowsAsync<ConfdException>(() => ReadAsync(malformed, "/"))).Message);
    }

    [Fact]
    public async Task A_watch_checks_the_files_every_few_seconds()
    {
        using var backend = Open("*", "none/a.yml");
        await using var watch = new WatchReader(backend, "/", _time);
        Assert.Equal(new BackendChange(null), await watch.NextAsync());

        for (int looks = 0; looks < 3; looks++)
        {
            _ = watch.Next;
            await _time.PassAsync(TimeSpan.FromSeconds(5));
            Assert.Equal(new BackendChange(null), await watch.NextAsync());
        }
    }

    [Fact]
    public async Task A_watch_reports_an_edit_at_once()
    {
        Write("a.yml", "x: 1");
        using var backend = Open("*", "a.yml");
        await using var watch = new WatchReader(backend, "/", _time);
        await watch.NextAsync();

        for (int edits = 0; edits < 2; edits++)
        {
            _ = watch.Next;
            Write("a.yml", $"x: {edits}");
            Assert.Equal(new BackendChange(null), await watch.NextAsync());
        }
    }

    // The kernel sends one notification for a new directory, but several for a written file.
    [Fact]
    public async Task A_notification_is_reported_once()
    {
        using var backend = Open("*", "");
        await using var watch = new WatchReader(backend, "/", _time);
        await watch.NextAsync();

        _ = watch.Next;
        Directory.CreateDirectory(Path.Combine(_directory, "d"));
        await watch.NextAsync();

        _ = watch.Next;
        await _time.UntilAwaitedAsync(TimeSpan.FromSeconds(5));
        Assert.Equal([TimeSpan.FromSeconds(5)], _time.Awaited);
    }

    [Fact]
    public async Task A_file_gives_the_same_keys_however_it_is_saved()
    {
        using var backend = Open("*", "a.yml");
        foreach (var (name, bytes) in SavedText.VariantsOf("pem: |\n  one\n  two\nlist:\n- \"x\n  z\"\nport: 80 # web\n"))
        {
            File.WriteAllBytes(Path.Combine(_directory, "a.yml"), bytes);

            Assert.Equal((name, "/list/0=x z /pem=one\ntwo\n /port=80"), (name, await ReadAsync(backend, "/")));
        }

        Assert.Empty(_warnings);
    }

    [Fact]
    public async Task A_file_is_parsed_once_for_each_of_its_versions()
    {
        using var backend = Open("*", "a.yml");
        foreach (string version in (string[])["1", "1", "2", "2"])
        {
            Write("a.yml", $"x: {version}\n---\nw: 1");
            Assert.Equal($"/x={version}", await ReadAsync(backend, "/"));
        }

        Assert.Equal(2, _warnings.Count);
    }

    [Fact]
    public async Task A_line_that_is_no_UTF8_is_named()
    {
        File.WriteAllBytes(Path.Combine(_directory, "a.yml"), [.. "x: 1\nw: caf"u8, 0xE9]);
        using var backend = Open("*", "a.yml");
        await ReadAsync(backend, "/");

        Assert.StartsWith($"{_directory}/a.yml:2: this line is not UTF-8", Assert.Single(_warnings), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(0, "/x=2")]
    [InlineData(300_000, "/x=1")]
    public async Task The_resources_of_a_pass_share_the_reading_of_large_files_for_a_second(int padding, string secondResult)
    {
        using var backend = Open("*", "a.yml");
        Task<string> EditAndReadAsync(int value, object pass)
        {
            Write("a.yml", $"x: {value} #{new string('-', padding)}");
            return ReadAsync(backend, "/", pass);
        }

        var (first, second) = (new object(), new object());
        Assert.Equal("/x=1", await EditAndReadAsync(1, first));
        Assert.Equal(secondResult, await EditAndReadAsync(2, first));
        Assert.Equal("/x=3", await EditAndReadAsync(3, second));
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal("/x=4", await EditAndReadAsync(4, second));
    }

    [Fact]
    public async Task A_notification_ends_the_sharing_of_a_reading()
    {
        Write("d/large.yml", $"#{new string('-', 300_000)}");
        Write("new.yml", "x: 1");
        using var backend = Open("*", "d");
        await using var watch = new WatchReader(backend, "/", _time);
        await watch.NextAsync();
        Assert.Equal("", await ReadAsync(backend, "/"));

        File.Move(Path.Combine(_directory, "new.yml"), Path.Combine(_directory, "d/new.yml"));
        await watch.NextAsync();

        Assert.Equal("/x=1", await ReadAsync(backend, "/"));
    }

    [Fact]
    public async Task More_watches_than_Linux_has_watchers_all_report_an_edit()
    {
        using var backend = Open("*", "");
        WatchReader[] watches = [.. Enumerable.Range(0, 200).Select(number => new WatchReader(backend, $"/{number}", _time))];
        await Task.WhenAll(watches.Select(watch => watch.NextAsync()));
        await watches[0].DisposeAsync();

        Write("a.yml", "x: 1");

        foreach (var watch in watches[1..])
        {
            Assert.Equal(new BackendChange(null), await watch.NextAsync());
            await watch.DisposeAsync();
        }
    }

    [Fact]
    [SlowTest]
    public async Task A_file_of_20_MB_is_read_to_its_end()
    {
        var entries = Enumerable.Range(0, 20_000).Select(number => $"\"{number}\": \"{new string('v', 1000)}\"");
        string text = "{" + string.Join(",\n", entries) + "}";
        await File.WriteAllTextAsync(Path.Combine(_directory, "keys.json"), text, TestContext.Current.CancellationToken);
        using var backend = Open("*", "");

        Assert.Equal("/19999=" + new string('v', 1000), await ReadAsync(backend, "/19999"));
    }

    [Fact]
    public async Task Files_past_the_limit_in_all_are_refused()
    {
        foreach (string name in (string[])["a.yml", "b.yml"])
        {
            using var file = File.Create(Path.Combine(_directory, name));
            file.SetLength(name == "a.yml" ? 1 : 256 << 20);
        }

        using var backend = Open("*", "");

        Assert.Equal(
            $"{_directory}/b.yml: the files of -file are larger than the limit of 256 MiB in all",
            (await Assert.ThrowsAsync<ConfdException>(() => ReadAsync(backend, "/"))).Message);
    }

    [Theory]
    [InlineData(false, "")]
    [InlineData(true, "/app/ssl=on")]
    public async Task A_key_may_end_with_a_star_in_the_forks_form(bool isForkForm, string expected)
    {
        Write("a.yml", "app: {ssl: on}\nother: 1");
        using var backend = new FileBackend(Settings("a.yml") with { IsForkForm = isForkForm }, _time, _warnings.Add);

        Assert.Equal(expected, await ReadAsync(backend, "/app/*"));
    }

    private void Write(string name, string text)
    {
        string path = Path.Combine(_directory, name);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
    }

    private ConfdSettings Settings(params string[] files) =>
        new() { Files = [.. files.Select(file => Path.Combine(_directory, file))], Environment = [] };

    private FileBackend Open(string filter, params string[] files) => new(Settings(files) with { Filter = filter }, _time, _warnings.Add);

    private static async Task<string> ReadAsync(FileBackend backend, string key, object? pass = null)
    {
        var pairs = await backend.GetValuesAsync(new KeyRequest([key]) { Pass = pass }, CancellationToken.None);
        return string.Join(' ', pairs.Select(pair => $"{pair.Key}={pair.Value}").Order(StringComparer.Ordinal));
    }
}
