using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Tests.Fleet.Backups;

// docs/reference/data-backups.md, "Where the data ends".
public sealed class DataBoundsTests : IDisposable
{
    private static readonly DataTask _move = new("1", DataAction.Backup, "db.service", ["state:db"])
    {
        Bounds = new() { IsGuarded = true },
    };

    private static readonly ManifestEntry[] _shop = [new("state:shop-db", "db", 1, 1), new("state:shop-wal", "wal", 1, 1)];
    private readonly ScriptedRestic _store = new();
    private readonly FileTools _files = new(TimeProvider.System, TestContext.Current.CancellationToken);

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData("/etc/passwd", "refused")]
    [InlineData("../../../../../../../etc", "refused")]
    [InlineData("/usr/bin/env", "named")]
    [InlineData("/var/log", "named")]
    [InlineData("/run/db.sock", "named")]
    [InlineData("/srv/nothing-there", "named")]
    [InlineData("file", "covered")]
    [InlineData("/var/lib/db/file", "covered")]
    public async Task Each_link_that_leads_out_is_named_and_only_one_to_data_hinders_a_move(string target, string expected)
    {
        File.CreateSymbolicLink($"{_store.Data}/link", target);

        Assert.Equal(expected, await JudgeAsync(_store.OrderOf(_move), "db/link"));
    }

    [Theory]
    [InlineData("/etc", "refused")]
    [InlineData("/var/log/db", "named")]
    [InlineData("/var/lib/db/uploads", "covered")]
    public async Task So_is_a_writable_path(string path, string expected) => Assert.Equal(
        expected, await JudgeAsync(_store.OrderOf(_move with { Bounds = _move.Bounds with { WritablePaths = [path] } }), path));

    [Theory]
    [InlineData("/etc", "refused")]
    [InlineData(null, "named")]
    public async Task So_is_a_volume_of_the_image(string? files, string expected) =>
        Assert.Equal(expected, await JudgeAsync(_store.OrderOf(_move) with { ImageVolumes = new() { ["/data"] = files } }, "volume /data"));

    [Fact]
    public async Task The_link_of_a_container_does_not_lead_to_the_machine()
    {
        File.CreateSymbolicLink($"{_store.Data}/link", "/etc/passwd");
        var bounds = _move.Bounds with { Container = new(new() { ["/data"] = "state:db" }, DiscardsVolumes: false) };

        Assert.Equal("named", await JudgeAsync(_store.OrderOf(_move with { Bounds = bounds }), "/data/link"));
    }

    [Fact]
    public async Task Files_on_the_target_hinder_a_move_unless_they_are_an_older_copy()
    {
        var check = _store.OrderOf(_move with { Action = DataAction.Check, Bounds = _move.Bounds with { NewData = ["state:db"] } });
        Assert.Matches("files that fleet does not know", (await _store.WorkAsync(check)).Error);

        await _store.WorkAsync(_store.OrderOf(_move));

        Assert.Matches("has no snapshot", (await _store.WorkAsync(check)).Error);
    }

    [Fact]
    public async Task One_emptied_directory_is_saved_with_a_warning()
    {
        string uploads = Directory.CreateDirectory($"{_store.Root}/up").FullName;
        var order = _store.OrderOf(_move with { Data = ["state:db", "state:up"] }) with { Paths = [_store.Data, uploads] };
        File.Copy($"{_store.Data}/file", $"{uploads}/file");
        _store.Lists((await _store.WorkAsync(order)).Snapshot! with { Id = "00000001" });
        File.Delete($"{uploads}/file");

        Assert.Matches("state:up has been emptied: .* --snapshot 00000001", (await _store.WorkAsync(order)).Warnings[^1]);
    }

    [Theory]
    [InlineData("trial", "state:trial-wal state:trial-db")]
    [InlineData("pr-7", "volume:pr-7-wal state:other")]
    [InlineData(null, "state:wal state:db")]
    public void Directories_go_together_without_the_prefix_of_their_application(string? app, string data) => Assert.Equal(
        _shop.Reverse(), new Manifest("shop-db.service", 1, "", true, _shop).Match(_move with { App = app, Data = data.Split() }));

    [Theory]
    [InlineData("/var/lib/shop-wal/log", "/var/lib/trial-wal/log")]
    [InlineData("/var/lib/private/shop-wal", "/var/lib/trial-wal")]
    [InlineData("../shop-wal", "/var/lib/trial-wal")]
    [InlineData("../shop-db/file", "/var/lib/trial-db/file")]
    [InlineData("file", "file")]
    [InlineData("/usr/bin/python3", "/usr/bin/python3")]
    [InlineData("/var/lib/shop-wal2", null)]
    public async Task No_link_of_a_copy_leads_to_its_source(string target, string? expected)
    {
        File.CreateSymbolicLink($"{_store.Data}/link", target);

        string[] warnings = await DetachAsync(starts: true);

        Assert.Equal((expected, expected is null ? 1 : 0), (new FileInfo($"{_store.Data}/link").LinkTarget, warnings.Length));
    }

    [Fact]
    public async Task A_copy_does_not_start_with_the_settings_or_the_process_of_its_source()
    {
        File.WriteAllText($"{_store.Data}/server.pid", $"{Environment.ProcessId}\n");
        File.WriteAllText($"{_store.Data}/app.ini", "# log = /var/lib/shop-wal\nother = /var/lib/shop-wall\n");
        File.WriteAllText($"{_store.Data}/server.log", "opened /var/lib/shop-wal\n");
        Assert.Empty(await DetachAsync(starts: true));
        Assert.False(File.Exists($"{_store.Data}/server.pid"));

        File.AppendAllText($"{_store.Data}/app.ini", "log = /var/lib/shop-wal\n");
        File.WriteAllText($"{_store.Data}/config", """{"color":"#fff","dir":"\/var\/lib\/shop-db"}""");

        await ScriptedRestic.FailsAsync(DetachAsync(starts: true), "in app.ini, config of .* could write there: stop");
        Assert.Matches("correct that before the start", Assert.Single(await DetachAsync(starts: false)));
    }

    [Fact]
    public async Task The_copy_of_a_container_keeps_the_links_that_lead_into_its_image()
    {
        File.CreateSymbolicLink($"{_store.Data}/link", "/var/lib/plugins");

        Assert.Empty(await DetachAsync(starts: true, new([], DiscardsVolumes: false)));

        Assert.Equal("/var/lib/plugins", new FileInfo($"{_store.Data}/link").LinkTarget);
    }

    private Task<string[]> DetachAsync(bool starts, ContainerBounds? container = null)
    {
        var task = _move with { Data = ["state:trial-db", "state:trial-wal"], Source = "shop-db.service", Copy = new(true, starts) };
        task = task with { Bounds = task.Bounds with { Container = container } };
        return new Detaching(_store.OrderOf(task) with { Paths = ["/a", "/b"] }, _shop, _files).RunAsync(_shop[0], _store.Data);
    }

    private async Task<string> JudgeAsync(WorkOrder move, string name)
    {
        var result = await _store.WorkAsync(move);
        if (result.Error is null)
        {
            Assert.Null(result.Gap);
            return result.Notes.Any(note => note.Contains(name, StringComparison.Ordinal)) ? "named" : "covered";
        }

        var backup = move.Task with { Bounds = move.Task.Bounds with { IsGuarded = false } };
        Assert.Matches($"would leave behind .*{name}.* --force", result.Error);
        var saved = await _store.WorkAsync(move with { Task = backup });
        Assert.Matches($"leaves out .*{name}", saved.Warnings[^1]);
        Assert.NotNull(saved.Snapshot);
        Assert.Matches($"^the snapshot lacks .*{name}.* add BackupOmit=/", saved.Gap);

        var omitting = move.Task with { Bounds = move.Task.Bounds with { OmittedPaths = [saved.Gap!.Split("BackupOmit=")[^1]] } };
        Assert.True(await _store.WorkAsync(move with { Task = omitting }) is { Error: null, Gap: null, Notes: [_] });
        return "refused";
    }
}
