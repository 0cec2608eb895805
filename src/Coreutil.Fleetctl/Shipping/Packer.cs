using System.Formats.Tar;
using System.IO.Compression;

namespace Coreutil.Fleetctl.Shipping;

/// <summary>Writes a tree as a .tar.gz that depends only on its names, contents, links and executable bits.</summary>
internal sealed class Packer(SourceTree tree, CancellationToken cancel)
{
    private const UnixFileMode Plain = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead;
    private const UnixFileMode Executable = Plain | UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;
    private const int BufferBytes = 64 * 1024;

    // The field OS of the header (RFC 1952, section 2.3.1).
    private const int SystemOffset = 9;
    private const byte Unix = 3;

    private readonly byte[] _buffer = new byte[BufferBytes];

    public long BytesRead { get; private set; }

    /// <summary>The written files that were built for macOS.</summary>
    public List<string> MacPrograms { get; } = [];

    public void WriteTo(Stream archive)
    {
        Compress(archive);

        // On macOS zlib writes 19 here, which would give each upload another checksum than on Linux.
        archive.Position = SystemOffset;
        archive.WriteByte(Unix);
    }

    private void Compress(Stream archive)
    {
        using var gzip = new GZipStream(archive, CompressionLevel.Optimal, leaveOpen: true);
        using var buffered = new BufferedStream(gzip, BufferBytes);

        // The runtime writes the ID of the process into the headers of the pax format.
        using var tar = new TarWriter(buffered, TarEntryFormat.Gnu, leaveOpen: true);
        tree.Entries.ForEach(entry => Write(tar, entry));
    }

    private void Write(TarWriter tar, SourceEntry entry)
    {
        var header = new GnuTarEntry(entry.Type, entry.Type == TarEntryType.Directory ? $"{entry.Name}/" : entry.Name)
        {
            Mode = entry.IsExecutable ? Executable : Plain,
            ModificationTime = DateTimeOffset.UnixEpoch,
        };
        if (entry.Target is not null)
        {
            header.LinkName = entry.Target;
        }

        if (entry.Type != TarEntryType.RegularFile)
        {
            tar.WriteEntry(header);
            return;
        }

        using var content = new CountedFile(Path.Join(tree.Root, entry.Name), entry.Length, _buffer, Count);
        header.DataStream = content;
        tar.WriteEntry(header);
        if (content.Position != entry.Length)
        {
            throw new IOException($"{entry.Name} has changed meanwhile: wait for the build, or name it in {IgnoreRule.FileName}");
        }

        if (content.IsMacProgram)
        {
            MacPrograms.Add(entry.Name);
        }
    }

    private void Count(int bytes)
    {
        cancel.ThrowIfCancellationRequested();
        BytesRead += bytes;
    }

    /// <summary>Lets the progress and Ctrl-C reach into the copy of a large file.</summary>
    private sealed class CountedFile(string path, long length, byte[] buffer, Action<int> onRead)
        : FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite, bufferSize: 0)
    {
        public override long Length => length;

        public bool IsMacProgram { get; private set; }

        public override void CopyTo(Stream destination, int bufferSize)
        {
            while (Read(buffer) is > 0 and int count)
            {
                bool isFirst = Position == count;
                IsMacProgram |= isFirst && MacFiles.IsProgram(buffer.AsSpan(0, count));
                onRead(count);
                destination.Write(buffer, 0, count);
            }
        }
    }
}
