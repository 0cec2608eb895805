using System.Text;
using Coreutil.Cluster.Backups;
using Coreutil.Cluster.Join;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Tests.Fleet.Simulation.Data;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Cluster.Backups;

// coreutil setup --backup, with the files of a member and a store in memory.
public sealed class RemoteBackupTests : IAsyncLifetime
{
    private readonly TestNodes _nodes = new();
    private readonly FakeKeys _keys = new();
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
        _remote = new(ThisMachine.OfNode(node), TimeProvider.System, Cancel);
    }

    public async ValueTask DisposeAsync()
    {
        _remote.Dispose();
        _store.Dispose();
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

    private async Task SetSecretAsync(string name)
    {
        using var api = new RegistryApi(_keys, _store.Paths, TimeProvider.System, _ => Task.FromResult(_keys.ReadRegistry(_store.Paths)))
        {
            Key = _store.FirstSecretKey,
        };
        byte[] value = Encoding.UTF8.GetBytes($"RESTIC_REPOSITORY={_nodes.Directory}/{name}\nRESTIC_PASSWORD=same");
        await api.Secrets.StoreSecretAsync(name, new(value), Cancel);
    }

    private Task SubmitAsync(string unit, string demands)
    {
        var registry = new EtcdRegistry(_keys, _store.Paths, new(_keys, _store.Paths, TimeProvider.System, NullLogger.Instance));
        string text = DataFleet.Service(demands);
        return registry.CreateJobAsync(unit, new(UnitText.HashOf(text), text), TargetState.Inactive, Cancel);
    }
}
