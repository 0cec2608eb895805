using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Messages;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>
/// Checks and repairs an opened repository. restic uploads nothing that its index lists, so after the store has lost one file, each
/// later snapshot would lack it too.
/// </summary>
/// <param name="hadDamage">The check of an earlier task has found damage, and none has proved the repository since.</param>
/// <param name="repair">The command that repairs this repository, for the errors.</param>
public sealed class StoreCare(Restic restic, bool hadDamage, string repair)
{
    private const string Structure = "--with-cache";
    private const string Sample = "--read-data-subset=100M";
    private const string AllData = "--read-data";
    private const int MostNamed = 10;

    /// <summary>What this task has found out. Null until a check has failed, or has proved the repository.</summary>
    public StoreCheck? Result { get; private set; }

    /// <summary>A check of this task has found damage.</summary>
    public bool HasFoundDamage => Result is { IsDamaged: true };

    /// <summary>
    /// The repository has new damage, or old damage that no check has seen mended. No snapshot may expire then, because the oldest one
    /// may be the only whole one.
    /// </summary>
    public bool NeedsRepair => HasFoundDamage || (hadDamage && !HasPassedCheck);

    private bool HasPassedCheck => Result is { Error: null };

    private DataSnapshot? LastSnapshot { get; init; }

    internal static StoreCare For(DataTask task, Restic restic) =>
        new(restic, task.IsStoreDamaged, Hint.Line("data backup --repair", task.Source ?? task.Unit)) { LastSnapshot = task.LastSnapshot };

    /// <summary>Reads a sample of the data, or all of it after damage. Returns the error, or null.</summary>
    public async Task<string?> ProveAsync()
    {
        Result = await CheckAsync(NeedsRepair ? AllData : Sample);
        if (Result.Error is null && restic.FindLoss(LastSnapshot) is { } loss)
        {
            Result = new($"{loss}: find out what deletes files there, and run '{repair}'", IsDamaged: true);
        }

        return Result.Error;
    }

    /// <summary>Returns the snapshot only if the store has all that it consists of.</summary>
    /// <param name="upload">Makes the snapshot.</param>
    public async Task<DataSnapshot> SaveAsync(Func<Task<DataSnapshot>> upload, DataOptions options)
    {
        if (options.Repairs && await restic.TryAsync("rebuild-index") is { } error)
        {
            throw new IOException($"cannot rebuild the index of the repository {restic.Access.Name}: {error}");
        }

        var saved = await NotingDamageAsync(upload);
        if (options.Repairs)
        {
            await FinishRepairAsync(options.ForgetsDamaged);
        }
        else
        {
            await RequireWholeAsync(saved);
        }

        return saved;
    }

    /// <summary>The cheap check of the structure is enough for a sound repository. In any other the snapshot is read.</summary>
    internal async Task RequireWholeAsync(DataSnapshot snapshot)
    {
        var check = await CheckAsync(Structure);
        if (check.Error is null && !hadDamage)
        {
            return;
        }

        // Only new damage is reported. The record of old damage has the better advice, because its check has read the data.
        bool isNewDamage = check.IsDamaged && !hadDamage;
        Result = isNewDamage ? check : null;
        try
        {
            await restic.ReadThroughAsync(snapshot);
        }
        catch (IOException failure) when (restic.Errors.MentionsDamage)
        {
            throw new IOException($"the snapshot {snapshot.Id} cannot be restored, because {Describe(failure.Message)}", failure);
        }
    }

    /// <summary>Adds the repair to the error of work that has met damage.</summary>
    internal async Task<T> NotingDamageAsync<T>(Func<Task<T>> work)
    {
        try
        {
            return await work();
        }
        catch (IOException failure) when (restic.Errors.MentionsDamage && Result is null)
        {
            Result = new(Describe(failure.Message), IsDamaged: true);
            throw new IOException(Result.Error, failure);
        }
    }

    /// <summary>
    /// Checks without restic's lock first, because the lock would hold up the backups of other machines. Their prune can look like
    /// damage then, so a failed check is repeated under the lock.
    /// </summary>
    private async Task<StoreCheck> CheckAsync(string extent)
    {
        string? error = await restic.TryAsync("check", extent, "--no-lock");
        if (error is not null)
        {
            error = await restic.TryAsync("check", extent);
        }

        if (error is null)
        {
            return new();
        }

        return restic.Errors.MentionsDamage
            ? new(Describe(error), IsDamaged: true)
            : new($"cannot check the repository {restic.Access.Name} ({error}): check the secret {restic.Access.Secret} and its store");
    }

    private string Describe(string error)
    {
        string repository = $"the repository {restic.Access.Name}";
        if (restic.Errors.CorruptFiles.Count > 0)
        {
            string files = string.Join(' ', restic.Errors.CorruptFiles.Select(file => $"{file}*"));
            return $"{repository} has damaged files: move {files} out of it, and run '{repair}'";
        }

        string cause = restic.Errors.MissingPack is { } pack ? $"has lost the pack {pack}" : $"is damaged ({error})";
        return $"{repository} {cause}: run '{repair}'";
    }

    /// <summary>
    /// Checks all data after the new snapshot, which has brought back each lost file that the machine still has. Earlier snapshots
    /// that need other lost files are named, or forgotten if the user has allowed that.
    /// </summary>
    private async Task FinishRepairAsync(bool forgetsDamaged)
    {
        Result = await CheckAsync(AllData);

        // A changed file must be moved away first, as the error says. Only a lost one shows which snapshots are incomplete.
        bool hasLostFiles = HasFoundDamage && restic.Errors.CorruptFiles.Count == 0;
        var damaged = hasLostFiles ? await FindDamagedAsync(restic.All!) : [];
        string[] own = [.. damaged.Where(restic.Owner.Owns).Select(snapshot => snapshot.Id)];
        if (forgetsDamaged && own.Length > 0)
        {
            if (await restic.ForgetAsync(own) is { } refusal)
            {
                throw new IOException($"the snapshots stay: {refusal}");
            }

            await FinishRepairAsync(forgetsDamaged: false);
            return;
        }

        if (damaged.Length > 0)
        {
            string ids = string.Join(' ', damaged.Take(MostNamed).Select(snapshot => snapshot.Id));
            string advice = own.Length > 0
                ? $"give them up with '{repair} --forget-damaged'"
                : "they belong to another cluster, so repair them there, or use 'restic forget'";
            Result = Result with { Error = $"files are lost for good in {damaged.Length} of the earlier snapshots ({ids}): {advice}" };
        }

        if (Result.Error is { } error)
        {
            throw new IOException(error);
        }
    }

    /// <summary>"stats" fails at the first blob that the index lacks, so halving finds the snapshots without a download.</summary>
    private async Task<DataSnapshot[]> FindDamagedAsync(DataSnapshot[] suspects)
    {
        if (await restic.TryAsync(["stats", "--mode=raw-data", .. suspects.Select(snapshot => snapshot.Id)]) is not { } error)
        {
            return [];
        }

        if (!restic.Errors.MentionsDamage)
        {
            throw new IOException(error);
        }

        int half = suspects.Length / 2;
        return half == 0 ? suspects : [.. await FindDamagedAsync(suspects[..half]), .. await FindDamagedAsync(suspects[half..])];
    }
}
