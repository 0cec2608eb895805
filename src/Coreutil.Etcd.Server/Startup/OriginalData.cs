using System.Buffers.Binary;
using Coreutil.Core.CommandLine;
using Coreutil.Etcd.Server.Wal;

namespace Coreutil.Etcd.Server.Startup;

/// <summary>Recognises data directories of upstream etcd, which have the same layout but a different format. Never writes to them.</summary>
internal static class OriginalData
{
    /// <summary>The folder in which an import writes its files. It becomes <c>member</c> when they are complete.</summary>
    public const string UnfinishedImport = "member.importing";

    /// <summary>The error message for a directory that no member may use. Null if the directory is new or coreutil's own.</summary>
    public static string? Refuse(string path, string walPath)
    {
        if (Directory.Exists(Path.Combine(path, UnfinishedImport)))
        {
            return $"{path} holds an import that has not finished: remove {Path.Combine(path, UnfinishedImport)}, and import again";
        }

        if (IsOfEtcd04(path))
        {
            return $"{path} is a data directory of etcd 0.4, which coreutil's etcd cannot read; nothing was changed. "
                + "Start with an empty --data-dir, and take the keys over with etcdctl import --snap";
        }

        string[] logs = Directory.Exists(walPath) ? [.. Directory.EnumerateFiles(walPath, "*.wal").Order(StringComparer.Ordinal)] : [];
        // etcd 3 creates its database before it reads the log, so a mistaken start of it leaves one beside coreutil's files.
        if (File.Exists(Path.Combine(path, "member", "snap", "db")) && !logs.Any(IsOwnLog))
        {
            return $"{path} is a data directory of etcd 3, {WayOver(path, walPath)}";
        }

        return logs is [var log, ..] && IsOriginalLog(log) ? $"{log} is a log of upstream etcd, {WayOver(path, walPath)}" : null;
    }

    public static bool IsOfEtcd04(string path) => File.Exists(Path.Combine(path, "log")) && File.Exists(Path.Combine(path, "conf"));

    public static bool IsOwnLog(string file) => WalBatch.HasHeader(StartOf(file));

    private static string WayOver(string path, string walPath)
    {
        string walFlag = walPath == Path.Combine(path, "member", "wal") ? "" : $"--wal-dir {ShellWord.QuoteIfNeeded(walPath)} ";
        return "which coreutil's etcd cannot read; nothing was changed. "
            + "To take its v3 keys over, start upstream etcd on it, and use 'etcdctl3 copy'. "
            + $"To take its v2 keys and users over, run: etcdctl import-data {walFlag}{ShellWord.QuoteIfNeeded(path)} NEW-DIRECTORY";
    }

    /// <summary>
    /// An upstream log consists of frames: an 8-byte length and a protobuf record. The first record holds a CRC. etcd 3 uses the last byte
    /// of the length for its padding.
    /// </summary>
    private static bool IsOriginalLog(string file)
    {
        byte[] start = StartOf(file);
        return (BinaryPrimitives.ReadUInt64LittleEndian(start) & (ulong.MaxValue >> 8)) is > 0 and < 256 && start[8] == 0x08;
    }

    /// <summary>A shorter file is filled with zeros.</summary>
    private static byte[] StartOf(string file)
    {
        using var log = File.OpenHandle(file, share: FileShare.ReadWrite | FileShare.Delete);
        byte[] start = new byte[WalBatch.HeaderSize];
        RandomAccess.Read(log, start, 0);
        return start;
    }
}
