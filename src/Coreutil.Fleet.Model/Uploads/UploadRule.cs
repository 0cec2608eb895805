using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Uploads;

/// <summary>A unit file enters the registry only when a majority of the members has its uploads.</summary>
public static class UploadRule
{
    public const string NeedsFleetd = "etcd does not have the files, so this needs a fleetd: leave out --driver=etcd";

    private const string Missing = "no member that answers has this file. It was never uploaded, has given way at the upload_limit "
        + "or on a full disk, or is not in a restored backup: deploy that version from its directory";

    /// <summary>Lets the members copy the uploads that no stored unit has yet. Returns why that has failed, or null.</summary>
    /// <param name="files">Null without a fleetd.</param>
    public static async Task<string?> EnforceAsync(
        IFilesApi? files, IEnumerable<StoredUnit> units, Func<CancellationToken, Task<RegistrySnapshot>> read, CancellationToken cancel)
    {
        FetchItem[] items = [.. units.Distinct().SelectMany(unit => FileUses.ItemsOf(unit.Text))];
        var current = items.Length == 0 ? [] : FileUses.Of(await read(cancel)).Current;
        foreach (var item in items.ExceptBy(current, item => item.Sha256))
        {
            if ((files is null ? NeedsFleetd : await TryReplicateAsync(files, item.Sha256, cancel)) is { } reason)
            {
                return $"Fetch={item} sha256:{item.Sha256}: {reason}";
            }
        }

        return null;
    }

    private static async Task<string?> TryReplicateAsync(IFilesApi files, string sum, CancellationToken cancel)
    {
        try
        {
            return await files.ReplicateAsync(sum, cancel) ? null : Missing;
        }
        catch (UploadException failure)
        {
            return failure.Message;
        }
    }
}
