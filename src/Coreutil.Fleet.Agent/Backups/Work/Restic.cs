using System.Globalization;
using System.Text.Json;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Repositories;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>Drives restic 0.14 or later on one repository. A failure is an <see cref="IOException"/>.</summary>
/// <param name="cache">restic keeps the indexes of repositories there, if the disk has room.</param>
public sealed class Restic(ResticAccess access, string cache, TimeProvider time, CancellationToken cancel)
{
    public const string Name = "restic";
    private const string SparseFlag = "--sparse";
    private const long CacheRoom = 100 << 20;
    private const long LeastProgress = 64 << 10;

    public static bool IsInstalled => ProgramPath.TryFind(Name) is not null;

    public ResticAccess Access => access;

    /// <summary>What the repository has as far as this object has seen, newest first. Null until it has been opened.</summary>
    public DataSnapshot[]? Snapshots { get; private set; }

    public string Program { get; init; } = Name;

    /// <summary>restic itself waits for ever for a silent store, while the unit of a move is down.</summary>
    internal TimeSpan StallTimeout { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>Returns <see cref="Snapshots"/>.</summary>
    /// <param name="creator">The command that creates a missing repository, for the error.</param>
    public async Task<DataSnapshot[]> OpenAsync(bool mayCreate, string? creator = null)
    {
        try
        {
            return Snapshots = SnapshotList.Parse(await NewTool().RunAsync(["snapshots", "--json", "--no-lock", CacheFlag], cancel));
        }
        catch (ToolException failure)
        {
            // 0.14 has one exit code for a wrong password and a missing repository. "init" refuses one that exists.
            string? refusal = mayCreate ? await TryAsync("init") : failure.Message;
            if (refusal is null)
            {
                return Snapshots = [];
            }

            bool mayBeMissing = failure.Message.Contains("unable to open config file", StringComparison.Ordinal);
            string cause = mayBeMissing ? refusal : failure.Message;
            string advice = $"check the secret {access.Secret} and its store";
            if (mayBeMissing && !mayCreate && creator is not null)
            {
                advice += $". If the repository is gone for good, '{creator}' begins a new one";
            }

            throw new IOException($"cannot open the repository {access.Name} ({cause}): {advice}", failure);
        }
    }

    /// <summary>Makes a snapshot in the opened repository, and returns it with its ID.</summary>
    /// <param name="rereads">False: restic trusts the times of the files, which a write through mmap leaves as they are.</param>
    public async Task<DataSnapshot> SaveAsync(DataSnapshot planned, string directory, IEnumerable<string> paths, bool rereads)
    {
        if (access.Directory is { } local)
        {
            Room.Require(local, planned.Bytes - planned.Holes);
        }

        string? id = null;
        var tool = NewTool(access.Directory) with { Directory = directory };
        string comparison = !rereads && Snapshots is [var parent, ..] ? $"--parent={parent.Id}" : "--force";
        string[] flags = ["--json", "--quiet", CacheFlag, comparison, $"--tag={SnapshotList.TagsOf(planned)}"];
        try
        {
            string[] arguments = ["backup", .. flags, "--", .. paths];
            await UnlockingAsync(() => tool.RunAsync(arguments, line => id ??= Field(line, "snapshot_id"), cancel));
        }
        catch (ToolException) when (id is not null)
        {
            // restic also makes a snapshot if it could not read all files.
            await ForgetAsync(id);
            throw;
        }

        var saved = planned with { Id = SnapshotList.Shorten(id ?? throw new IOException("restic did not report a snapshot ID")) };
        Snapshots = [saved, .. Snapshots!];
        return saved;
    }

    /// <summary>Removes the snapshots that have expired. Returns a warning if that fails, because the backup itself is good.</summary>
    public async Task<string?> ExpireAsync(TimeSpan keep)
    {
        var expired = SnapshotList.FindExpired(Snapshots!, time.GetUtcNow() - keep);
        if (expired.Length > 0 && await TryAsync(["forget", "--prune", .. expired.Select(snapshot => snapshot.Id)]) is { } error)
        {
            return $"the expired snapshots stay until the next backup: {error}";
        }

        Snapshots = [.. Snapshots!.Except(expired)];
        return null;
    }

    /// <summary>Takes a bad snapshot back. A failure of that must not hide why it is bad.</summary>
    internal async Task ForgetAsync(string id)
    {
        if (await TryAsync("forget", id) is null)
        {
            Snapshots = Array.FindAll(Snapshots!, snapshot => snapshot.Id != id);
        }
    }

    internal Task<string> ReadAsync(DataSnapshot snapshot, string file) =>
        NewTool().RunAsync(["dump", "--no-lock", "--quiet", CacheFlag, snapshot.Id, $"/{file}"], cancel);

    internal async Task<bool> CanMakeHolesAsync() =>
        (await NewTool().RunAsync(["restore", "--help"], cancel)).Contains(SparseFlag, StringComparison.Ordinal);

    /// <summary>It begins with an empty cache in the target, because the machine's own would hide what the store has lost.</summary>
    internal Task RestoreAsync(DataSnapshot snapshot, string target, bool makesHoles)
    {
        string[] flags = ["--no-lock", "--quiet", "--verify", $"--cache-dir={target}/.restic-cache", $"--target={target}"];
        string[] sparse = makesHoles ? [SparseFlag] : [];
        return NewTool(target).RunAsync(["restore", .. flags, .. sparse, snapshot.Id], cancel);
    }

    private string CacheFlag => Room.FindLack(cache, CacheRoom) is null ? $"--cache-dir={cache}" : "--no-cache";

    /// <summary>Returns null unless the line is a JSON object with this text.</summary>
    private static string? Field(string line, string name)
    {
        try
        {
            using var json = JsonDocument.Parse(line);
            var root = json.RootElement;
            return root.ValueKind == JsonValueKind.Object && root.TryGetProperty(name, out var text) ? $"{text}" : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Returns the bytes that a process has read and written, also on sockets. Null if the kernel does not count them.</summary>
    private static long? ReadTraffic(int pid) =>
        SmallFile.TryReadText($"/proc/{pid}/io")?.Split(' ', '\n') is ["rchar:", var read, "wchar:", var written, ..]
            ? long.Parse(read, CultureInfo.InvariantCulture) + long.Parse(written, CultureInfo.InvariantCulture)
            : null;

    /// <summary>Returns the error, or null.</summary>
    private async Task<string?> TryAsync(params string[] arguments)
    {
        try
        {
            await UnlockingAsync(() => NewTool().RunAsync([.. arguments, "--quiet", CacheFlag], cancel));
            return null;
        }
        catch (IOException failure)
        {
            return failure.Message;
        }
    }

    /// <summary>A killed restic leaves its lock. "unlock" removes only locks whose process is gone, or that are half an hour old.</summary>
    private async Task UnlockingAsync(Func<Task> run)
    {
        try
        {
            await run();
        }
        catch (ToolException failure) when (failure.Message.Contains("already locked", StringComparison.Ordinal))
        {
            await NewTool().RunAsync(["unlock", CacheFlag], cancel);
            await run();
        }
    }

    /// <param name="written">A directory whose disk must not fill up.</param>
    private Tool NewTool(string? written = null)
    {
        var last = (Bytes: 0L, Stamp: time.GetTimestamp());
        return new(Program, time)
        {
            Variables = access.Variables,
            Guard = pid => FindStall(pid) ?? (written is null ? null : Room.FindDanger(written)),
            Explain = line =>
                access.Redact((Field(line, "message") ?? line).Split('\n')[0].Replace("Fatal: ", "", StringComparison.Ordinal)),
        };

        string? FindStall(int pid)
        {
            long? bytes = ReadTraffic(pid);
            if (bytes is null || Math.Abs(bytes.Value - last.Bytes) >= LeastProgress)
            {
                last = (bytes ?? 0, time.GetTimestamp());
            }

            bool hasStalled = time.GetElapsedTime(last.Stamp) > StallTimeout;
            return hasStalled ? $"the store has not answered for {StallTimeout.TotalSeconds:0} seconds: check it, and its address" : null;
        }
    }
}
