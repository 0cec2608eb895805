using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Fleet.Fetching.Uploads;

/// <param name="Idle">The time since the file was last stored or asked for, or since this process has first seen it.</param>
internal sealed record StoredFile(string Sum, long Length, TimeSpan Idle);

/// <summary>The uploads on the disk of a member. A file gets its checksum as its name only when it is checked and on the disk.</summary>
public sealed class FileStore(string stateDirectory, TimeProvider time)
{
    private const string Unfinished = ".part";

    /// <summary>A check lasts a minute for each MiB, because each deployment would otherwise read all unchanged layers again.</summary>
    private const int BytesPerTrust = 1 << 20;

    /// <summary>One deployment asks for a file several times.</summary>
    private static readonly TimeSpan _trust = TimeSpan.FromMinutes(1);

    private readonly string _directory = Path.GetFullPath(Path.Join(stateDirectory, "uploads"));

    // The lock also guards each change of a name. The uses are not kept on the disk, so a wrong date cannot remove a file.
    private readonly Lock _lock = new();
    private readonly Dictionary<string, long> _uses = new(StringComparer.Ordinal);
    private readonly Dictionary<string, (long Stamp, DateTime Written, TimeSpan Trust)> _checks = new(StringComparer.Ordinal);

    internal DiskSpace Space { get; init; } = new();

    internal string Location => _directory;

    public static bool IsSum(string text) => text.Length == FetchItem.SumDigits && text.All(char.IsAsciiHexDigitLower);

    public string PathOf(string sum) => Path.Join(_directory, sum);

    /// <exception cref="UploadException">The content is cut or wrong, or the disk refuses it. Nothing is left then.</exception>
    public async Task AddAsync(string sum, Stream content, long length, CancellationToken cancel)
    {
        string work = PathOf($"{Guid.NewGuid():N}{Unfinished}");
        try
        {
            using var file = Create(work, length);
            await CheckedCopy.RunAsync(content, file, sum, length, time, cancel);
            file.Flush(flushToDisk: true);
            lock (_lock)
            {
                File.Move(work, PathOf(sum), overwrite: true);
                Durable.Sync(_directory);
                _uses[sum] = time.GetTimestamp();
                NoteCheck(sum);
            }
        }
        catch (Exception failure) when (failure is not UploadException && Disk.IsFailure(failure))
        {
            throw DiskFailure(failure);
        }
        finally
        {
            if (File.Exists(work))
            {
                File.Delete(work);
            }
        }
    }

    /// <summary>Returns true if the file is here and has its checksum, and notes the use. A damaged file is removed.</summary>
    public Task<bool> TryUseAsync(string sum, CancellationToken cancel)
    {
        lock (_lock)
        {
            if (FindLength(sum) is not null)
            {
                _uses[sum] = time.GetTimestamp();
            }
        }

        return CheckAsync(sum, cancel);
    }

    /// <summary>Like <see cref="TryUseAsync"/>, but the file may still give way to another one.</summary>
    internal async Task<bool> CheckAsync(string sum, CancellationToken cancel)
    {
        lock (_lock)
        {
            if (FindLength(sum) is null)
            {
                return false;
            }

            if (IsTrusted(sum))
            {
                return true;
            }
        }

        bool isWhole = await IsWholeAsync(sum, cancel);
        lock (_lock)
        {
            // An upload may have replaced a damaged file meanwhile.
            if (isWhole || IsTrusted(sum))
            {
                NoteCheck(sum);
                return true;
            }

            Remove(sum);
            return false;
        }
    }

    internal long? FindLength(string sum) => new FileInfo(PathOf(sum)) is { Exists: true } file ? file.Length : null;

    internal FileStream Open(string sum)
    {
        lock (_lock)
        {
            // The reader may find damage, which the next deployment must then repair.
            if (_checks.TryGetValue(sum, out var check))
            {
                _checks[sum] = check with { Trust = _trust };
            }
        }

        try
        {
            return File.OpenRead(PathOf(sum));
        }
        catch (Exception failure) when (Disk.IsFailure(failure))
        {
            throw DiskFailure(failure);
        }
    }

    internal StoredFile[] List()
    {
        lock (_lock)
        {
            var files = ListEntries().Where(file => IsSum(file.Name));
            return [.. files.Select(file => new StoredFile(file.Name, file.Length, IdleOf(file.Name)))];
        }
    }

    internal void RemoveIfIdle(string sum, TimeSpan atLeast)
    {
        lock (_lock)
        {
            if (IdleOf(sum) >= atLeast)
            {
                Remove(sum);
            }
        }
    }

    /// <summary>Removes what a killed process has left. No upload may be under way.</summary>
    internal void RemoveUnfinished()
    {
        foreach (var file in ListEntries().Where(file => file.Extension == Unfinished))
        {
            file.Delete();
        }
    }

    private FileInfo[] ListEntries() => Directory.Exists(_directory) ? new DirectoryInfo(_directory).GetFiles() : [];

    private TimeSpan IdleOf(string sum)
    {
        _uses.TryAdd(sum, time.GetTimestamp());
        return time.GetElapsedTime(_uses[sum]);
    }

    private void NoteCheck(string sum) =>
        _checks[sum] = (time.GetTimestamp(), File.GetLastWriteTimeUtc(PathOf(sum)), _trust * (1 + (FindLength(sum) ?? 0) / BytesPerTrust));

    private bool IsTrusted(string sum) => _checks.TryGetValue(sum, out var check)
        && time.GetElapsedTime(check.Stamp) < check.Trust
        && check.Written == File.GetLastWriteTimeUtc(PathOf(sum));

    private async Task<bool> IsWholeAsync(string sum, CancellationToken cancel)
    {
        using var file = Open(sum);
        try
        {
            await CheckedCopy.RunAsync(file, Stream.Null, sum, file.Length, time, cancel);
            return true;
        }
        catch (UploadException)
        {
            return false;
        }
    }

    private void Remove(string sum)
    {
        try
        {
            File.Delete(PathOf(sum));
            _uses.Remove(sum);
            _checks.Remove(sum);
        }
        catch (Exception failure) when (Disk.IsFailure(failure))
        {
            throw DiskFailure(failure);
        }
    }

    /// <summary>Takes all the space at once, so that two uploads cannot count on the same.</summary>
    private FileStream Create(string path, long length)
    {
        lock (_lock)
        {
            if (!Directory.Exists(_directory))
            {
                Directory.CreateDirectory(_directory, Disk.Private);
                Durable.Sync(stateDirectory);
            }

            long free = Space.Measure(_directory).Free;
            if (length > free - DiskSpace.Reserve)
            {
                throw new UploadException(
                    $"the disk of {_directory} is too full for {Resources.Size(length)}, because it has {Resources.Size(free)} free, "
                    + $"of which {Resources.Size(DiskSpace.Reserve)} must stay: make room there");
            }

            return new(path, new FileStreamOptions
            {
                Mode = FileMode.CreateNew,
                Access = FileAccess.Write,
                BufferSize = 0,
                PreallocationSize = length,
                UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
            });
        }
    }

    private UploadException DiskFailure(Exception failure) =>
        new($"cannot use {_directory} ({SystemError.TextOf(failure)}): check that directory and its disk", failure);
}
