using System.Globalization;
using System.Net;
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
    private const int SomeFilesUnread = 3;

    public static bool IsInstalled => ProgramPath.TryFind(Name) is not null;

    public ResticAccess Access => access;

    public SnapshotOwner Owner { get; init; } = new([]);

    /// <summary>What the repository has from all clusters, as far as this object has seen, newest first.</summary>
    public DataSnapshot[]? All { get; private set; }

    /// <summary>The part of <see cref="All"/> that this cluster reads. Both are null until the repository has been opened.</summary>
    public DataSnapshot[]? Snapshots => All is null ? null : Owner.SelectReadable(All);

    /// <summary>The newest snapshot of each other cluster.</summary>
    public DataSnapshot[]? Foreign => All?.Except(Snapshots!).DistinctBy(snapshot => snapshot.Cluster).ToArray();

    /// <summary>The file of a snapshot that is not listed because it is damaged, or null.</summary>
    public string? DamagedSnapshot { get; private set; }

    public string Program { get; init; } = Name;

    /// <summary>restic itself waits for ever for a silent store, while the unit of a move is down.</summary>
    internal TimeSpan StallTimeout { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>Those of the last command.</summary>
    internal ResticErrors Errors { get; private set; } = new();

    internal ResticLocks Locks =>
        field ??= new(new(Path.Combine(cache, "runs"), time), () => NewTool(errors: new(), written: null), time, cancel);

    internal bool IsFull => Errors.IsFull || (access.Directory is { } local && Room.FindLack(local, bytes: 0) is not null);

    /// <summary>Returns <see cref="Snapshots"/>.</summary>
    /// <param name="creator">The command that creates a missing repository, for the error.</param>
    public async Task<DataSnapshot[]> OpenAsync(bool mayCreate, string? creator = null)
    {
        try
        {
            All = SnapshotList.Parse(await NewTool().RunAsync(["snapshots", "--json", "--no-lock", CacheFlag], cancel));
            DamagedSnapshot = Errors.CorruptFiles.FirstOrDefault();
            return Snapshots!;
        }
        catch (ToolException failure)
        {
            // 0.14 has one exit code for a wrong password and a missing repository. "init" refuses one that exists.
            string? refusal = mayCreate ? await TryAsync("init") : failure.Message;
            if (refusal is null)
            {
                return All = [];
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
    /// <param name="isLive">The files may come and go meanwhile.</param>
    public async Task<DataSnapshot> SaveAsync(
        DataSnapshot planned, string directory, IEnumerable<string> paths, bool rereads, bool isLive = false)
    {
        planned = planned with { Cluster = Owner.Cluster, Ancestor = Owner.Lineage.ElementAtOrDefault(1) };
        string comparison = !rereads && Snapshots is [var parent, ..] ? $"--parent={parent.Id}" : "--force";
        string[] labels = [$"--host={Dns.GetHostName()}", $"--tag={SnapshotList.TagsOf(planned)}"];
        string[] arguments = ["backup", "--json", "--quiet", CacheFlag, comparison, .. labels, "--", .. paths];
        string? id = null;
        try
        {
            await Locks.RunAsync(
                () => (NewTool(access.Directory) with { Directory = directory }, Errors),
                arguments,
                line => id ??= ResticErrors.Field(line, "snapshot_id"));
        }
        catch (ToolException failure) when (id is not null)
        {
            // restic also makes a snapshot if it could not read all files.
            bool lacksOnlyVanished = failure.ExitCode == SomeFilesUnread && Errors is { HasVanishedFiles: true, HasUnreadFiles: false };
            if (!isLive || !lacksOnlyVanished)
            {
                await ForgetAsync([id]);
                throw;
            }
        }

        var saved = planned with { Id = SnapshotList.Shorten(id ?? throw new IOException("restic did not report a snapshot ID")) };
        All = [saved, .. All!];
        return saved;
    }

    /// <summary>Removes this cluster's expired snapshots. Returns a warning if that fails, because the backup itself is good.</summary>
    /// <param name="longestGap">See <see cref="SnapshotList.FindExpired"/>.</param>
    /// <param name="overrides">A user has asked for it, so only <paramref name="keep"/> and the date count.</param>
    public async Task<string?> ExpireAsync(TimeSpan keep, TimeSpan? longestGap = null, bool overrides = false)
    {
        DataSnapshot[] own = [.. Snapshots!.Where(Owner.Owns)];
        var expired = SnapshotList.FindExpired(own, time.GetUtcNow(), keep, overrides, overrides ? null : longestGap);
        if (expired.Length == 0 || await ForgetAsync([.. expired.Select(snapshot => snapshot.Id)], "--prune") is not { } error)
        {
            return null;
        }

        return Errors.RefusesDeletion
            ? $"the expired snapshots stay, because {error}: let the login delete, or give a unit BackupKeep={BackupSettings.Infinity}"
            : $"the expired snapshots stay until the next backup: {error}";
    }

    /// <summary>Returns the generation and the time of the next snapshot in a repository whose data has no copies on machines.</summary>
    public (int Generation, DateTimeOffset Time) PlaceNext()
    {
        var newest = Array.Find(Snapshots!, Owner.Owns);
        return SnapshotList.PlaceAfter(newest, newest?.Generation ?? 1, time.GetUtcNow());
    }

    public Task<string> ReadAsync(DataSnapshot snapshot, string file) =>
        NewTool().RunAsync(["dump", "--no-lock", "--quiet", CacheFlag, snapshot.Id, $"/{file}"], cancel);

    /// <summary>It begins with an empty cache in the target, because the machine's own would hide what the store has lost.</summary>
    /// <param name="only">The paths in the snapshot that are wanted. Empty: all.</param>
    public Task RestoreAsync(DataSnapshot snapshot, string target, bool makesHoles, params string[] only)
    {
        string[] flags = ["--no-lock", "--quiet", "--verify", $"--cache-dir={target}/.restic-cache", $"--target={target}"];
        string[] sparse = makesHoles ? [SparseFlag] : [];
        var filters = only.Select(path => $"--include={string.Concat(path.Select(Escape))}");
        return NewTool(target).RunAsync(["restore", .. flags, .. sparse, .. filters, snapshot.Id], cancel);

        static string Escape(char letter) => letter is '*' or '?' or '[' or '\\' ? $"\\{letter}" : $"{letter}";
    }

    /// <summary>Returns a text unless the repository has this snapshot or a later one. restic's own check misses no snapshot.</summary>
    internal string? FindLoss(DataSnapshot? last) => last is null || Snapshots!.Any(snapshot => snapshot.Time >= last.Time)
        ? null
        : $"the repository {access.Name} has lost its newest snapshot, {last.Id}";

    /// <summary>Returns the driver for another repository below the same secret.</summary>
    internal Restic Beside(string name) => new(access.Beside(name), cache, time, cancel) { Program = Program, Owner = Owner };

    /// <summary>Returns the error, or null.</summary>
    internal async Task<string?> ForgetAsync(string[] ids, params string[] flags)
    {
        string? error = await TryAsync(["forget", .. flags, .. ids]);
        if (Errors.RefusesDeletion)
        {
            return "the store is append-only";
        }

        All = Array.FindAll(All!, snapshot => error is not null || !ids.Contains(snapshot.Id));
        return error;
    }

    /// <summary>Reads and checks all content of a snapshot from the store, and keeps none of it.</summary>
    internal Task ReadThroughAsync(DataSnapshot snapshot) => NewTool().StreamAsync(
        ["dump", "--no-lock", "--quiet", "--no-cache", snapshot.Id, "/"],
        (output, stop) => output.BaseStream.CopyToAsync(Stream.Null, stop),
        cancel);

    /// <param name="onFile">Gets the path and the length of each regular file.</param>
    internal Task ListFilesAsync(DataSnapshot snapshot, Action<string, long> onFile)
    {
        return NewTool().RunAsync(["ls", "--json", "--no-lock", CacheFlag, snapshot.Id], Note, cancel);

        void Note(string line)
        {
            if (ResticErrors.Field(line, "type") == "file")
            {
                long length = long.Parse(ResticErrors.Field(line, "size") ?? "0", CultureInfo.InvariantCulture);
                onFile(ResticErrors.Field(line, "path")!, length);
            }
        }
    }

    internal async Task<bool> CanMakeHolesAsync() =>
        (await NewTool().RunAsync(["restore", "--help"], cancel)).Contains(SparseFlag, StringComparison.Ordinal);

    private string CacheFlag => Room.FindLack(cache, CacheRoom) is null ? $"--cache-dir={cache}" : "--no-cache";

    /// <summary>Returns the bytes that a process has read and written, also on sockets. Null if the kernel does not count them.</summary>
    private static long? ReadTraffic(int pid) =>
        SmallFile.TryReadText($"/proc/{pid}/io")?.Split(' ', '\n') is ["rchar:", var read, "wchar:", var written, ..]
            ? long.Parse(read, CultureInfo.InvariantCulture) + long.Parse(written, CultureInfo.InvariantCulture)
            : null;

    /// <summary>Returns the error, or null.</summary>
    internal async Task<string?> TryAsync(params string[] arguments)
    {
        try
        {
            await Locks.RunAsync(() => (NewTool(), Errors), [.. arguments, "--quiet", CacheFlag], onLine: _ => { });
            return null;
        }
        catch (IOException failure)
        {
            return failure.Message;
        }
    }

    /// <summary>Makes the tool for the next command, which <see cref="Errors"/> then belongs to.</summary>
    /// <param name="written">A directory whose disk must not fill up.</param>
    private Tool NewTool(string? written = null) => NewTool(Errors = new(), written);

    private Tool NewTool(ResticErrors errors, string? written)
    {
        var last = (Bytes: 0L, Stamp: time.GetTimestamp());

        // A first backup over a slow line can take weeks. The guard ends a restic that makes no progress.
        return new(Program, Deadline: TimeSpan.FromDays(45), time)
        {
            Variables = access.Variables,
            Guard = pid => FindStall(pid) ?? (written is null ? null : Room.FindDanger(written)),
            NoteError = errors.Note,
            Explain = line => access.Redact(ResticErrors.Explain(line)),
        };

        string? FindStall(int pid)
        {
            if (errors.RetriesInVain)
            {
                return "the store refuses a file";
            }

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
