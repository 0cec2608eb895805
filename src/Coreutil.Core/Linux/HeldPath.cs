using System.Runtime.InteropServices;
using System.Text;

namespace Coreutil.Core.Linux;

/// <summary>
/// A file or directory that a descriptor holds while root reads or changes it. It stays the same file, even if users rename or link paths in the meantime. A
/// link of an ordinary user is followed only to files of the same user, because root must not do for users what they may not do themselves.
/// </summary>
public sealed unsafe class HeldPath : IDisposable
{
    private const int MustBeNew = 0x80;
    private const int BasicStatus = 0x7FF;
    private const int MostLinks = 40;

    /// <summary>A service can nest directories without end. Each level needs a descriptor and a part of the stack here.</summary>
    private const int Deepest = 200;

    private const int NoEntry = 2;
    private const int NoSuchCall = 38;
    private const nint OpenHowCall = 437;

    /// <summary>RESOLVE_IN_ROOT.</summary>
    private const ulong InRoot = 0x10;

    private const uint OthersDoNotWrite = 0x12;
    private const int AllReadAndWrite = 0x1B6;
    private const int TooManyLinks = 40;

    /// <summary>07777. The bits above it are the type of the file.</summary>
    private const int MostOfMode = 0xFFF;

    private static readonly TimeSpan _moment = TimeSpan.FromMilliseconds(100);

    private readonly int _descriptor;
    private readonly int _kind;

    private HeldPath(int descriptor)
    {
        _descriptor = descriptor;

        // struct statx: links at 16, user at 20, group at 24, mode at 28.
        byte* status = stackalloc byte[256];
        _ = LibC.Status(descriptor, "", LibC.EmptyPath, BasicStatus, status);
        (Links, User, Group) = (*(uint*)(status + 16), *(uint*)(status + 20), *(uint*)(status + 24));
        (Mode, _kind) = ((uint)(*(ushort*)(status + 28) & MostOfMode), *(ushort*)(status + 28) & ~MostOfMode);
    }

    /// <summary>A path to the held file, for calls that need a path.</summary>
    public string Path => $"/proc/self/fd/{_descriptor}";

    /// <summary>The real path of the file, without links.</summary>
    public string Target => new FileInfo(Path).LinkTarget!;

    public uint User { get; }

    public uint Group { get; }

    public uint Links { get; }

    /// <summary>The mode when the file was opened.</summary>
    public uint Mode { get; }

    public bool IsDirectory => _kind == 0x4000;

    public bool IsSocketOrFifo => _kind is 0xC000 or 0x1000;

    /// <summary>True for a file with more than one name. Such a file may be there without the consent of its owner.</summary>
    public bool IsShared => !IsDirectory && Links > 1;

    /// <summary>True if the file belongs to root, or to the user that runs this process.</summary>
    public bool IsOurs => User == 0 || User == LibC.GetUser();

    private bool IsLink => _kind == 0xA000;

    /// <param name="path">An absolute path.</param>
    /// <exception cref="IOException">The path does not exist, or a user's link leads to a file of another user.</exception>
    public static HeldPath Open(string path) => Walk(path, make: null);

    /// <summary>Opens a link itself, not the file that it leads to.</summary>
    public static HeldPath OpenItself(string path)
    {
        using var directory = Open(System.IO.Path.GetDirectoryName(path)!);
        return directory.TryTake(System.IO.Path.GetFileName(path)) ?? throw Failure(Marshal.GetLastPInvokeError(), path);
    }

    /// <summary>Opens a directory. Missing directories are created, and get this mode whatever the umask is.</summary>
    public static HeldPath OpenDirectory(string path, UnixFileMode mode) => Walk(path, (missing, _) =>
    {
        Directory.CreateDirectory(missing, mode);
        using var made = Open(missing);
        made.SetMode((uint)mode);
    });

    /// <summary>Finds the file at a path as a program does. Links of all users are followed.</summary>
    /// <param name="root">The root directory of the program. No link leads out of it. Null means the root directory of this process.</param>
    /// <param name="path">An absolute path.</param>
    /// <returns>The file. Null if nothing is there, and then the last error has the reason.</returns>
    public static HeldPath? TryOpenWithin(HeldPath? root, string path)
    {
        int descriptor;
        if (root is null)
        {
            descriptor = LibC.Open(path, LibC.OpenPathOnly | LibC.OpenCloseOnExec, 0);
        }
        else
        {
            // struct open_how: flags, mode, and how links are followed.
            ulong* how = stackalloc ulong[] { LibC.OpenPathOnly | LibC.OpenCloseOnExec, 0, InRoot };
            byte* name = NativeStrings.Copy(path);
            descriptor = (int)LibC.SystemCall(OpenHowCall, root._descriptor, (nint)name, (nint)how, 3 * sizeof(ulong));
            NativeMemory.Free(name);
        }

        return descriptor >= 0 ? new(descriptor)
            : Marshal.GetLastPInvokeError() != NoSuchCall ? null
            : throw new IOException("this kernel cannot confine links to a RootDirectory=. Linux 5.6 or later is required");
    }

    /// <summary>Creates a path below this directory, which is the root of a program.</summary>
    /// <param name="path">The path as the program sees it.</param>
    /// <param name="isDirectory">True for a directory, false for an empty file.</param>
    /// <exception cref="IOException">The path cannot be created, or a link without a target is there.</exception>
    public HeldPath MakeWithin(string path, bool isDirectory)
    {
        string above = System.IO.Path.GetDirectoryName(path) ?? throw Failure(NoEntry, path);
        using var directory = TryOpenWithin(this, above) ?? MakeWithin(above, isDirectory: true);
        string made = $"{directory.Path}/{System.IO.Path.GetFileName(path)}";
        uint mask = LibC.SetFileMask(OthersDoNotWrite);
        if (isDirectory)
        {
            Directory.CreateDirectory(made);
        }
        else
        {
            LibC.Close(OrThrow(LibC.Open(made, LibC.OpenWriteCreate | MustBeNew | LibC.OpenCloseOnExec, AllReadAndWrite), path));
        }

        LibC.SetFileMask(mask);
        return TryOpenWithin(this, path) ?? throw Failure(Marshal.GetLastPInvokeError(), path);
    }

    /// <summary>Checks a mount point for links. mount(8) would follow a link once more, and the owner of the link could change it before that.</summary>
    /// <returns>The reason in systemd's words why nothing can be mounted there. Null if no link is on the way.</returns>
    public static string? WhyNoMountPoint(string path)
    {
        try
        {
            using var held = Open(path);
            return held.Target == path ? null : $"Mount path {path} is not canonical (contains a symlink).";
        }
        catch (IOException failure)
        {
            // mount(8) will get the same error from the kernel.
            return failure.HResult > 0 ? null : failure.Message;
        }
    }

    /// <summary>Opens a file like open(2), and returns its descriptor.</summary>
    public static int OpenFile(string path, int flags, int mode)
    {
        using var file = Walk(path, (flags & LibC.OpenCreate) == 0 ? null : (missing, isLast) =>
        {
            if (isLast)
            {
                LibC.Close(OrThrow(LibC.Open(missing, LibC.OpenWriteCreate | MustBeNew | LibC.OpenCloseOnExec, mode), path));
            }
        });
        return file.IsShared && (flags & LibC.OpenForWriting) != 0
            ? throw new IOException($"{path} has more than one hard link, and may be another user's file")
            : OrThrow(LibC.Open(file.Path, (flags & ~LibC.OpenCreate) | LibC.OpenCloseOnExec, 0), path);
    }

    /// <summary>Deletes a file, or a directory with everything in it. Does nothing if the path does not exist. Links are deleted, not their targets.</summary>
    public static void Delete(string path)
    {
        try
        {
            using var directory = Open(System.IO.Path.GetDirectoryName(path)!);
            var rest = new Queue<string>([System.IO.Path.GetFileName(path)]);
            while (rest.TryDequeue(out string? name))
            {
                directory.Delete(name, depth: 0, tooDeep =>
                {
                    string aside = NameAside();
                    Directory.Move(tooDeep, $"{directory.Path}/{aside}");
                    rest.Enqueue(aside);
                });
            }
        }
        catch (IOException gone) when (gone.HResult == NoEntry)
        {
            // The parent directory does not exist either.
        }
    }

    /// <summary>
    /// Deletes a directory that may hold millions of files. Its name is free when this returns. A deletion that takes longer than a moment continues in the
    /// background.
    /// </summary>
    /// <exception cref="IOException">A file in it cannot be deleted.</exception>
    public static void DeleteLarge(string path)
    {
        if (!Directory.Exists(path))
        {
            return;
        }

        string aside = System.IO.Path.Combine(System.IO.Path.GetDirectoryName(path)!, NameAside());
        using (var directory = Open(System.IO.Path.GetDirectoryName(path)!))
        {
            Directory.Move($"{directory.Path}/{System.IO.Path.GetFileName(path)}", $"{directory.Path}/{System.IO.Path.GetFileName(aside)}");
        }

        Exception? failure = null;
        var deleting = new Thread(DeleteAside) { IsBackground = true, Name = "delete" };
        deleting.Start();
        if (deleting.Join(_moment) && failure is not null)
        {
            throw new IOException(failure.Message, failure);
        }

        void DeleteAside()
        {
            try
            {
                Delete(aside);
            }
            catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
            {
                failure = refused;
            }
        }
    }

    public void SetMode(uint mode) => File.SetUnixFileMode(Path, (UnixFileMode)mode);

    /// <param name="user">The new owner. Null keeps the present one.</param>
    /// <param name="group">The new group. Null keeps the present one.</param>
    /// <exception cref="IOException">This process may not change the owner.</exception>
    public void SetOwner(uint? user, uint? group) =>
        OrThrow(LibC.ChangeOwner(_descriptor, "", user ?? uint.MaxValue, group ?? uint.MaxValue, LibC.EmptyPath), Path);

    /// <summary>
    /// Sets the owner of a directory and everything in it. Files that have other names elsewhere are left alone, because they may belong to another user.
    /// </summary>
    public void SetOwnerOfAll(uint? user, uint? group, int depth = 0)
    {
        foreach (string name in NamesWithin(depth))
        {
            using var entry = TryTake(name);
            if (entry is { IsShared: false })
            {
                entry.SetOwnerOfAll(user, group, depth + 1);
            }
        }

        SetOwner(user, group);
    }

    public void Dispose() => LibC.Close(_descriptor);

    private static HeldPath Walk(string path, Action<string, bool>? make)
    {
        var rest = new Stack<string>();
        var at = Begin(path, rest) ?? throw new IOException($"{path} is not an absolute path");
        uint? linkedBy = null;
        int links = 0;
        try
        {
            while (rest.TryPop(out string? part))
            {
                var next = at.TryTake(part);
                if (next is null && make is not null && Marshal.GetLastPInvokeError() == NoEntry)
                {
                    at.RefuseUnlessOf(linkedBy, path);
                    make($"{at.Path}/{part}", rest.Count == 0);
                    next = at.TryTake(part);
                }

                if (next is null)
                {
                    throw Failure(Marshal.GetLastPInvokeError(), path);
                }

                if (next.IsLink)
                {
                    using var link = next;
                    linkedBy = link.IsOurs ? linkedBy : link.User;
                    next = links++ < MostLinks ? Begin(link.ReadLink(), rest) : throw Failure(TooManyLinks, path);
                }

                if (next is not null)
                {
                    at.Dispose();
                    at = next;
                }
            }

            at.RefuseUnlessOf(linkedBy, path);
            return at;
        }
        catch
        {
            at.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Adds the parts of a path to those that are still to be walked. Returns the new start of the walk, or null if it continues from its present place.
    /// </summary>
    private static HeldPath? Begin(string path, Stack<string> rest)
    {
        // Links in /proc, such as the targets of /dev/stdout, have no text that can be followed by hand. No user can create one.
        if (rest.Count == 0 && (path.StartsWith("/proc/", StringComparison.Ordinal) || System.IO.Path.GetDirectoryName(path) == "/dev"))
        {
            return new(OrThrow(LibC.Open(path, LibC.OpenPathOnly | LibC.OpenCloseOnExec, 0), path));
        }

        foreach (string part in path.Split('/', StringSplitOptions.RemoveEmptyEntries).Where(part => part != ".").Reverse())
        {
            rest.Push(part);
        }

        return path.StartsWith('/') ? new(OrThrow(LibC.Open("/", LibC.OpenPathOnly | LibC.OpenCloseOnExec, 0), path)) : null;
    }

    /// <summary>Returns a temporary name for a directory that is still to be deleted.</summary>
    private static string NameAside() => $".deleted-{Guid.NewGuid():N}";

    /// <param name="name">The name of an entry in this directory.</param>
    /// <param name="depth">The number of directories that are held above it.</param>
    /// <param name="putAside">Receives the path of a directory that must be deleted later.</param>
    private void Delete(string name, int depth, Action<string> putAside)
    {
        using var entry = TryTake(name);
        if (entry is not { IsDirectory: true })
        {
            File.Delete($"{Path}/{name}");
            return;
        }

        if (depth == Deepest)
        {
            putAside($"{Path}/{name}");
            return;
        }

        foreach (string inner in entry.NamesWithin(depth))
        {
            entry.Delete(inner, depth + 1, putAside);
        }

        Directory.Delete($"{Path}/{name}");
    }

    private IEnumerable<string> NamesWithin(int depth) =>
        !IsDirectory ? [] : depth < Deepest ? Directory.EnumerateFileSystemEntries(Path).Select(entry => System.IO.Path.GetFileName(entry))
        : throw new IOException($"directories are nested more than {Deepest} levels deep");

    private HeldPath? TryTake(string name) =>
        LibC.Open($"{Path}/{name}", LibC.OpenPathOnly | Abi.Current.OpenWithoutFollowing | LibC.OpenCloseOnExec, 0) is >= 0 and var held
            ? new(held)
            : null;

    private void RefuseUnlessOf(uint? user, string path)
    {
        if (user is { } linkedBy && User != linkedBy)
        {
            throw new IOException($"{path}: a link of user {linkedBy} leads to what belongs to user {User}");
        }
    }

    private string ReadLink()
    {
        byte* target = stackalloc byte[4096];
        nint length = LibC.ReadLink(_descriptor, "", target, 4096);
        return Encoding.UTF8.GetString(target, (int)Math.Max(0, length));
    }

    private static int OrThrow(int result, string path) => result >= 0 ? result : throw Failure(Marshal.GetLastPInvokeError(), path);

    /// <summary>Creates an exception with the error number, which <see cref="SystemError.TextOf"/> reads.</summary>
    private static IOException Failure(int error, string path) => new($"{path}: {Marshal.GetPInvokeErrorMessage(error)}", error);
}
