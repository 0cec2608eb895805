using System.Runtime.InteropServices;

namespace Coreutil.Core.Linux;

// Waiting for descriptors and for changes of files.
public static unsafe partial class LibC
{
    public const int PollIn = 1;
    public const int PollPriority = 2;

    [LibraryImport("libc", EntryPoint = "epoll_create1", SetLastError = true)]
    public static partial int EventPollCreate(int flags);

    [LibraryImport("libc", EntryPoint = "epoll_ctl", SetLastError = true)]
    public static partial int EventPollControl(int poll, int operation, int descriptor, PollEvent* wanted);

    [LibraryImport("libc", EntryPoint = "epoll_wait", SetLastError = true)]
    public static partial int EventPollWait(int poll, PollEvent* ready, int most, int timeoutMilliseconds);

    [LibraryImport("libc", EntryPoint = "inotify_init1", SetLastError = true)]
    public static partial int CreateInotify(int flags);

    [LibraryImport("libc", EntryPoint = "inotify_add_watch", StringMarshalling = StringMarshalling.Utf8, SetLastError = true)]
    public static partial int AddInotifyWatch(int descriptor, string path, uint events);

    /// <summary>struct epoll_event on x86-64, where it is packed.</summary>
    [StructLayout(LayoutKind.Sequential, Pack = 1)]
    public struct PollEvent
    {
        public uint Events;
        public int Descriptor;
        public int Unused;
    }
}
