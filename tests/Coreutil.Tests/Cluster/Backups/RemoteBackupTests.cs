using System.Text;
using Coreutil.Cluster.Backups;
using Coreutil.Cluster.Join;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Fleet.Backups;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Tests.Fleet.Simulation.Data;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Cluster.Backups;

// coreutil setup --backup, with the files of a member and a store in memory.
public sealed class RemoteBackupTests : IAsyncLifetime
{
    private readonly TestNodes _nodes = new();
    private readonly FakeKeys _keys = new();
    private readonly ScriptedRestic _vault = new("cluster");
    private LoopbackServer _server = null!;
    private ClusterStore _store = null!;
    private RemoteBackup _remote = null!;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        var node = _nodes.Request("a");
        Directory.CreateDirectory(node.DataDirectory);
        await TestNodes.PrepareAsync(node);
        _server = await FakeKeysServer.StartAsync(_keys);
        node = node with { Member = node.Member with { RootSocket = _server.Url } };
        _store = TestNodes.StoreOf(node);
        _remote = new(ThisMachine.OfNode(node), TimeProvider.System, Cancel) { ResticProgram = _vault.Restic.Program };
    }

    public async ValueTask DisposeAsync()
    {
        _remote.Dispose();
        _store.Dispose();
        _vault.Dispose();
        await _server.DisposeAsync();
        await _nodes.DisposeAsync();
    }

    [Theory]
    [InlineData("Credential=keys", "db.service uses the secret keys")]
    [InlineData("Backup=vault", "db.service have the password of the secret keys")]
    public async Task The_keys_of_the_cluster_go_to_no_repository_that_a_unit_can_open(string demands, string reason)
    {
        await SetSecretAsync("keys");
        await SetSecretAsync("vault");
        await SubmitAsync("album.service", "Backup=unset");
        await SubmitAsync("db.service", demands);

        var refusal = await Assert.ThrowsAsync<BackupException>(() => _remote.ChooseAsync("keys"));

        Assert.Matches(reason, refusal.Message);
        Assert.Null(_keys[_store.Paths.ClusterBackup]);
    }

    [Fact]
    public async Task A_failed_upload_is_reported_until_uploads_are_switched_off()
    {
        var local = new BackupResult(_nodes.Directory, [], []);
        await _keys.SetAsync(_store.Paths.ClusterBackup, "unset", new(), Cancel);
        Assert.Matches("is not set", (await _remote.UploadAsync(local)).UploadError);

        await _remote.ChooseAsync("");

        Assert.Null((await _remote.UploadAsync(local)).UploadError);
    }

    [Fact]
    public async Task Only_the_choice_of_a_secret_creates_its_repository_and_counts_only_then()
    {
        await SetSecretAsync("keys");
        await SetSecretAsync("vault", "another");
        await SubmitAsync("db.service", "Backup=vault");
        await SubmitAsync("web.service", "");
        _vault.On("snapshots", "echo unable to open config file >&2; exit 1");
        _vault.On("init", "exit 1");
        await Assert.ThrowsAsync<IOException>(() => _remote.ChooseAsync("keys"));
        Assert.Null(_keys[_store.Paths.ClusterBackup]);

        _vault.On("init", "");
        await _remote.ChooseAsync("keys");

        Assert.Matches("--backup keys' begins a new one", (await _remote.UploadAsync(new(_vault.Data, [], []))).UploadError);
    }

    [Theory]
    [InlineData(true, "expired snapshots stay")]
    [InlineData(false, "on the same machine")]
    public async Task Only_a_backup_with_all_uploads_tries_to_expire_older_ones(bool isWhole, string warning)
    {
        await SetSecretAsync("keys");
        await _remote.ChooseAsync("keys");
        ListDailySnapshots(cluster: null);
        _vault.On("forget", "exit 1");

        var result = await _remote.UploadAsync(new(_vault.Data, [], isWhole ? [] : ["lost"]));

        Assert.Equal("0123abcd", result.Snapshot);
        Assert.Matches(warning, result.Warning);
        Assert.Matches("backup .* --force .*files=1,bytes=7", _vault.Calls);
    }

    [Fact]
    public async Task Snapshots_that_name_no_cluster_never_expire()
    {
        await _keys.SetAsync(_store.Paths.Epoch, "name", new(), Cancel);
        await SetSecretAsync("keys");
        await _remote.ChooseAsync("keys");
        ListDailySnapshots(_keys.ReadRegistry(_store.Paths).Lineage[0], ScriptedRestic.Snapshot(1), ScriptedRestic.Snapshot(2));

        await _remote.UploadAsync(new(_vault.Data, [], []));

        Assert.Matches("backup ", _vault.Calls);
        Assert.DoesNotMatch("forget .*0000000[12]", _vault.Calls);
    }

    [Fact]
    public async Task An_upload_warns_of_a_unit_that_has_got_the_password_since()
    {
        await SetSecretAsync("keys");
        await _remote.ChooseAsync("keys");
        await SetSecretAsync("vault");
        await SubmitAsync("db.service", "Backup=vault");

        Assert.Matches("could read all keys", (await _remote.UploadAsync(new(_vault.Data, [], []))).Warning);
    }

    [Fact]
    public async Task A_secret_without_a_password_is_not_chosen()
    {
        await SetSecretAsync("keys", password: "");

        await Assert.ThrowsAsync<BackupException>(() => _remote.ChooseAsync("keys"));
    }

    [Fact]
    public async Task The_repository_is_proved_once_a_week_and_its_damage_is_recorded()
    {
        await SetSecretAsync("keys");
        await _remote.ChooseAsync("keys");
        await _remote.UploadAsync(new(_vault.Data, [], []));
        await _remote.UploadAsync(new(_vault.Data, [], []));
        Assert.Equal(2, _vault.Calls.Split("--read-data-subset").Length);
        Array.ForEach(["check", "dump"], command => _vault.On(command, "echo pack 0123456789: does not exist >&2; exit 1"));

        Assert.Matches("cannot be restored", (await _remote.UploadAsync(new(_vault.Data, [], []))).UploadError);
        Assert.Matches("setup backup --repair", _keys.ReadRegistry(_store.Paths).ClusterBackup.Proof.Error);
    }

    [Fact]
    public async Task A_change_is_saved_once_and_again_after_a_failure()
    {
        int attempts = 0;
        await SetSecretAsync("keys");
        using var stop = new CancellationTokenSource();
        var backups = new ChangeBackups("", () => _keys.ReadRegistry(_store.Paths), NullLogger.Instance, _vault.Time) { SaveAsync = Save };
        _ = backups.RunAsync(stop.Token);
        Assert.Equal(0, await PassTwoPeriodsAsync());
        await _remote.ChooseAsync("keys");
        Assert.Equal(1, await PassTwoPeriodsAsync());
        await SetSecretAsync("other");
        Assert.Equal(2, await PassTwoPeriodsAsync());

        _vault.On("backup", "exit 1");
        await SubmitAsync("web.service", "");

        Assert.Equal(4, await PassTwoPeriodsAsync());
        await stop.CancelAsync();

        Task Save(CancellationToken cancel)
        {
            attempts++;
            return _remote.UploadAsync(new(_vault.Data, [], []), ClusterBackupState.ContentOf(_keys.ReadRegistry(_store.Paths)));
        }

        async Task<int> PassTwoPeriodsAsync()
        {
            for (int period = 0; period < 2; period++)
            {
                _vault.Time.Advance(ChangeBackups.Period);
                await _vault.Time.UntilAwaitedAsync(ChangeBackups.Period);
            }

            return attempts;
        }
    }

    private void ListDailySnapshots(string? cluster, params DataSnapshot[] older)
    {
        var times = Enumerable.Range(1, 33).Select(age => DateTimeOffset.UtcNow.AddDays(-age));
        _vault.Lists([.. older, .. times.Select((time, at) => ScriptedRestic.Snapshot(100 + at) with { Cluster = cluster, Time = time })]);
    }

    private async Task SetSecretAsync(string name, string password = "same")
    {
        using var api = new RegistryApi(_keys, _store.Paths, TimeProvider.System, _ => Task.FromResult(_keys.ReadRegistry(_store.Paths)))
        {
            Key = _store.FirstSecretKey,
        };
        byte[] value = Encoding.UTF8.GetBytes($"RESTIC_REPOSITORY={_vault.Root}/store\nRESTIC_PASSWORD={password}");
        await api.Secrets.StoreSecretAsync(name, new(value), Cancel);
    }

    private Task SubmitAsync(string unit, string demands)
    {
        var registry = new EtcdRegistry(_keys, _store.Paths, new(_keys, _store.Paths, TimeProvider.System, NullLogger.Instance));
        string text = DataFleet.Service(demands);
        return registry.CreateJobAsync(unit, new(UnitText.HashOf(text), text), TargetState.Inactive, Cancel);
    }
}
