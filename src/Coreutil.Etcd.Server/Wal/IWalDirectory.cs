namespace Coreutil.Etcd.Server.Wal;

/// <summary>The file operations that the log needs. Tests replace them to simulate lost and incomplete writes.</summary>
internal interface IWalDirectory
{
    /// <summary>Names of the files, in ordinal order.</summary>
    IReadOnlyList<string> List();

    byte[] Read(string name);

    void Write(string name, long offset, ReadOnlySpan<byte> bytes);

    /// <summary>Returns when the file's content (fdatasync) and its name are on the disk.</summary>
    void Sync(string name);

    void Delete(string name);

    /// <summary>False if the disk cannot take this many further bytes. Any thread may call it.</summary>
    bool HasRoomFor(int bytes);
}
