using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Previews;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Fleet.Registry;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Previews;

// docs/reference/previews.md, "What its end deletes", with real directories. Each step has a new fleetd.
public sealed class PreviewDataTests : IDisposable
{
    private const string Own = "[Service]\nStateDirectory=apps/pr";

    private readonly string _root = Directory.CreateTempSubdirectory("previews").FullName;
    private readonly FakeKeys _keys = new(TimeProvider.System);
    private readonly RegistryKeys _layout = new("/fleet");
    private readonly List<UnitPlaces> _loaded = [];
    private Assignment _orders = new(IsStandby: false, []);

    public PreviewDataTests() => Directory.CreateDirectory($"{_root}/var/lib/private");

    private string Data => $"{_root}/var/lib/apps/pr";

    private PreviewData Machine => new(
        new(() => throw new IOException("no engine"), "m1", TimeProvider.System, _root), $"{_root}/claims", _keys, _layout, "m1",
        TimeProvider.System, NullLogger.Instance)
    {
        ListLoaded = () => _loaded,
        OnDeleted = _ => { },
        Orders = _orders,
    };

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public async Task Data_goes_only_after_the_end_and_the_unload()
    {
        await LoadAsync("pr.service", Own, "first");
        Unload();
        await SweepAsync();
        Assert.True(Path.Exists(Data));
        await LoadAsync("pr.service", Own, "first");
        await WriteAsync("first", hasEnded: true);
        await SweepAsync();
        Assert.True(Path.Exists(Data));

        Unload();
        await SweepAsync();

        Assert.Equal([$"{_root}/var/lib/private"], Directory.GetFileSystemEntries($"{_root}/var/lib"));
        Assert.Empty(await _keys.ListFilesAsync(_layout.Previews, CancellationToken.None));
    }

    [Theory]
    [InlineData("var/lib/apps/pr")]
    [InlineData("var/lib/private/apps/pr")]
    public async Task A_directory_from_before_stays(string path)
    {
        Directory.CreateDirectory($"{_root}/{path}");
        await LoadAsync("pr.service", Own, "first");

        await EndAsync();

        Assert.True(Path.Exists($"{_root}/{path}"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Another_directory_or_a_link_with_the_same_name_stays(bool isLink)
    {
        await LoadAsync("pr.service", Own, "first");
        Directory.Move(Data, $"{_root}/moved");

        // Times of birth advance with the kernel's ticks.
        await Task.Delay(20, TestContext.Current.CancellationToken);
        _ = isLink ? Directory.CreateSymbolicLink(Data, $"{_root}/moved") : Directory.CreateDirectory(Data);
        await EndAsync();

        Assert.True(Path.Exists(Data) && Path.Exists($"{_root}/moved"));
    }

    [Theory]
    [InlineData("[Service]\nStateDirectory=apps", null)]
    [InlineData("[Service]\nStateDirectory=apps/pr/inner", "second")]
    [InlineData("[Service]\nReadWritePaths=/var/lib/apps/pr", null)]
    [InlineData("[X-Fleet-Container]\nVolume=/var/lib/apps/pr:/data:ro", null)]
    public async Task Data_that_another_unit_has_used_stays(string text, string? preview)
    {
        await LoadAsync("pr.service", Own, "first");
        await LoadAsync("other.service", text, preview);

        await EndAsync();

        Assert.True(Path.Exists(Data));
    }

    [Theory]
    [InlineData("[X-Fleet-Container]\nVolume=/var/lib/apps/pr:/data")]
    [InlineData("[Service]\nStateDirectory=../lib/apps/pr")]
    [InlineData("[Service]\nStateDirectory=used/pr")]
    public async Task A_bind_mount_and_a_place_in_foreign_data_are_not_claimed(string text)
    {
        await LoadAsync("other.service", "[Service]\nStateDirectory=used", preview: null);
        await LoadAsync("pr.service", text, "first");

        Assert.False(File.Exists($"{_root}/claims"));
    }

    [Fact]
    public async Task Data_stays_after_never_even_if_a_restore_brings_the_preview_back()
    {
        await LoadAsync("pr.service", Own, "first");
        await _keys.DeleteAsync(_layout.AppRecord("first"), new(), CancellationToken.None);
        await SweepAsync();

        await EndAsync();

        Assert.True(Path.Exists(Data));
    }

    [Fact]
    public async Task The_next_preview_on_a_returned_machine_starts_empty_and_keeps_its_data()
    {
        await LoadAsync("pr.service", Own, "first");
        Directory.CreateDirectory($"{Data}/old");
        await WriteAsync("first", hasEnded: true);
        Unload();

        await LoadAsync("pr.service", Own, "second");
        await EndAsync();

        Assert.Empty(Directory.GetFileSystemEntries(Data));
    }

    [Fact]
    public async Task A_unit_that_has_passed_to_the_next_application_without_a_stop_keeps_its_data()
    {
        await LoadAsync("pr.service", Own, "first");
        await WriteAsync("first", hasEnded: true);
        _orders = _orders with { Previews = _orders.Previews.Clear() };
        await SweepAsync();

        await EndAsync();

        Assert.True(Path.Exists(Data));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Restored_files_go_with_the_preview_and_so_do_those_that_were_set_aside(bool wasLoaded)
    {
        await (wasLoaded ? LoadAsync("pr.service", Own, "first") : WriteAsync("first", hasEnded: false));

        await RestoreAsync();
        await RestoreAsync();
        await EndAsync();

        Assert.False(Path.Exists(Data) || Path.Exists(FileTools.SideOf(Data)));
    }

    [Fact]
    public async Task A_restore_claims_no_directory_from_before()
    {
        Directory.CreateDirectory(Data);
        await LoadAsync("pr.service", Own, "first");

        await RestoreAsync();
        await EndAsync();

        Assert.True(Path.Exists(Data));
        Assert.Single(FileTools.ListAside(Data));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Data_that_is_set_aside_leaves_its_place_empty_and_goes_with_the_preview(bool isSweptFirst)
    {
        await LoadAsync("pr.service", Own, "first");
        Directory.CreateDirectory($"{Data}/rows");
        await WriteAsync("first", hasEnded: false, aside: "state:aside");
        await Assert.ThrowsAsync<IOException>(() => LoadAsync("shop.service", Own, preview: null));
        Unload();

        await (isSweptFirst ? SweepAsync() : Task.CompletedTask);
        Assert.Equal(isSweptFirst, Path.Exists($"{_root}/var/lib/aside/rows"));
        await LoadAsync("shop.service", Own, preview: null);
        Assert.Equal((false, true), (Path.Exists(Data), Path.Exists($"{_root}/var/lib/aside/rows")));

        Directory.CreateDirectory(Data);
        await EndAsync();

        Assert.Equal((true, false), (Path.Exists(Data), Path.Exists($"{_root}/var/lib/aside")));
    }

    [Fact]
    public async Task The_directory_of_a_dynamic_user_is_set_aside_without_its_link()
    {
        await LoadAsync("pr.service", Own, "first");
        Directory.CreateDirectory($"{_root}/var/lib/private/apps");
        Directory.Move(Data, $"{_root}/var/lib/private/apps/pr");
        Directory.CreateSymbolicLink(Data, $"{_root}/var/lib/private/apps/pr");
        await WriteAsync("first", hasEnded: false, aside: "state:aside");
        Unload();

        await SweepAsync();

        string[] left = Directory.GetFileSystemEntries($"{_root}/var/lib", "*", SearchOption.AllDirectories);
        Assert.Equal([$"{_root}/var/lib/private", $"{_root}/var/lib/private/aside"], left);
    }

    [Fact]
    public async Task A_preview_that_names_the_new_place_finds_its_files_on_a_machine_that_was_away()
    {
        await LoadAsync("pr.service", Own, "first");
        Directory.CreateDirectory($"{Data}/rows");
        await WriteAsync("first", hasEnded: false, aside: "state:aside");
        Unload();
        _orders = _orders with { Previews = _orders.Previews.Add("pr.service", "first") };

        await Machine.PrepareAsync(UnitPlaces.Of("pr.service", "[Service]\nStateDirectory=aside", []), CancellationToken.None);

        Assert.True(Path.Exists($"{_root}/var/lib/aside/rows"));
    }

    private async Task RestoreAsync()
    {
        var task = new DataTask("1", DataAction.Download, "pr.service", ["state:apps/pr"]) { Preview = "first" };
        await Machine.ClaimRestoredAsync(task, CancellationToken.None);
        Directory.CreateDirectory(Installing.StagedOf(Data));
        await Machine.ClaimRestoredAsync(task with { Action = DataAction.Install }, CancellationToken.None);
        Directory.Move(Data, $"{FileTools.SideOf(Data)}/{FileTools.AsidePrefix}{Guid.NewGuid():N}");
        Directory.Move(Installing.StagedOf(Data), Data);
    }

    private async Task LoadAsync(string unit, string text, string? preview)
    {
        _orders = _orders with { Units = _orders.Units.Add(new(unit, "hash", TargetState.Launched)) };
        if (preview is not null)
        {
            await WriteAsync(preview, hasEnded: false);
            _orders = _orders with { Previews = _orders.Previews.Add(unit, preview) };
        }

        var places = UnitPlaces.Of(unit, text, []);
        await Machine.PrepareAsync(places, CancellationToken.None);
        _loaded.Add(places);
    }

    private void Unload()
    {
        _loaded.Clear();
        _orders = new(IsStandby: false, []);
    }

    private async Task EndAsync()
    {
        await WriteAsync("first", hasEnded: true);
        Unload();
        await SweepAsync();
    }

    private Task SweepAsync() => Machine.SweepAsync(CancellationToken.None);

    private async Task WriteAsync(string id, bool hasEnded, string? aside = null)
    {
        var preview = new Preview(id, "pr", TimeSpan.FromHours(1), [], [])
        {
            Ended = hasEnded ? DateTimeOffset.UnixEpoch : null,
            Aside = aside is null ? null : new() { ["state:apps/pr"] = aside },
        };
        string? record = OperationJson.WriteApp(new(id, id) { Previews = [preview] });
        await _keys.SetAsync(_layout.AppRecord(id), record, new(), CancellationToken.None);
    }
}
