using System.Security.Cryptography;
using Coreutil.Cluster.Backups;
using Coreutil.Fleet.Fetching.Uploads;

namespace Coreutil.Tests.Cluster.Backups;

// The uploads in a backup (docs/internals/formats.md). No node runs.
public sealed class SavedUploadsTests : IAsyncDisposable
{
    private readonly TestNodes _nodes = new();
    private readonly SteppedTime _time = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();

    [Fact]
    public async Task An_upload_reaches_a_new_machine_although_another_one_is_missing()
    {
        var (old, fresh, backup) = (NewMachine("old"), NewMachine("new"), _nodes.Directory);
        using var content = new MemoryStream([1, 2, 3]);
        var (sum, lost) = (Convert.ToHexStringLower(SHA256.HashData(content.ToArray())), new string('0', 64));
        await new FileStore(old.Root, _time).AddAsync(sum, content, content.Length, Cancel);

        string[] missing = await new SavedUploads(old, _time).SaveAsync([lost, sum], backup, Cancel);
        new BackupManifest(BackupManifest.FirstFormat, _time.GetUtcNow(), old.Id, "/fleet").Write(backup);
        await new SavedUploads(fresh, _time).RestoreAsync(new(backup, null, []), Cancel);

        Assert.Matches(lost, Assert.Single(missing));
        Assert.Equal(BackupManifest.FormatWithUploads, BackupManifest.Read(backup).Format);
        Assert.Equal(content.ToArray(), File.ReadAllBytes(new FileStore(fresh.Root, _time).PathOf(sum)));
    }

    private ThisMachine NewMachine(string name)
    {
        var node = _nodes.Request(name);
        Directory.CreateDirectory(node.DataDirectory);
        return ThisMachine.OfNode(node);
    }
}
