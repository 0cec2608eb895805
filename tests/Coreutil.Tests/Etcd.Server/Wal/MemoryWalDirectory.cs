using Coreutil.Etcd.Server.Wal;

namespace Coreutil.Tests.Etcd.Server.Wal;

/// <summary>A directory in memory that knows which bytes were synced. A simulated crash loses the others.</summary>
internal sealed class MemoryWalDirectory : IWalDirectory
{
    private readonly SortedDictionary<string, byte[]> _written = new(StringComparer.Ordinal);
    private readonly SortedDictionary<string, byte[]> _synced = new(StringComparer.Ordinal);

    /// <summary>The bytes that the next sync writes. The kernel considers all other bytes written.</summary>
    private readonly List<(string Name, int Offset, int Length)> _dirty = [];

    /// <summary>The free space of the disk.</summary>
    public long FreeBytes { get; set; } = long.MaxValue;

    /// <summary>False: no further file can be opened.</summary>
    public bool HasDescriptors { get; set; } = true;

    /// <summary>The number of writes that failed for lack of space.</summary>
    public int Refusals { get; private set; }

    /// <summary>The number of further syncs until a power failure. The sync after them is interrupted, and nothing reaches the disk any more.</summary>
    public int SyncsUntilPowerLoss { get; set; } = int.MaxValue;

    /// <summary>Called at the beginning of each sync. A test simulates a hanging disk by not returning.</summary>
    public Action? OnSync { get; set; }

    /// <summary>Like <see cref="OnSync"/>, for each write.</summary>
    public Action? OnWrite { get; set; }

    private bool IsOff => SyncsUntilPowerLoss < 0;

    public IReadOnlyList<string> List() => [.. _written.Keys];

    public byte[] Read(string name) => [.. _written[name]];

    public bool HasRoomFor(int bytes) => FreeBytes >= bytes;

    public void Write(string name, long offset, ReadOnlySpan<byte> bytes)
    {
        OnWrite?.Invoke();
        if (IsOff)
        {
            return;
        }

        if (!HasDescriptors && !_written.ContainsKey(name))
        {
            const int TooManyOpenFiles = 24;
            throw new IOException("Too many open files", TooManyOpenFiles);
        }

        byte[] file = _written.GetValueOrDefault(name, []);
        int growth = Math.Max(0, (int)offset + bytes.Length - file.Length);
        if (growth > FreeBytes)
        {
            const int NoSpace = 28;
            Refusals++;
            throw new IOException("No space left on device", NoSpace);
        }

        FreeBytes -= growth;
        Array.Resize(ref file, Math.Max(file.Length, (int)offset + bytes.Length));
        bytes.CopyTo(file.AsSpan((int)offset));
        _written[name] = file;
        _dirty.Add((name, (int)offset, bytes.Length));
    }

    public void Sync(string name)
    {
        OnSync?.Invoke();
        if (!IsOff && SyncsUntilPowerLoss-- > 0)
        {
            byte[] file = _synced.GetValueOrDefault(name, []);
            Array.Resize(ref file, _written[name].Length);
            foreach (var (_, offset, length) in _dirty.Where(range => range.Name == name))
            {
                _written[name].AsSpan(offset, length).CopyTo(file.AsSpan(offset));
            }

            _synced[name] = file;
            _dirty.RemoveAll(range => range.Name == name);
        }
    }

    public void Delete(string name)
    {
        if (IsOff)
        {
            return;
        }

        _written.Remove(name);
        _synced.Remove(name);
        _dirty.RemoveAll(range => range.Name == name);
    }

    /// <summary>Returns a copy that contains only the synced bytes.</summary>
    public MemoryWalDirectory AfterCrash()
    {
        var survivor = new MemoryWalDirectory();
        foreach (var (name, bytes) in _synced)
        {
            survivor.Replace(name, [.. bytes]);
        }

        return survivor;
    }

    /// <summary>
    /// Simulates a process that ended before a sync, or a failed sync. The bytes stay in the page cache, where the next process can read them, and the kernel
    /// considers them written. A later power failure (<see cref="AfterCrash"/>) removes them.
    /// </summary>
    public void ForgetWhatIsDirty() => _dirty.Clear();

    /// <summary>Returns a copy as after a power failure. Each sector that was not synced is present or missing.</summary>
    public MemoryWalDirectory AfterTornWrite(int sector, Func<bool> isWritten)
    {
        var survivor = new MemoryWalDirectory();
        foreach (var (name, bytes) in _written)
        {
            byte[] torn = [.. bytes];
            byte[] old = _synced.GetValueOrDefault(name, []);
            for (int start = 0; start < torn.Length; start += sector)
            {
                var now = torn.AsSpan(start, Math.Min(sector, torn.Length - start));
                byte[] then = new byte[now.Length];
                if (start < old.Length)
                {
                    old.AsSpan(start, Math.Min(then.Length, old.Length - start)).CopyTo(then);
                }

                if (!now.SequenceEqual(then) && !isWritten())
                {
                    then.CopyTo(now);
                }
            }

            survivor.Replace(name, torn);
        }

        return survivor;
    }

    public void Replace(string name, byte[] bytes)
    {
        _written[name] = bytes;
        _synced[name] = [.. bytes];
    }
}
