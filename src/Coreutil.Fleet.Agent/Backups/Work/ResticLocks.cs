using System.Globalization;
using System.Net;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>
/// Runs the commands that lock a repository. A killed restic leaves its lock. That goes at once only if the run was ours and is dead. Any
/// other lock is awaited, because two clusters with one repository also have the same calendar, and goes when it is half an hour old.
/// </summary>
/// <param name="newTool">Makes the tool for a command that takes no lock.</param>
internal sealed class ResticLocks(ResticAliases aliases, Func<Tool> newTool, TimeProvider time, CancellationToken cancel)
{
    private const int MostAttempts = 12;
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(5);

    /// <summary>restic's own limit. A living restic refreshes its lock every five minutes.</summary>
    private static readonly TimeSpan _staleAge = TimeSpan.FromMinutes(30);

    /// <summary>Null until the first command has tried it.</summary>
    public bool? HasAliases { get; set; }

    /// <param name="prepare">Makes the tool for one attempt, and the object that gets its errors.</param>
    public async Task RunAsync(Func<(Tool Tool, ResticErrors Errors)> prepare, string[] arguments, Action<string> onLine)
    {
        for (int attempt = 0; ; attempt++)
        {
            var (tool, errors) = prepare();
            HasAliases ??= await ResticAliases.AreAvailableAsync(tool.Variables, cancel);
            string alias = ResticAliases.Invent();
            int? process = null;
            var named = tool with { Wrapper = HasAliases == true ? aliases.Begin(alias) : [], OnStart = pid => process = pid };
            try
            {
                await named.RunAsync(arguments, onLine, cancel);
                aliases.Forget(alias);
                return;
            }
            catch (ToolException) when (errors.IsLocked && attempt < MostAttempts)
            {
                aliases.Forget(alias);
                string? dead = errors.LockHost is { } holder && aliases.IsOwnAndDead(holder) ? holder : null;
                await Task.Delay(attempt == 0 || dead is not null ? TimeSpan.Zero : _pause, time, cancel);
                await UnlockAsync(dead, killedProcess: null);
            }
            catch (IOException) when (errors.RetriesInVain)
            {
                // The guard has killed this run.
                await UnlockAsync(alias, process);
                throw;
            }
        }
    }

    /// <summary>Removes the locks that are half an hour old, and those of the dead run.</summary>
    private async Task UnlockAsync(string? deadAlias, int? killedProcess)
    {
        string[] unlock = ["unlock", "--no-cache"];
        if (HasAliases == true)
        {
            await (newTool() with { Wrapper = ResticAliases.WrapUnlock(deadAlias ?? ResticAliases.Invent()) }).RunAsync(unlock, cancel);
        }
        else if (await IsPlainUnlockSafeAsync(killedProcess))
        {
            await newTool().RunAsync(unlock, cancel);
        }
    }

    /// <summary>Under the machine's own name, restic must have a lock to remove, and none whose process it would have to probe.</summary>
    private async Task<bool> IsPlainUnlockSafeAsync(int? killedProcess)
    {
        bool hasStaleLock = false;
        string listed = await newTool().RunAsync(["list", "locks", "--no-lock", "--quiet", "--no-cache"], cancel);
        foreach (string id in listed.Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            if (await TryReadAsync(id) is not { } json
                || !DateTimeOffset.TryParse(ResticErrors.Field(json, "time"), CultureInfo.InvariantCulture, out var refreshed))
            {
                return false;
            }

            bool hasOwnName = ResticErrors.Field(json, "hostname") == Dns.GetHostName();
            bool isKilled = hasOwnName && killedProcess is { } killed && ResticErrors.Field(json, "pid") == $"{killed}";
            bool isStale = isKilled || time.GetUtcNow() - refreshed > _staleAge;
            if (hasOwnName && !isStale)
            {
                return false;
            }

            hasStaleLock |= isStale;
        }

        return hasStaleLock;
    }

    /// <summary>Returns null if the lock has gone since it was listed, as after a refresh.</summary>
    private async Task<string?> TryReadAsync(string id)
    {
        try
        {
            return await newTool().RunAsync(["cat", "lock", id, "--no-lock", "--quiet", "--no-cache"], cancel);
        }
        catch (ToolException)
        {
            return null;
        }
    }
}
