using System.Collections.Immutable;
using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Backups;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Previews;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleet.Supplies;
using Coreutil.Tests.Fleet.Images;

namespace Coreutil.Tests.Fleet.Agent;

// docs/reference/previews.md: a hung engine or disk delays only the unit whose data it has.
public sealed class SlowDataTests : IDataWorker, IAsyncDisposable
{
    private const string WithVolume = "[X-Fleet-Container]\nVolume=files:/data\n";
    private const string WithDirectory = "[Service]\nStateDirectory=other\n";
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(1);

    private readonly FakeMachine _machine = new();
    private readonly FakeEngine _engine = new();
    private readonly TaskCompletionSource<PlaceSight?> _sight = new();
    private readonly TaskCompletionSource _woken = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskFailures _failures;
    private readonly PreviewData _previews;
    private readonly UnitFiles _files;
    private Assignment _orders = new(IsStandby: false, []);

    public SlowDataTests()
    {
        var (time, root) = (_machine.Time, _engine.Root);
        var credentials = new CredentialFiles($"{root}/credentials", new StoredSecrets(keys: null, _machine.Registry));
        var cache = new FetchCache($"{root}/fetched", limit: 1 << 20, time);
        var supplies = new UnitSupplies(credentials, cache, _machine.Registry, FakeMachine.Id, time, _machine.Log);
        var places = new OwnedPlaces(() => _engine.Client, FakeMachine.Id, TimeProvider.System, root);
        _failures = new(_machine.Log);
        _previews = new(places, $"{root}/claims", _machine.Keys, _machine.Layout, FakeMachine.Id, time, _machine.Log)
        {
            ListLoaded = () => [],
            OnDeleted = _ => { },
        };
        _files = new(_machine.Registry, _machine.Units, supplies, new(_machine.Units, FakeMachine.Id), new($"{root}/runs"), time)
        {
            Previews = _previews,
            Siblings = new($"{root}/siblings"),
            Data = new(this, new(root), () => [], time) { Guard = new(this, root), Found = new(this, root) },
        };
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        await _machine.DisposeAsync();
        _engine.Dispose();
    }

    [Fact]
    public async Task A_deletion_that_hangs_delays_only_the_next_user_of_that_data()
    {
        await AssignAsync("old.service", WithVolume, "first");
        Assert.Equal("old.service", await PassAsync());
        await WritePreviewAsync("first", hasEnded: true);
        _orders = new(IsStandby: false, []);
        await PassAsync();
        Hang("volume ls");
        var sweep = _previews.SweepAsync(Cancel);
        await Eventually.IsTrueAsync(() => _engine.CallsOf("volume ls").Length == 2, "the sweep does not ask the engine");

        await AssignAsync("second.service", WithDirectory, "second");
        await AssignAsync("shop.service", FakeMachine.Text);
        Assert.Equal("second.service shop.service", await PassAsync());
        await AssignAsync("heir.service", WithVolume);
        Assert.Equal("second.service shop.service", await PassWithoutPatienceAsync("heir.service"));

        await ReleaseAsync();
        await sweep.Soon();
        Assert.Contains("heir.service", await PassAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_creation_that_hangs_delays_only_its_unit_and_a_sweep_keeps_its_key()
    {
        Hang("volume create");
        await AssignAsync("db.service", WithVolume, "first");
        await AssignAsync("shop.service", FakeMachine.Text);

        Assert.Equal("shop.service", await PassWithoutPatienceAsync("db.service"));
        await Eventually.IsTrueAsync(() => _engine.CallsOf("volume create").Length == 1, "the volume is not created");
        await _previews.SweepAsync(Cancel).Soon();
        Assert.Equal("shop.service", await PassAsync());

        await ReleaseAsync();
        Assert.Equal("db.service shop.service", await PassAsync());
        Assert.Single(_engine.CallsOf("volume create"));
        Assert.NotNull(await _machine.Keys.GetAsync(_machine.Layout.PreviewHolder("first", FakeMachine.Id), new(), Cancel));
    }

    [Fact]
    public async Task A_preview_claims_no_data_of_a_unit_that_is_loaded_in_the_same_pass()
    {
        await AssignAsync("shop.service", WithDirectory);
        await AssignAsync("web.service", WithDirectory, "first");

        Assert.Equal("shop.service web.service", await PassAsync());
        Assert.False(File.Exists($"{_engine.Root}/claims"));
    }

    [Fact]
    public async Task A_failed_preparation_is_reported_and_repeated()
    {
        _engine.Answer("volume create", "fail no room");
        await AssignAsync("db.service", WithVolume, "first");
        Assert.Equal("", await PassAsync());
        Assert.Equal("Docker says \"no room\"", _failures.Of("db.service"));

        _engine.ForgetAnswers();
        Assert.Equal("db.service", await PassAsync());
    }

    [Fact]
    public async Task A_new_file_gets_its_data_only_after_the_unload_of_the_earlier_one()
    {
        await _machine.LoadAsync("db.service");
        await AssignAsync("db.service", WithVolume, "first");

        Assert.IsType<AgentTask.Unload>(Assert.Single(await PostponeAsync()));
        Assert.Empty(_engine.CallsOf("volume"));
    }

    [Fact]
    public async Task A_first_look_at_data_that_hangs_delays_only_its_unit()
    {
        await AssignAsync("db.service", WithDirectory);
        await AssignAsync("shop.service", FakeMachine.Text);
        _orders = _orders with { Copies = [new("db.service", "state:other", Stamp: 1, IsFirst: true)] };

        Assert.Equal("shop.service", await PassWithoutPatienceAsync("db.service"));

        _sight.SetResult(new(new("1.0", Inode: 1), HasFiles: true));
        await _woken.Task.Soon();
        Assert.Equal("db.service shop.service", await PassAsync());
        Assert.NotNull(Assert.Single(_files.Data!.ListNotes()).Value.Found);
    }

    Task<PlaceSight?> IDataWorker.LookAsync(DataPlace place, CancellationToken cancel) => _sight.Task;

    Task<DataResult> IDataWorker.RunAsync(DataTask task, string[] writers, CancellationToken cancel) => throw new NotSupportedException();

    Task IDataWorker.SyncAsync(DataPlace[] places, CancellationToken cancel) => Task.CompletedTask;

    bool IDataWorker.IsPausing(DataTask task) => false;

    Task IDataWorker.KeepAsync(IEnumerable<DataTask> tasks, CancellationToken cancel) => Task.CompletedTask;

    private void Hang(string command) => _engine.Answer(command, "until [ -e released ] || [ ! -e calls ]; do sleep 0.02; done");

    private async Task ReleaseAsync()
    {
        await File.WriteAllTextAsync($"{_engine.Root}/released", "", Cancel);
        await _woken.Task.Soon();
    }

    private async Task AssignAsync(string unit, string text, string? preview = null)
    {
        _orders = _orders with { Units = _orders.Units.Add(await _machine.ScheduleAsync(unit, text)) };
        if (preview is not null)
        {
            await WritePreviewAsync(preview, hasEnded: false);
            _orders = _orders with { Previews = _orders.Previews.Add(unit, preview) };
        }
    }

    private async Task WritePreviewAsync(string id, bool hasEnded)
    {
        var preview = new Preview(id, id, TimeSpan.FromHours(1), [], []) { Ended = hasEnded ? DateTimeOffset.UnixEpoch : null };
        string? record = OperationJson.WriteApp(new(id, id) { Previews = [preview] });
        await _machine.Keys.SetAsync(_machine.Layout.AppRecord(id), record, new(), Cancel);
    }

    /// <summary>A first pass has only the slow unit, and gives up its wait. Returns the loads of a second pass with all units.</summary>
    private async Task<string> PassWithoutPatienceAsync(string slowUnit)
    {
        var others = _orders.Units;
        _orders = _orders with { Units = others.RemoveAll(unit => unit.Name != slowUnit) };
        var pass = PassAsync();
        await _machine.Time.PassAsync(_patience);
        Assert.Equal("", await pass);
        _orders = _orders with { Units = others };
        return await PassAsync();
    }

    /// <summary>Returns the units that a pass may load.</summary>
    private async Task<string> PassAsync() =>
        string.Join(' ', (await PostponeAsync()).OfType<AgentTask.Load>().Select(load => load.UnitName));

    private Task<ImmutableArray<AgentTask>> PostponeAsync()
    {
        var planned = AgentTasks.Plan(_orders.Units, _machine.Units.Current);
        return _files.PostponeAsync(planned, _orders, _failures, () => _woken.TrySetResult(), Cancel).Soon();
    }
}
