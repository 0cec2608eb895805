using System.Formats.Tar;
using System.Runtime.InteropServices;
using Coreutil.Core.Portable;

namespace Coreutil.Core.Files;

public enum FileKind
{
    Missing,

    /// <summary>This user may not enter a directory of the path.</summary>
    Hidden,
    Regular,

    /// <summary>A directory, pipe, socket or device.</summary>
    Other,
}

/// <summary>Finds what a path leads to. It opens no pipe, because that would wait for a writer.</summary>
public static class FileKinds
{
    private const int AccessError = 13;

    public static FileKind Of(string path) => ClientBuild.IsOn ? AskRuntime(path) : AskKernel(path);

    internal static FileKind AskRuntime(string path)
    {
        try
        {
            var file = new FileInfo(path);
            if (File.GetAttributes(path).HasFlag(FileAttributes.Directory))
            {
                return FileKind.Other;
            }

            if (file.LinkTarget is not null)
            {
                return AskShell(file.FullName);
            }

            return file.Length > 0 || IsEmptyFile(path) ? FileKind.Regular : FileKind.Other;
        }
        catch (UnauthorizedAccessException)
        {
            return FileKind.Hidden;
        }
        catch (Exception missing) when (missing is IOException or ArgumentException)
        {
            return FileKind.Missing;
        }
    }

    /// <summary>Returns the path, with a number at its end if it is taken.</summary>
    public static string FreePath(string wanted)
    {
        string path = wanted;
        for (int number = 2; Path.Exists(path); number++)
        {
            path = $"{wanted}-{number}";
        }

        return path;
    }

    private static FileKind AskKernel(string path)
    {
        if (FileStatus.Of(path) is { } status)
        {
            return status.IsRegular ? FileKind.Regular : FileKind.Other;
        }

        return Marshal.GetLastPInvokeError() == AccessError ? FileKind.Hidden : FileKind.Missing;
    }

    /// <summary>.NET resolves the ".." of a link by its text, which is wrong below a linked directory.</summary>
    private static FileKind AskShell(string link)
    {
        if (PosixShell.Test("-f", link))
        {
            return FileKind.Regular;
        }

        return PosixShell.Test("-e", link) ? FileKind.Other : FileKind.Missing;
    }

    /// <summary>Only the tar writer of .NET tells the type of a file. A process for each empty file of a project would be slow.</summary>
    private static bool IsEmptyFile(string path)
    {
        using var archive = new MemoryStream();
        try
        {
            using var writer = new TarWriter(archive, leaveOpen: true);
            writer.WriteEntry(path, "file");
        }
        catch (IOException)
        {
            // The writer refuses a socket, but also a file that another process has locked.
            return PosixShell.Test("-f", path);
        }

        archive.Position = 0;
        using var reader = new TarReader(archive);
        return reader.GetNextEntry()!.EntryType == TarEntryType.RegularFile;
    }
}
