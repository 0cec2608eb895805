using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Previews.Expiry;

/// <summary>
/// Removes a preview that has ended. It waits for the engine to destroy the units, and for the machines to delete the data. It then marks
/// the preview as removed, which frees its name. The record stays as long as a machine or a certificate still needs it.
/// </summary>
/// <param name="hasFilesAsync">Asks a machine whether a volume or directory has files. Null: it cannot tell.</param>
internal sealed class PreviewRemoval(IRegistry registry, Func<string, DataPlace, CancellationToken, Task<bool?>> hasFilesAsync)
{
    /// <summary>A slow machine keeps the application's name only for this time.</summary>
    private static readonly TimeSpan _removalTimeout = TimeSpan.FromMinutes(3);

    /// <summary>An absent machine keeps the record for this time, so that it deletes the data when it returns.</summary>
    private static readonly TimeSpan _longestAbsence = TimeSpan.FromDays(365);

    /// <param name="age">The time since its end.</param>
    public async Task ContinueAsync(Preview preview, RegistrySnapshot snapshot, TimeSpan age, CancellationToken cancel)
    {
        bool hasCertificates = preview.Hosts.Any(snapshot.Certificates.ContainsKey);
        if (preview.IsRemoved)
        {
            bool isRecordNeeded = (hasCertificates || preview.Holders.Count > 0) && age < _longestAbsence;
            if (!isRecordNeeded)
            {
                await registry.ChangePreviewAsync(preview, wanted: null, cancel);
            }

            return;
        }

        // A holder is a machine with data of the preview. Nobody waits for one that is away, or has reported an error.
        bool hasBusyHolder = preview.Holders.Any(holder => holder.Value == "" && snapshot.Machines.ContainsKey(holder.Key));
        bool mustWait = (hasCertificates || hasBusyHolder) && age <= _removalTimeout;
        if (PreviewRules.UnitsOf(preview, snapshot) is not [] || mustWait)
        {
            return;
        }

        if (await ForgetDeletedDataAsync(preview, snapshot, cancel))
        {
            await registry.ChangePreviewAsync(preview, preview with { IsRemoved = true }, cancel);
        }
    }

    /// <summary>A record goes only with its data, so <c>data list</c> has what stays. Returns false if one has changed meanwhile.</summary>
    private async Task<bool> ForgetDeletedDataAsync(Preview preview, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        bool isComplete = true;
        foreach (var data in snapshot.Data.Records.Where(one => PreviewRules.Owns(preview, one)))
        {
            var keepers = new List<string>();
            foreach (string machineId in data.Uses.Select(use => use.Machine).Distinct())
            {
                if (await StaysAsync(data.Place, machineId))
                {
                    keepers.Add(machineId);
                }
            }

            var rest = keepers.Count == 0 ? null : data with { Uses = data.Uses.RemoveAll(use => !keepers.Contains(use.Machine)) };
            isComplete &= rest == data || await registry.ChangeDataAsync(new(data.Place, data, rest), cancel) > 0;
        }

        return isComplete;

        // No machine deletes a bind mount, and a holder deletes the rest later.
        async Task<bool> StaysAsync(DataPlace place, string machineId)
        {
            bool isBindMount = place.Kind == DataKind.Path;
            if (preview.Holders.ContainsKey(machineId) && !isBindMount)
            {
                return false;
            }

            return await hasFilesAsync(machineId, place, cancel) ?? isBindMount;
        }
    }
}
