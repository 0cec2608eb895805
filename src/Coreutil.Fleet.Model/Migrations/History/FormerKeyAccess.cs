using Coreutil.Etcd.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Migrations.History;

/// <summary>
/// Records the files that were stored up to 0.7.0, when each program could use all unprotected keys. Their units keep that access. etcd
/// confines no unit before this record exists, so the daemons may be upgraded in any order.
/// </summary>
public static class FormerKeyAccess
{
    /// <summary>Writes the record unless it exists. In a new cluster it is empty.</summary>
    public static async Task RecordAsync(IKeysApi keys, RegistryKeys paths, CancellationToken cancel)
    {
        if (await keys.FindAsync(paths.UnconfinedFiles, cancel) is null)
        {
            var snapshot = await RegistryTree.ReadAsync(keys, paths, cancel, patience: TimeSpan.FromMinutes(1));
            await keys.SwapAsync(paths.UnconfinedFiles, found: null, string.Join(' ', ListEntries(snapshot).Distinct()), cancel);
        }
    }

    /// <summary>Removes the record before a downgrade, so that the next upgrade also finds the files that are stored until then.</summary>
    public static Task ForgetAsync(IKeysApi keys, RegistryKeys paths, CancellationToken cancel) =>
        keys.DeleteIfPresentAsync(paths.UnconfinedFiles, cancel);

    /// <summary>Returns the entry of a file. It is the same for all instances and secrets, and differs for another application.</summary>
    public static string EntryOf(string unit, UnitFile file) =>
        UnitText.HashOf($"{Instance.ServiceOf(unit)}\n{SecretPins.Remove(file).Serialise()}");

    /// <summary>The history counts for its rollbacks, and so do the files of the operations that are under way.</summary>
    private static IEnumerable<string> ListEntries(RegistrySnapshot snapshot)
    {
        var stored = OwnedFile.ListAll(snapshot).Select(file => (Name: file.Unit, Hash: (string?)file.Hash));
        var coming = snapshot.Operations.Values.SelectMany(operation => operation.Request.Files).Select(file => (file.Name, file.Hash));
        return
            from named in stored.Concat(coming).DistinctBy(file => (Instance.ServiceOf(file.Name), file.Hash))
            let file = snapshot.FindFile(named.Hash)
            where file is not null
            select EntryOf(named.Name, new(UnitText.Read(file.Text)));
    }
}
